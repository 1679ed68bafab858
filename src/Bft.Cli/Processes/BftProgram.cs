using System.Diagnostics;
using System.Reflection;

namespace Bft.Cli.Processes;

/// <summary>The `bft` program that this process is, or has beside it, as something to start.</summary>
public static class BftProgram
{
    public static ProcessStartInfo Start(params IEnumerable<string> arguments) =>
        Start(typeof(BftProgram).Assembly, arguments);

    /// <summary>Runs a command to its end, and returns its standard output.</summary>
    /// <exception cref="InvalidOperationException">It failed.</exception>
    internal static async Task<string> RunAsync(string[] arguments, CancellationToken cancellationToken)
    {
        using Process process = Process.Start(Start(arguments))!;
        try
        {
            string[] outputs = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(cancellationToken), process.StandardError.ReadToEndAsync(cancellationToken));
            await process.WaitForExitAsync(cancellationToken);
            return process.ExitCode == 0 ? outputs[0] : throw new InvalidOperationException($"`bft {arguments[0]}` exited with {process.ExitCode}: {outputs[1]}");
        }
        finally
        {
            process.Kill();
        }
    }

    /// <summary>Starts this process's executable again. If that is `dotnet`, it is told which assembly to run.</summary>
    public static ProcessStartInfo Start(Assembly entry, IEnumerable<string> arguments)
    {
        string program = Environment.ProcessPath ?? throw new InvalidOperationException("The path of this program is not known.");
        bool isHosted = string.Equals(Path.GetFileNameWithoutExtension(program), "dotnet", StringComparison.Ordinal);
        string assembly = Path.Combine(AppContext.BaseDirectory, $"{entry.GetName().Name}.dll");
        return StartFile(program, isHosted ? [assembly, .. arguments] : arguments);
    }

    internal static ProcessStartInfo StartFile(string program, IEnumerable<string> arguments)
    {
        ProcessStartInfo start = new(program, arguments) { UseShellExecute = false, RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true };

        // A runtime that is killed leaves its debugging sockets in the temporary folder.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        return start;
    }
}
