using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>D9: what a client asks on a Directory call.</summary>
/// <param name="Tips">The batches that the witness should have applied. It waits a moment for them.</param>
/// <param name="Topics">The topics that an admin is about to purge.</param>
internal sealed record DirectoryQuestion(IReadOnlyList<Slot> Tips, IReadOnlyList<Topic> Topics)
{
    public const int TipsMax = 1024;
    public const int TopicsMax = 64;

    /// <summary>X1, A1: the purges or promises for which an admin asks the witness's consent.</summary>
    public IReadOnlyList<DirectoryRecord> Purges { get; init; } = [];

    public static DirectoryQuestion? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        DirectoryQuestion question = new(
            DirectoryCodec.ReadList(ref reader, TipsMax, DirectoryCodec.ReadSlot),
            DirectoryCodec.ReadList(ref reader, TopicsMax, static (ref StatementReader from) => from.Topic()))
        {
            Purges = DirectoryCodec.ReadList(ref reader, DirectoryChange.RecordsMax, DirectoryCodec.ReadRecord),
        };
        return reader.IsComplete && question.Purges.All(record => record.Entry.NeedsConsent) ? question : null;
    }

    public byte[] Encode() => DirectoryCodec.Build(writer =>
    {
        writer.List(Tips, writer.Slot);
        writer.List(Topics, topic => writer.Name(topic.Name));
        writer.List(Purges, writer.Record);
    });
}

/// <summary>A witness's answer to a <see cref="DirectoryQuestion"/>.</summary>
/// <param name="HasApplied">Whether the batches are stored, and their records are in force and durable.</param>
/// <param name="Counters">X1: for each topic, a counter that would purge all that the witness has of it. A2: then, for each
/// promise, the lowest counter that the witness would confirm.</param>
/// <param name="Ownership">The organisations of its cluster.yaml.</param>
internal sealed record DirectoryAnswer(bool HasApplied, IReadOnlyList<ulong> Counters, Ownership Ownership)
{
    /// <summary>X1: the witness's signature for the question's purges, if it agrees to all of them.</summary>
    public Signature? Consent { get; init; }

    public static DirectoryAnswer? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        byte hasApplied = reader.U8();
        List<ulong> counters = DirectoryCodec.ReadList(
            ref reader, DirectoryQuestion.TopicsMax, static (ref StatementReader from) => from.Sequence().Value);
        List<Signature> consent = DirectoryCodec.ReadList(ref reader, 1, static (ref StatementReader from) => from.Signature());
        return !reader.IsFailed && hasApplied <= 1 && DirectoryCodec.ReadOrganisations(reader.Rest()) is { } organisations
            ? new DirectoryAnswer(hasApplied == 1, counters, new Ownership(organisations))
            {
                Consent = consent is [var given] ? given : null,
            }
            : null;
    }

    /// <summary>
    /// X1: returns the counter for one topic of the question. It lies between those of two correct witnesses.
    /// </summary>
    public static ulong CounterOf(int topic, IEnumerable<DirectoryAnswer> answers, CommitteeSize size) =>
        answers.Select(answer => answer.Counters.ElementAtOrDefault(topic)).OrderDescending().ElementAt(size.FaultyMax);

    /// <summary>
    /// D9: returns the organisations that most witnesses name, if those are f + 1 and more than name the known ones.
    /// </summary>
    public static Ownership Choose(Ownership known, IReadOnlyCollection<DirectoryAnswer> answers, CommitteeSize size)
    {
        int VotesFor(Ownership one) => answers.Count(answer => answer.Ownership.IsSame(one));
        Ownership most = answers.Select(answer => answer.Ownership).Prepend(known).MaxBy(VotesFor)!;
        return VotesFor(most) >= size.OneCorrect ? most : known;
    }

    /// <summary>
    /// D6: tells whether an admin's records count at the witness, whose cluster.yaml may differ from the others'.
    /// </summary>
    public bool Allows(PublicKey admin, IEnumerable<DirectoryRecord> records) => Ownership.Allows(admin, records);

    public byte[] Encode() => DirectoryCodec.Build(writer =>
    {
        writer.Write(HasApplied);
        writer.List(Counters, writer.Write);
        writer.List<Signature>(Consent is { } given ? [given] : [], writer.Signature);
        writer.Write(Ownership.Bytes);
    });
}
