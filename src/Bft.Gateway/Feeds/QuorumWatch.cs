using Bft.Client;
using Bft.Wire.Frames;

namespace Bft.Gateway;

/// <summary>Knows whether a quorum was serving when the witnesses were last asked. Thread-safe.</summary>
internal sealed class QuorumWatch(BftClient client, GatewayOptions options)
{
    private volatile bool _hasQuorum;
    private volatile bool _isWatched = options.Metrics is not null;

    public bool HasQuorum => _hasQuorum;

    /// <summary>Whether somebody needs the answer after the start, so that the gateway must go on asking.</summary>
    public bool IsWatched => _isWatched;

    /// <summary>Keeps <see cref="HasQuorum"/> up to date from now on.</summary>
    public void Watch() => _isWatched = true;

    public async Task AskAsync(CancellationToken cancellationToken)
    {
        Task<WitnessHealth[]> asking = client.GetBriefStatusAsync(cancellationToken);
        await ((Task)asking).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _hasQuorum = asking.IsCompletedSuccessfully
            && (await asking).Count(witness => witness.Status?.State == WitnessState.Serving) >= client.Cluster.Committee.Size.Quorum;
    }
}
