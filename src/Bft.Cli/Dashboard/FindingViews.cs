using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Doctor;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The findings of `bft doctor`. All tabs share one check, which goes on when a request gives up.</summary>
internal sealed class FindingViews(BftClient client) : IAsyncDisposable
{
    private readonly CancellationTokenSource _ending = new();
    private readonly Lock _lock = new();
    private Task<Checkup>? _running;

    public async Task<FindingsAnswer> NowAsync(CancellationToken cancellationToken)
    {
        Checkup checkup = await Start().WaitAsync(cancellationToken);
        return new FindingsAnswer(
            checkup.Findings.Select(one => new FindingRow(one.Kind, PlainText.Escape(one.Problem), PlainText.Escape(one.Advice))));
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await (_running ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private Task<Checkup> Start()
    {
        lock (_lock)
        {
            if (_running is null or { IsCompleted: true })
            {
                CancellationToken ending = _ending.Token;
                _running = Task.Run(() => Checkup.RunAsync(client, AgeLimits.Usual, ending), CancellationToken.None);
            }

            return _running;
        }
    }
}
