namespace Bft.Protocol.Model;

/// <summary>Which limit a refusal for <see cref="RefusalReason.OverLimit"/> means. The numbers are part of the wire format.</summary>
internal enum ExceededLimit
{
    Unnamed = 0,
    KeyStreams = 1,
    WitnessStreams = 2,
    GuestStreams = 3,
    Index = 4,
    GuestIndex = 5,
    AppendOnly = 6,
    Mailbox = 7,
}

internal static class ExceededLimits
{
    /// <summary>D8: tells whether a limit applies only in the topics of one other organisation.</summary>
    public static bool IsForGuests(this ExceededLimit limit) => limit is ExceededLimit.GuestStreams or ExceededLimit.GuestIndex;

    /// <summary>Names a limit and says what to do. It returns null for one that this version does not know.</summary>
    public static string? Describe(this ExceededLimit limit) => limit switch
    {
        ExceededLimit.KeyStreams =>
            "this key has reached the witnesses' limit on streams. Purge its topics or replace the key. Publish with a "
            + "journal, so that a restart continues its stream.",
        ExceededLimit.WitnessStreams =>
            "the witnesses have reached their limit on streams, and this key or its organisation has used up its share. "
            + "Purge topics that have many streams.",
        ExceededLimit.GuestStreams =>
            "this key has reached its limit on streams in the topics of that organisation. Ask the owner to purge some of them.",
        ExceededLimit.Index =>
            "this organisation has used up its share of the witnesses' index of batches. Purge topics or set retainHistoryAge.",
        ExceededLimit.GuestIndex =>
            "this organisation has used up its share of the witnesses' index of batches in the topics of that owner. "
            + "Ask the owner to purge topics or to set retainHistoryAge.",
        ExceededLimit.AppendOnly =>
            "this organisation has filled its share of the owner's append-only topics. Ask the operators to raise the owner's retainBytes, "
            + "or the owner to set retainHistoryAge where messages expire.",
        ExceededLimit.Mailbox =>
            "the mailbox is full, because its owner has too much unread mail from this organisation. Send the message again when "
            + "the owner has read its mail with `bft inbox`, without --subject. Its admin can allow more with the mailbox's --retain-bytes.",
        _ => null,
    };
}
