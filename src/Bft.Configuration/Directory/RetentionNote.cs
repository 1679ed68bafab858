using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>What a topic's entry says about keeping messages. The consumers are those of U1.</summary>
internal sealed record RetentionTerms(long? RetainBytes, TimeSpan? RetainAge, TimeSpan? RetainHistoryAge, IReadOnlyList<string> Consumers);

/// <summary>A witness's note that it keeps a topic for longer than the directory says.</summary>
/// <remarks>
/// The journal stores it as two records of the directory. Each retention is a topic's entry with the consumers in the
/// place of the readers, and the first record has version 1 if the note has ended.
/// </remarks>
/// <param name="Topic">The topic.</param>
/// <param name="Kept">The retention that applies.</param>
/// <param name="Listed">What the directory said when the note was made. It is null if the topic had no entry.</param>
internal sealed record RetentionNote(Topic Topic, RetentionTerms Kept, RetentionTerms? Listed)
{
    private const ulong Ended = 1;

    public bool HasEnded { get; init; }

    public static RetentionNote From(AdminPart part)
    {
        DirectoryRecord kept = part.Records[0];
        RetentionTerms? listed = part.Records[1].Entry is DirectoryTopic entry ? TermsOf(entry) : null;
        return new RetentionNote(new Topic(kept.Entry.Name), TermsOf((DirectoryTopic)kept.Entry), listed) { HasEnded = kept.Version == Ended };
    }

    public AdminPart ToPart() => AdminPart.OfNote(AdminPart.KeptRetentionNote) with
    {
        Records = [new(EntryOf(Kept), HasEnded ? Ended : 0), new(EntryOf(Listed), 0)],
    };

    /// <summary>Compares the stored forms, so that a restart does not change the answer.</summary>
    public bool WasListedAs(RetentionTerms? terms) => DirectoryCodec.AreEqual(EntryOf(Listed), EntryOf(terms));

    private static RetentionTerms TermsOf(DirectoryTopic entry) => new(entry.RetainBytes, entry.RetainAge, entry.RetainHistoryAge, entry.Readers);

    private DirectoryEntry EntryOf(RetentionTerms? terms)
    {
        if (terms is null)
        {
            return new Removal(EntryKind.Topic, Topic.Name);
        }

        return new DirectoryTopic(Topic.Name, [], terms.Consumers)
        {
            RetainBytes = terms.RetainBytes,
            RetainAge = terms.RetainAge,
            RetainHistoryAge = terms.RetainHistoryAge,
        };
    }
}
