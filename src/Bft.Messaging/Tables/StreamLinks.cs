using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Messaging;

/// <summary>The link of a stream's first batch: all up to its target was certified before the stream began.</summary>
internal sealed record StreamLink(PublicKey Publisher, Incarnation Incarnation, Incarnation Target, Sequence TargetSequence)
{
    public static StreamLink? Of(DeliveredBatch batch) =>
        batch.Ancestor is { Kind: AncestorKind.Link } link ? new(batch.Header.Publisher, batch.Header.Incarnation, link.Incarnation, link.Sequence) : null;
}

/// <summary>Tells from a topic's links, and without any clock, whether one write follows another.</summary>
/// <remarks>R2: a reader gets a link's target before the linked stream, so every reader learns the same in the same order.</remarks>
internal sealed class StreamLinks
{
    private readonly Dictionary<(PublicKey, Incarnation), Node> _nodes = []; // bound: the topic's streams, which the witnesses limit

    public IEnumerable<StreamLink> All => _nodes.Values.Select(node => node.Link);

    public void Add(StreamLink link)
    {
        // These jumps double in length, so a search takes logarithmic time even if each run of a publisher began a stream.
        Node? parent = _nodes.GetValueOrDefault((link.Publisher, link.Target));
        Node? jump = parent?.Jump is { Jump: { } far } near && parent.Depth - near.Depth == near.Depth - far.Depth ? far : parent;
        _nodes.TryAdd((link.Publisher, link.Incarnation), new Node(link, parent, jump));
    }

    public void Purge(ulong counter)
    {
        StreamLink[] kept = [.. All.Where(link => link.Target.Counter > counter)];
        _nodes.Clear();
        Array.ForEach(kept, Add);
    }

    /// <summary>Tells whether a write comes later in the other's stream, or in a stream whose links lead to the other or past it.</summary>
    public bool Follows(in Write later, in Write earlier)
    {
        if (later.Publisher != earlier.Publisher)
        {
            return false;
        }

        if (later.Incarnation == earlier.Incarnation)
        {
            return (later.Sequence, later.Index).CompareTo((earlier.Sequence, earlier.Index)) > 0;
        }

        Node? node = later.IsRepeat ? null : _nodes.GetValueOrDefault((later.Publisher, later.Incarnation));
        while (node is not null && node.Link.Target > earlier.Incarnation)
        {
            node = node.Jump is { } jump && jump.Link.Target >= earlier.Incarnation ? jump : node.Parent;
        }

        return node is not null && node.Link.Target == earlier.Incarnation && node.Link.TargetSequence >= earlier.Sequence;
    }

    private sealed class Node(StreamLink link, Node? parent, Node? jump)
    {
        public StreamLink Link => link;

        public Node? Parent => parent;

        public Node? Jump => jump;

        public int Depth { get; } = (parent?.Depth ?? 0) + 1;
    }
}
