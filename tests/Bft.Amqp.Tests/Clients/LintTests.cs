using static Bft.Amqp.Tests.Clients.ClientPrograms;

namespace Bft.Amqp.Tests.Clients;

/// <summary>These tests need no broker, so they install and compile while the brokers start.</summary>
public sealed class LintTests
{
    [ProgramFact("flake8")]
    public Task The_Python_programs_pass_flake8() => RunAsync("python", "flake8", "--max-line-length", "120", ".");

    [ProgramFact("shellcheck")]
    public Task The_shell_program_passes_shellcheck() => RunAsync("shell", "shellcheck", "patterns.sh");

    [ProgramFact("javac", JavaClient)]
    public Task The_Java_program_compiles_without_warnings() => WhenJavaCompiled;

    [ProgramFact("node", "npm")]
    public async Task The_JavaScript_program_passes_eslint()
    {
        await WhenNodePackagesInstalled;
        await RunAsync("node", "node", "node_modules/.bin/eslint", "--max-warnings", "0", ".");
    }
}
