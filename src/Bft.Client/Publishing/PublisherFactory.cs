using Bft.Configuration;
using Bft.Protocol;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Puts a publisher together: its journal, its share of the memory, its loop and its links.</summary>
internal static class PublisherFactory
{
    /// <summary>A batch is charged 4 KiB beside its bytes, so smaller ones would waste a rate.</summary>
    private const int BatchBytesMin = 16 * 1024;

    /// <summary>Blocks while it reads the journal.</summary>
    public static Publisher Open(BftClient client, Topic topic, PublisherOptions options)
    {
        ClusterId cluster = client.Cluster.Committee.Cluster;
        string? journal = options.KeepJournal && client.DataDirectory is { } folder
            ? DataFolders.JournalOf(folder, cluster, client.Identity, topic)
            : null;
        StreamHeader own = new(cluster, client.Identity, topic, default);
        PublisherFolder? kept = journal is not null
            ? PublisherFolder.TryOpenFor(journal, own, trouble => client.Notify(new JournalTrouble(topic, trouble)))
            : null;
        MemoryShare memory = client.JoinMemory();
        (ClusterLimits limits, options) = WithinRates(client, options);
        BatchFiller filler = new(limits, options, memory);
        CommitteeView first = client.Committees.Current;
        StreamReuse reuse = !options.ReuseStreams ? StreamReuse.None : journal is null ? StreamReuse.Allowed : StreamReuse.Overlapping;
        PublisherLoop loop = new(first.Committee, first.Session.Signer, topic, filler, kept?.Journal, client.Notify, reuse, client.Time)
        {
            OwnBatches = client.OwnBatches,
            MayBePurged = client.HasDirectory,
            OnCertified = client.Committees.CountBatch,
        };
        memory.OnTurn = loop.Wake;
        Link(first);
        return new Publisher(topic, options, filler, loop, kept, client.Forget, ending => loop.RunLinksAsync(client.Committees, first, Link, ending));

        void Link(CommitteeView view)
        {
            loop.StallCheck = new StallCheck(
                view.Committee, topic, () => LowestRates(client) != (null, null), () => client.GetStatusAsync(client.Disposed), client.Notify);
            loop.Links = [.. view.Connections.Select(connection => new PublisherLink(
                connection, view.Session, loop, new SendQueue(options.SendQueueBytesMax, memory), client.Notify,
                witness => client.Notify(new ClockAhead(witness, topic))))];
        }
    }

    /// <summary>Keeps a batch to about a tenth of a second of the rate limits, because it is paid for before the next one passes.</summary>
    private static (ClusterLimits Limits, PublisherOptions Options) WithinRates(BftClient client, PublisherOptions options)
    {
        (long? messagesPerSecond, long? bytesPerSecond) = LowestRates(client);
        long messages = (messagesPerSecond ?? long.MaxValue) / 10;
        long bytes = (bytesPerSecond ?? long.MaxValue) / 10;
        ClusterLimits limits = client.Cluster.Committee.Limits;
        return (
            limits with { MessageCountMax = (int)Math.Clamp(messages, 1, limits.MessageCountMax) },
            options with { BatchBytesTarget = (int)Math.Min(options.BatchBytesTarget, Math.Max(bytes, BatchBytesMin)) });
    }

    private static (long? Messages, long? Bytes) LowestRates(BftClient client)
    {
        ClusterFile cluster = client.Cluster;
        ClientEntry? own = cluster.ClientOf(client.Identity);
        Organisation? home = cluster.Directory.Ownership.Named(own?.Organisation);
        long?[] messages = [own?.MessagesPerSecond, home?.MessagesPerSecond, cluster.Sharing.MessagesPerSecond];
        long?[] bytes = [own?.BytesPerSecond, home?.BytesPerSecond, cluster.Sharing.BytesPerSecond];
        return (messages.Min(), bytes.Min());
    }
}
