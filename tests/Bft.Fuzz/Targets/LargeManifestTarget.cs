using Bft.Fuzz.Samples;
using Bft.Messaging;

namespace Bft.Fuzz.Targets;

/// <summary>The last message of a large one, which lists its parts.</summary>
internal sealed class LargeManifestTarget() : Target<Manifest?>("large-manifest")
{
    public override IEnumerable<Seed> Seeds() =>
    [
        .. Edges.Of("three-parts", new Manifest(Length: 2500, PartBytes: 1000, new byte[3 * 32]).Encode(), 0, 4, 8),
        new("no-parts", new Manifest(Length: 0, PartBytes: 1, default).Encode()),
        new("largest-parts", new Manifest(2L * Manifest.PartBytesMax, Manifest.PartBytesMax, new byte[2 * 32]).Encode()),
        new("empty-last-part", new Manifest(Length: 2000, PartBytes: 1000, new byte[3 * 32]).Encode()),
    ];

    protected override Manifest? Decode(byte[] input) => Manifest.TryParse(input);

    protected override Outcome Judge(byte[] input, Manifest? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected();
        }

        OracleException.RequireSame(input, decoded.Encode(), "A manifest");
        long[] lengths = [.. Enumerable.Range(0, decoded.Parts).Select(part => (long)decoded.LengthOf(part))];
        OracleException.Require(lengths.All(length => length is > 0 and <= Manifest.PartBytesMax), "A part is empty or too long.");
        OracleException.Require(lengths.Sum() == decoded.Length, "The parts do not add up to the message.");
        return Outcome.Accepted.Sized(decoded.Parts).Sized(decoded.PartBytes);
    }
}
