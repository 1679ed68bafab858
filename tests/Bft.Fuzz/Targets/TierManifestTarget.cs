using System.Buffers.Binary;
using System.Collections.Immutable;
using Bft.Fuzz.Samples;
using Bft.Node;
using Bft.Storage;

namespace Bft.Fuzz.Targets;

/// <summary>A witness's list of the segments that it has in the object store.</summary>
internal sealed class TierManifestTarget() : Target<(TierManifest? Manifest, string? Refusal)>("tier-manifest")
{
    private const string FileName = "tiering.1";

    /// <summary>An entry of six bytes becomes a node of a tree.</summary>
    public override long AllocatedMax(int length) => (16L * length) + (16 * 1024);

    public override IEnumerable<Seed> Seeds()
    {
        Dictionary<long, UploadedSegment> segments = new() { [1] = new(64 << 20, 7), [2] = new(4096, 8), [300] = new(8192, 9) };
        byte[] sample = Encode(new TierManifest("0123456789abcdef", "https://store.example/history/w0/", segments.ToImmutableSortedDictionary()));
        byte[] head = sample[..8];
        return
        [
            .. Edges.Of("three-segments", sample),
            new("no-segments", Encode(new TierManifest("", "", ImmutableSortedDictionary<long, UploadedSegment>.Empty))),
            new("newer-version", Repair([.. head[..^1], 2, .. sample[8..]])),
            new("cut-with-checksum", Repair(sample[..^3])),
            new("more-with-checksum", Repair([.. sample, 0])),
            new("longest-folder", Repair([.. head, 0xff, 0xff, 0xff, 0xff, 0x07, 0, 0, 0, 0])),
            new("overlong-number", Repair([.. head, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0])),
            new("negative-count", Repair([.. head, 0, 0, 0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0])),
        ];
    }

    public override byte[] Repair(byte[] input)
    {
        byte[] repaired = [.. input];
        if (repaired.Length >= sizeof(uint))
        {
            BinaryPrimitives.WriteUInt32LittleEndian(repaired.AsSpan(^sizeof(uint)), Checksum.Of(repaired.AsSpan(..^sizeof(uint))));
        }

        return repaired;
    }

    protected override (TierManifest? Manifest, string? Refusal) Decode(byte[] input)
    {
        try
        {
            return (TierManifest.Load(new MemoryDisk { [FileName] = input }), null);
        }
        catch (Exception refusal) when (refusal is JournalDamageException or JournalMismatchException)
        {
            return (null, refusal.GetType().Name);
        }
    }

    protected override Outcome Judge(byte[] input, (TierManifest? Manifest, string? Refusal) decoded)
    {
        if (decoded.Manifest is not { } manifest)
        {
            return Outcome.Rejected(decoded.Refusal!);
        }

        // The witness deletes the objects that its manifest does not list, so it must not take a part for the whole.
        OracleException.RequireSame(input, Encode(manifest), "A tier manifest");
        OracleException.Require(
            manifest.Segments.All(each => SegmentName.TryParse(SegmentName.Of(each.Key), out long number) && number == each.Key && each.Value.Length >= 0),
            "The manifest lists a segment that cannot exist.");
        return Outcome.Accepted.Sized(manifest.Segments.Count).Sized(manifest.Folder.Length);
    }

    private static byte[] Encode(TierManifest manifest)
    {
        MemoryDisk disk = new();
        manifest.Save(disk);
        return disk[FileName];
    }
}
