namespace Bft.Node;

/// <summary>Prints why a witness process ends, without letting a blocked or failing output keep it alive.</summary>
internal static class FailureOutput
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    /// <summary>Runs <paramref name="print"/> on another thread, and gives up if it throws or takes two seconds.</summary>
    public static async Task TryPrintAsync(Action print) =>
        await Task.Run(print).WaitAsync(Timeout, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Writes a failure as one event in the format <see cref="LogFormat.Json"/>.</summary>
    public static void WriteJson(TextWriter output, int exitCode, string reason) =>
        new NodeLog(output, self: null, LogFormat.Json).Failed(reason, exitCode);
}
