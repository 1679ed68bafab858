using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>The links between the streams of an export (R2). The writer and the reader judge them alike.</summary>
internal sealed class ExportLinks
{
    private readonly List<ExportedLink> _links = []; // bound: one for each stream
    private readonly Dictionary<StreamId, Incarnation> _streams = []; // bound: the certified streams
    private readonly Dictionary<PublicKey, Incarnation> _earliest = []; // bound: the same; of streams that have their first batch

    public IReadOnlyList<ExportedLink> All => _links;

    /// <summary>The links whose target stream is missing between two streams of one publisher that the export has from their start.</summary>
    public IEnumerable<ExportedLink> OverMissingStreams =>
        _links.Where(link => !_streams.ContainsKey(link.Target.Id) && _earliest[link.Target.Publisher] < link.Target.Incarnation);

    /// <summary>Returns the links to batches that a file does not have.</summary>
    public IEnumerable<ExportedLink> Outside(Func<StreamId, SlotRange> file) =>
        _links.Where(link => link.Sequence < file(link.Target.Id).First || link.Sequence >= file(link.Target.Id).End);

    /// <summary>B7: tells whether a link is that of a closed stream, whose target a restore may have lost.</summary>
    public bool MayBeLost(ExportedLink link, Committee? chain) => chain?.HasClosed(_streams[link.Stream]) == true;

    /// <summary>Takes the next batch, and returns its link if it has one.</summary>
    public ExportedLink? Add(BatchStatement batch)
    {
        StreamHeader header = batch.Header;
        _streams[header.Id] = header.Incarnation;
        if (batch.Sequence.IsFirst && !(_earliest.TryGetValue(header.Publisher, out Incarnation earliest) && earliest < header.Incarnation))
        {
            _earliest[header.Publisher] = header.Incarnation;
        }

        if (batch.Ancestor is not { Kind: AncestorKind.Link } link)
        {
            return null;
        }

        _links.Add(new ExportedLink(header.Id, new StreamHeader(header.Cluster, header.Publisher, header.Topic, link.Incarnation), link.Sequence));
        return _links[^1];
    }
}
