using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Wire.Dialing;

namespace Bft.Messaging;

/// <summary>Brings a client's copy of the directory up to date before the bus decides by it.</summary>
/// <remarks>
/// Like publishing and reading, the calls wait for unreachable witnesses. Without a directory they do nothing.
/// </remarks>
internal static class DirectoryWaits
{
    private const int LearningTries = 4, DeletionTries = 20;

    private static readonly TimeSpan DeletionPoll = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan HeadInterval = TimeSpan.FromSeconds(1);

    /// <summary>Reads all changes that are complete.</summary>
    public static ValueTask LearnAsync(this BftClient client, CancellationToken cancellationToken) =>
        client.LearnUnlessAsync(static _ => false, cancellationToken);

    /// <summary>Reads the directory unless a condition holds. The condition may still be false afterwards.</summary>
    public static async ValueTask LearnUnlessAsync(
        this BftClient client, Func<ClusterFile, bool> isKnown, CancellationToken cancellationToken)
    {
        if (client.HasDirectory() && !isKnown(client.Cluster))
        {
            Retry retry = new(Backoff.Answers, client.Time) { When = error => error is TooFewAnswersException or EndNotReachedException };
            await retry.RunAsync(token => client.Directory.CheckAsync(isKnown, token).AsTask(), cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>A subscription waits only briefly for a new sender's name, but answers and tables depend on it.</summary>
    public static ValueTask LearnSenderAsync(this BftClient client, PublicKey sender, CancellationToken cancellationToken) =>
        client.LearnUnlessAsync(cluster => cluster.NameOf(sender) is not null, cancellationToken);

    /// <summary>A client must know its name to find what it has stored under a former key.</summary>
    public static ValueTask LearnOwnNameAsync(this BftClient client, CancellationToken cancellationToken) =>
        client.LearnUnlessAsync(cluster => cluster.ClientOf(client.Identity) is not null, cancellationToken);

    /// <summary>
    /// Returns a group's full name. A short name may work by itself, and yet mean a group that was just added.
    /// </summary>
    public static async ValueTask<string> FindGroupAsync(this BftClient client, string group, CancellationToken cancellationToken)
    {
        await client.LearnAsync(cancellationToken).ConfigureAwait(false);
        return client.Cluster.GroupNamed(group, client.Identity);
    }

    /// <summary>
    /// Returns a topic's last purge. A removal takes all rights away before it purges, so this waits for one that has
    /// begun.
    /// </summary>
    public static async Task<TopicPurged?> AwaitDeletionAsync(
        this BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        for (int tries = 0; tries < DeletionTries; tries++)
        {
            await ((Task)client.Directory.RefreshAsync(cancellationToken)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

            // The refusal of f + 1 witnesses may come before the change can be read.
            bool isUnexplained = tries < LearningTries && client.Cluster.MayRead(topic, client.Identity);
            if (!isUnexplained && client.Cluster.PolicyFor(topic) is not { Publishers.Count: 0, Readers.Count: 0 })
            {
                break;
            }

            await Task.Delay(DeletionPoll, client.Time, cancellationToken).ConfigureAwait(false);
        }

        return client.LastPurgeOf(topic);
    }

    /// <summary>Waits until a reader has reached a head, and meanwhile names the streams that a purge took from it.</summary>
    /// <remarks>A subscription cannot report a stream that was purged before it saw it.</remarks>
    public static async Task ReachAsync(
        this BftClient client, Cursor head, Task reached, Action<StreamId> onPurged, CancellationToken cancellationToken)
    {
        while (!reached.IsCompleted)
        {
            await reached.WaitAsync(HeadInterval, client.Time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
            if (!reached.IsCompleted && client.LastPurgeOf(head.Topic) is not null)
            {
                Cursor now = await TopicStreams.HeadAsync(client, head.Topic, cancellationToken).ConfigureAwait(false);
                head.Positions.Keys.Except(now.Positions.Keys).ToList().ForEach(onPurged);
            }
        }

        await reached.ConfigureAwait(false);
    }
}
