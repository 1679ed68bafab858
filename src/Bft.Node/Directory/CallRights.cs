using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Grpc.Core;

namespace Bft.Node;

/// <summary>D6: ends one call when a change of the directory takes its right away. All other calls go on.</summary>
internal static class CallRights
{
    /// <summary>D8: all calls of a party together hear of about so many changes a second. Rights end without a pause.</summary>
    private const int AnnouncementsPerSecond = 200;

    /// <param name="identity">Has the present settings.</param>
    /// <param name="caller">Who opened the call.</param>
    /// <param name="call">Serves the call until its token fires.</param>
    /// <param name="time">The clock.</param>
    /// <param name="cancellationToken">The call is over.</param>
    /// <param name="whyNot">Returns why the caller lacks a further right that the call needs, or null.</param>
    /// <param name="onChange">Is called at the start, and after the changes that the call survives.</param>
    /// <exception cref="RpcException">The caller has lost its right.</exception>
    public static async Task RunAsync(
        NodeIdentity identity, AuthenticatedCaller caller, Func<CancellationToken, Task> call, TimeProvider time,
        CancellationToken cancellationToken, Func<ClusterFile, string?>? whyNot = null, Action? onChange = null)
    {
        if (identity.Cluster.Ownership.Organisations.Count == 0 && !identity.Cluster.Directory.IsUsed)
        {
            await call(cancellationToken);
            return;
        }

        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task serving = call(over.Token);
        Task? pause = null;
        long dueMs = 0;
        while (!serving.IsCompleted)
        {
            Task changed = identity.DirectoryChanged.Next;
            if (caller.Peer is null && WhyNot(identity.Cluster, caller.Client, whyNot) is { } reason)
            {
                await over.CancelAsync();
                await serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw new RpcException(new Status(StatusCode.PermissionDenied, reason));
            }

            long nowMs = time.MonotonicMs;
            if (nowMs < dueMs)
            {
                if (pause is not { IsCompleted: false })
                {
                    pause = Task.Delay(TimeSpan.FromMilliseconds(dueMs - nowMs), time, CancellationToken.None);
                }

                await Task.WhenAny(serving, changed, pause);
                continue;
            }

            dueMs = nowMs + ((caller.Calls?.Used ?? 0) * 1000 / AnnouncementsPerSecond);
            onChange?.Invoke();
            await Task.WhenAny(serving, changed);
        }

        await serving;
    }

    public static string WhyUnknown(ClusterFile cluster, PublicKey key) =>
        cluster.NameOf(key) is not null
            ? $"The key {key} was removed or replaced in the directory, or is blocked at this witness."
        : cluster.Directory.IsUsed
            ? $"The key {key} is not listed under clients in this witness's cluster.yaml, or in the directory."
        : $"The key {key} is not listed under clients in this witness's cluster.yaml.";

    public static string? WhyNoReader(ClusterFile cluster, Topic topic, PublicKey key) =>
        cluster.MayRead(topic, key) ? null : "The topic's policy no longer allows this client to read.";

    private static string? WhyNot(ClusterFile cluster, PublicKey key, Func<ClusterFile, string?>? whyNot) =>
        cluster.ClientOf(key) is null ? WhyUnknown(cluster, key) : whyNot?.Invoke(cluster);
}
