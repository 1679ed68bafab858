using Bft.Configuration;
using Bft.Crypto;
using Bft.Fuzz.Samples;

namespace Bft.Fuzz.Targets;

/// <summary>The changes that an admin of any organisation can make every witness and client read.</summary>
internal sealed class DirectoryTarget() : Target<DirectoryChange?>("directory-change")
{
    private const int CountAt = 16 + 32 + 2 + 4 + 8;

    private static readonly Organisation Acme = new("acme", [], ["acme/*"]);

    public override IEnumerable<Seed> Seeds()
    {
        DirectoryEntry[] entries =
        [
            new DirectoryClient("alice@acme", default, default) { Weight = 2 }, new RetiredKey("alice@acme", default, default),
            new DirectoryTopic("acme/*", ["alice@acme"], ["*"]) { RetainAge = TimeSpan.FromDays(1) },
            new DirectoryGroup("mill@acme", ["*@acme"]),
            new TopicPurge("acme/orders"), new Removal(EntryKind.Topic, "acme/orders"),
            new Removal(EntryKind.Topic, "acme/old") { HasPurged = true },
        ];
        DirectoryChange change = new("acme", 1, [.. entries.Select(entry => new DirectoryRecord(entry, 3))])
        {
            Consent = new PurgeConsent(default, [(default, default)]),
        };
        DirectoryEntry ordered = new TopicOrder("bids", SampleOrder.First.Genesis, SampleOrder.First.Charter, [default]);
        DirectoryChange order = new("acme", 1, [new DirectoryRecord(ordered, 3)]);
        return
        [
            .. Edges.Of("all", change.Sign(default, new FixedSigner(default)), CountAt),
            .. Edges.Of("order", order.Sign(default, new FixedSigner(default))),
        ];
    }

    protected override DirectoryChange? Decode(byte[] input) => DirectoryChange.Parse(default, input);

    protected override Outcome Judge(byte[] input, DirectoryChange? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected();
        }

        OracleException.RequireSame(
            input, decoded.Sign(default, new FixedSigner(new Signature(input.AsSpan(^Signature.Length)))), "A change");
        Ownership ownership = new([Acme]);
        OrganisationEntries entries = new(
            Acme, decoded.Records.Where(record => ownership.WhyNot(Acme, record.Entry) is null)
                .Select(record => new SignedRecord(record, default)));
        return Outcome.Accepted.Sized(entries.Entries.Count(entry => entry.Describe().Length > 0));
    }

    private sealed class FixedSigner(Signature signature) : ISigner
    {
        public PublicKey PublicKey => default;

        public Signature Sign(ReadOnlySpan<byte> statement) => signature;
    }
}
