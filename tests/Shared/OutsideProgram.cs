using System.Diagnostics;

namespace Bft.Testing;

/// <summary>Decides what happens to a test that needs a program which the .NET SDK does not bring.</summary>
public static class OutsideProgram
{
    /// <summary>Returns the reason to skip a test that needs these programs on the PATH, or null to run it.</summary>
    public static string? SkipReason(params string[] names) =>
        names.Select(name => SkipReason(name, IsOnPath(name))).FirstOrDefault(reason => reason is not null);

    /// <summary>
    /// Returns the reason to skip a test whose program is missing, or null to run it. With CI=true the test
    /// runs anyway and fails, so that a missing program cannot silently switch tests off there.
    /// </summary>
    public static string? SkipReason(string name, bool isInstalled) =>
        isInstalled || Environment.GetEnvironmentVariable("CI") == "true" ? null : $"{name} is not installed.";

    public static bool IsOnPath(string name) => PathOf(name) is not null;

    public static string? PathOf(string name) => (Environment.GetEnvironmentVariable("PATH") ?? "")
        .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
        .Select(folder => Path.Combine(folder, name))
        .FirstOrDefault(File.Exists);

    /// <summary>Runs a program and returns its error output if it fails, or null if it succeeds.</summary>
    public static string? ErrorOf(string name, params string[] arguments)
    {
        using Process process = Process.Start(new ProcessStartInfo(name, arguments) { RedirectStandardError = true })!;
        string error = process.StandardError.ReadToEnd();
        process.WaitForExit();
        return process.ExitCode == 0 ? null : error.Trim();
    }
}
