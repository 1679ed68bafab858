using System.Diagnostics;
using System.Reflection;

namespace Bft.Compatibility.Tests;

/// <summary>Compiles C# text against today's libraries, with the settings of <c>dotnet new console</c>.</summary>
/// <remarks>It calls the SDK's compiler directly, because <c>dotnet build</c> would rebuild the libraries.</remarks>
internal static class CSharpCompiler
{
    private const string ImplicitUsings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Threading;
        global using System.Threading.Tasks;
        """;

    private static readonly Assembly Tests = typeof(CSharpCompiler).Assembly;

    public static string Dotnet { get; } = Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet";

    /// <summary>Builds a program in a new folder, and returns the arguments with which <see cref="Dotnet"/> runs it.</summary>
    public static async Task<string[]> CompileAsync(string folder, string source, params string[] options)
    {
        // The program finds the libraries and their dependencies through links to this project's output.
        Directory.CreateDirectory(folder);
        foreach (string entry in Directory.EnumerateFileSystemEntries(AppContext.BaseDirectory))
        {
            File.CreateSymbolicLink(Path.Combine(folder, Path.GetFileName(entry)), entry);
        }

        await File.WriteAllTextAsync($"{folder}/Program.cs", source);
        await File.WriteAllTextAsync($"{folder}/Usings.cs", ImplicitUsings);
        string[] assemblies = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        string[] arguments =
        [
            Tests.GetCustomAttributes<AssemblyMetadataAttribute>().Single(entry => entry.Key == "CSharpCompiler").Value!,
            "-shared", // The build's compiler server is several times faster than a new process.
            "-nologo", "-nullable:enable", "-out:Program.dll", "Program.cs", "Usings.cs", .. options,
            .. assemblies.Select(path => $"-reference:{path}"),
        ];
        ProcessStartInfo start = new(Dotnet, arguments) { WorkingDirectory = folder, RedirectStandardOutput = true };
        using Process compiler = Process.Start(start)!;
        string errors = await compiler.StandardOutput.ReadToEndAsync();
        await compiler.WaitForExitAsync();
        Assert.True(compiler.ExitCode == 0, errors);

        string host = Path.Combine(folder, Tests.GetName().Name!);
        return ["exec", "--depsfile", $"{host}.deps.json", "--runtimeconfig", $"{host}.runtimeconfig.json", $"{folder}/Program.dll"];
    }
}
