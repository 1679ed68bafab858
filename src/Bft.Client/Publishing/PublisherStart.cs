namespace Bft.Client;

/// <summary>Why a publisher writes to the stream that it has opened. The first two continue a stream, and the others begin one.</summary>
internal enum StartReason
{
    /// <summary>P7: it continues its journal's stream.</summary>
    Resumed,

    /// <summary>P9: it continues a released stream, which a quorum has granted to it.</summary>
    Claimed,
    NoJournal,
    EmptyJournal,
    Abandoned,

    /// <summary>The witnesses have batches that the journal lacks.</summary>
    JournalBehind,

    /// <summary>The journal's stream began under a clock far ahead, and would be accepted only when the witnesses' clocks got there.</summary>
    ClockAhead,

    /// <summary>X5: the stream was closed for a purge.</summary>
    Closed,
    Purged,

    /// <summary>B5: a restore has closed the stream.</summary>
    Restored,

    /// <summary>No witness knows the journal's certified batches. Showing their certificate would stop all witnesses for two days (W9).</summary>
    ClusterReset,

    /// <summary>P6: the witnesses have refused the stream before this one.</summary>
    Refused,
}

/// <summary>What a journal and n − f witnesses say about the stream of the publisher's last run.</summary>
internal sealed record LastStream
{
    public bool IsPurged { get; init; }

    public bool IsClosed { get; init; }

    public bool IsClosedByRestore { get; init; }

    /// <summary>Whether the journal's batches and certificates could be verified.</summary>
    public bool IsReadable { get; init; }

    /// <summary>Whether the journal has a certificate of it.</summary>
    public bool IsCertified { get; init; }

    /// <summary>Whether its run gave it up, or the journal's last write is torn.</summary>
    public bool IsAbandoned { get; init; }

    /// <summary>Whether no answer shows it or a later stream. One answer is from a correct member of each quorum.</summary>
    public bool IsUnknown { get; init; }

    public bool IsFarAhead { get; init; }

    /// <summary>Whether the witnesses show a later stream, or batches of this one that the journal lacks.</summary>
    public bool IsBehind { get; init; }
}

/// <summary>P7, P9: decides whether a publisher continues its journal's stream, continues a claimed one, or begins a new one.</summary>
internal static class PublisherStart
{
    /// <param name="hasJournal">Whether the publisher keeps a journal.</param>
    /// <param name="last">The journal's stream, if it has one.</param>
    /// <param name="hasClaimed">Whether it has won a released stream that is still open.</param>
    public static StartReason Decide(bool hasJournal, LastStream? last, bool hasClaimed) => last switch
    {
        null when hasClaimed => StartReason.Claimed,
        null => hasJournal ? StartReason.EmptyJournal : StartReason.NoJournal,
        { IsPurged: true } => StartReason.Purged,
        { IsClosedByRestore: true } => StartReason.Restored,
        { IsUnknown: true, IsCertified: true, IsFarAhead: false } => StartReason.ClusterReset,
        { IsUnknown: true, IsCertified: false, IsFarAhead: true } => StartReason.ClockAhead,
#if PLANTED
        { IsReadable: true } when Crypto.Planted.Is("sequence-reused") => StartReason.Resumed,
#endif
        { IsClosed: true } => StartReason.Closed,
        { IsReadable: false } => StartReason.EmptyJournal,
        { IsAbandoned: true } => StartReason.Abandoned,
        { IsBehind: true } => StartReason.JournalBehind,
        _ => StartReason.Resumed,
    };

    /// <summary>Whether the witnesses can neither continue nor finish the journal's stream, so that the new one ignores it.</summary>
    public static bool SetsJournalAside(StartReason reason) =>
        reason is StartReason.Purged or StartReason.Restored or StartReason.ClusterReset or StartReason.ClockAhead;

    /// <summary>Returns the reason for a new stream as a sentence for the operator.</summary>
    public static string Describe(StartReason reason) => reason switch
    {
        StartReason.NoJournal or StartReason.ClockAhead =>
            "The publisher has no journal, or its journal was written while the clock was far ahead.",
        StartReason.EmptyJournal => "The journal has no session to resume.",
        StartReason.Abandoned => "The journal's last session was abandoned, or its last write was incomplete.",
        StartReason.JournalBehind => "The witnesses have batches from this publisher that are missing from its journal.",
        StartReason.Closed => "The topic's streams were closed for a purge, so publishing goes on in a new one.",
        StartReason.Purged => "The topic was purged, so publishing goes on in a new stream.",
        StartReason.Restored => "The cluster was restored from backups, so publishing goes on in a new stream.",
        StartReason.ClusterReset =>
            "The witnesses have none of the batches that this publisher's journal shows as certified, so the cluster's data "
            + "was reset or lost. Publishing goes on in a new stream. The earlier messages are gone.",
        _ => throw new ArgumentOutOfRangeException(nameof(reason), reason, "Its sentence needs more facts."),
    };
}
