using System.Text;

namespace Bft.Cli.Dev;

/// <summary>A witness or the gateway inside `bft dev`. It takes the service's log, and shows the lines that matter.</summary>
internal sealed class DevService : TextWriter
{
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskCompletionSource _ready = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly string _readyText;
    private readonly Action<string> _show;

    /// <param name="readyText">The service logs this when it can be used.</param>
    /// <param name="run">Runs it with this log until the token fires.</param>
    /// <param name="show">Gets each line of the log.</param>
    public DevService(string readyText, Func<TextWriter, CancellationToken, Task> run, Action<string> show)
    {
        (_readyText, _show) = (readyText, show);
        Ended = Task.Run(() => run(this, _stop.Token));
    }

    public Task Ended { get; }

    public Task Ready => _ready.Task;

    public override Encoding Encoding => Encoding.UTF8;

    public override void WriteLine(string? value)
    {
        _ = value?.Contains(_readyText, StringComparison.Ordinal) == true && _ready.TrySetResult();
        _show(value ?? "");
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        await Ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }
}
