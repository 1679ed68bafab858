using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A2: the highest counter up to which a witness has consented to purges in one pattern of cluster.yaml.</summary>
internal readonly record struct ConsentReach(string Pattern, ulong Counter);

/// <summary>A2: a witness's note of the purges that release 0.4.0 has signed without a closing.</summary>
/// <remarks>The journal stores it as a part of the directory, with the epoch in the place of the bytes and a purge for each pattern.</remarks>
internal sealed record ConsentNote(Epoch Epoch, IReadOnlyList<ConsentReach> Reaches)
{
    public static ConsentNote From(AdminPart part) =>
        new(new Epoch((uint)part.Bytes), [.. part.Records.Select(record => new ConsentReach(record.Entry.Name, record.Version))]);

    public AdminPart ToPart() => AdminPart.OfNote(AdminPart.ConsentNote) with
    {
        Bytes = Epoch.Value,
        Records = [.. Reaches.Select(reach => new DirectoryRecord(new TopicPurge(reach.Pattern), reach.Counter))],
    };
}
