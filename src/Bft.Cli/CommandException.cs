using System.Diagnostics.CodeAnalysis;

namespace Bft.Cli;

/// <summary>A command ends here. The message is one or two sentences for the person at the keyboard: what is wrong, and what to do.</summary>
internal sealed class CommandException(ExitCode code, string message) : Exception(message)
{
    public ExitCode Code { get; } = code;

    /// <summary>Whether the message's line feeds are its own. Any text from users in it must then be escaped already.</summary>
    public bool HasLines { get; init; }

    /// <summary>Ends the command if there is a problem.</summary>
    public static void ThrowIfAny(string? problem, ExitCode code = ExitCode.Usage) => ThrowIf(problem is not null, problem!, code);

    public static void ThrowIf([DoesNotReturnIf(true)] bool isWrong, string message, ExitCode code = ExitCode.Usage)
    {
        if (isWrong)
        {
            throw new CommandException(code, message);
        }
    }
}
