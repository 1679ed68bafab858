using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>Says which shares a stream's bytes are charged to. Any thread may call it.</summary>
internal static class Payers
{
    public static readonly Topic Keys = new(BuiltInTopics.Keys.Name);

    /// <summary>U3, M2: returns the share of a stream's sender in its topic.</summary>
    /// <remarks>O16: each orderer has its own, so that a faulty one stops only itself.</remarks>
    public static ShareId InTopic(StreamHeader stream, ClusterFile cluster) => new(
        ShareKind.NeededOfSender, Sender: cluster.Rules.SenderOf(stream), Topic: stream.Topic,
        Orderer: BuiltInTopics.OrderedBy(stream.Topic.Name) is null ? default : stream.Publisher);

    /// <summary>U3: returns the share of a stream's sender in all such topics of the owner.</summary>
    public static ShareId Needed(StreamHeader stream, ClusterFile cluster)
    {
        ShareId id = AtOwner(NeededKindOf(stream.Topic), stream, cluster);
        return id.Kind == ShareKind.NeededOrders ? id with { Sender = null } : id;
    }

    /// <summary>A4: returns the smallest share of a stream in an append-only topic.</summary>
    /// <remarks>O1: the records of orders have shares of their own, so that a message that fills a share still gets its position.</remarks>
    public static ShareId AppendOnly(StreamHeader stream, ClusterFile cluster)
    {
        if (BuiltInTopics.OrderedBy(stream.Topic.Name) is null)
        {
            return AtOwner(ShareKind.AppendOnly, stream, cluster);
        }

        ShareId id = AtOwner(ShareKind.OrdererInOrder, stream, cluster) with { Topic = stream.Topic };
#if PLANTED
        if (Planted.Is("orderers-share-one-account"))
        {
            return id;
        }
#endif
        return id with { Orderer = stream.Publisher };
    }

    /// <summary>A4: returns the share that an orderer's is a part of.</summary>
    public static ShareId AllOrders(ShareId orderer) => new(ShareKind.AppendOnlyOrders, orderer.Owner, orderer.Sender);

    /// <summary>Guests can cause mail and dead letters, so neither may take the room of the owner's own backlog.</summary>
    public static ShareKind NeededKindOf(Topic topic) => BuiltInTopics.Split(topic.Name)?.Prefix switch
    {
        BuiltInTopics.Parked => ShareKind.NeededCopies,
        BuiltInTopics.Inbox => ShareKind.NeededMail,
        BuiltInTopics.Dead => ShareKind.NeededDeadLetters,
        BuiltInTopics.Progress or BuiltInTopics.Gateway => ShareKind.NeededState,
        _ => BuiltInTopics.OrderedBy(topic.Name) is null ? ShareKind.NeededMessages : ShareKind.NeededOrders,
    };

    public static bool IsMailbox(Topic topic) => NeededKindOf(topic) == ShareKind.NeededMail;

    public static bool IsGuest(PublicKey key, Organisation owner, ClusterDirectory directory) =>
        !directory.HasNamed(owner.Name, key) && directory.OrganisationOf(key) is { } sender && sender != owner.Name;

    /// <summary>A witness that lags may store a key's batches before it reads whose key that is.</summary>
    public static bool IsUnknown(PublicKey key, ClusterFile cluster) =>
        cluster.Directory.Organisations.Count > 1 && cluster.Directory.OrganisationOf(key) is null && cluster.NameOf(key) is null;

    private static ShareId AtOwner(ShareKind kind, StreamHeader stream, ClusterFile cluster) =>
        new(kind, cluster.Directory.OwnerOf(stream.Topic)?.Name, cluster.Rules.SenderOf(stream));
}
