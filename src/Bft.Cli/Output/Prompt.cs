namespace Bft.Cli.Output;

/// <summary>Asks the person at the terminal before a step that cannot be undone.</summary>
internal static class Prompt
{
    /// <summary>Returns whether the answer is exactly this word.</summary>
    public static async Task<bool> AskForAsync(Session session, TerminalText question, string word)
    {
        await Console.Error.WriteAsync($"{question}{(Console.IsInputRedirected ? '\n' : ' ')}");
        return (await Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(session.Interrupted))?.Trim() == word;
    }

    /// <summary>Returns whether the answer is yes.</summary>
    public static async Task<bool> AskAsync(Session session, TerminalText question)
    {
        await Console.Error.WriteAsync($"{question} [y/N] ");
        string? answer = await Task.Run(Console.ReadLine, CancellationToken.None).WaitAsync(session.Interrupted);
        return answer?.Trim().ToLowerInvariant() is "y" or "yes";
    }
}
