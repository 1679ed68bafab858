using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>An event that the application may want to log. The library writes no log of its own.</summary>
public abstract record ClientNotice;

/// <summary>A call to a witness was opened.</summary>
public sealed record WitnessReached(WitnessIndex Witness) : ClientNotice;

/// <summary>A call to a witness ended or could not be opened. The client keeps trying.</summary>
/// <param name="Witness">The witness.</param>
/// <param name="Reason">What went wrong.</param>
/// <param name="IsReached">Whether the subscription still has another call open at this witness.</param>
public sealed record WitnessLost(WitnessIndex Witness, string Reason, bool IsReached = false) : ClientNotice;

/// <summary>A witness cannot read a record that it stores. A <see cref="WitnessLost"/> with the same reason follows.</summary>
public sealed record RecordUnreadable(WitnessIndex Witness, Topic Topic, string Reason) : ClientNotice;

/// <summary>
/// A witness showed a TLS key that cluster.yaml does not pin. It has a new key, or the connection is intercepted.
/// </summary>
public sealed record WrongPin(WitnessIndex Witness, Digest Expected, Digest Seen) : ClientNotice;

/// <summary>A witness's Unix socket on this host cannot be used, so the client uses TLS.</summary>
/// <param name="Witness">The witness.</param>
/// <param name="Path">The path of the socket.</param>
/// <param name="Reason">Why not, with the command that repairs it if there is one.</param>
public sealed record SocketPassedOver(WitnessIndex Witness, string Path, string Reason) : ClientNotice;

/// <summary>A witness sent something that no correct witness sends. The client avoids it for a while.</summary>
public sealed record WitnessMisbehaved(WitnessIndex Witness, string What) : ClientNotice;

/// <summary>A publisher continued the stream in its journal, or began a new one.</summary>
/// <param name="Topic">The publisher's topic.</param>
/// <param name="Incarnation">The publisher's session, which identifies the stream.</param>
/// <param name="Why">A sentence that gives the reason.</param>
public sealed record IncarnationOpened(Topic Topic, Incarnation Incarnation, string Why) : ClientNotice
{
    /// <summary>Whether the witnesses were restored from backups, or have lost the batches that the journal shows as certified.</summary>
    public bool IsAfterReset { get; init; }

    /// <summary>How many messages of an earlier run the journal holds without a certificate. This run sends them.</summary>
    public long EarlierMessages { get; init; }
}

/// <summary>Nothing is being certified, because too few witnesses are acknowledging. The publisher keeps trying.</summary>
/// <param name="Topic">The publisher's topic.</param>
/// <param name="Reason">Sentences that name the witnesses and the cause.</param>
/// <param name="IsLasting">Whether f + 1 witnesses report data loss, which stops publishing for two days.</param>
public sealed record WitnessesNotAcknowledging(Topic Topic, string Reason, bool IsLasting) : ClientNotice
{
    /// <summary>Whether the witnesses have no room. The publisher goes on by itself when they have.</summary>
    public bool IsOutOfRoom { get; init; }
}

/// <summary>
/// A starting publisher is waiting for witnesses to say what they hold of its streams. It keeps asking.
/// </summary>
/// <param name="Topic">The publisher's topic.</param>
/// <param name="Answers">How many witnesses have answered.</param>
/// <param name="Needed">How many answers it needs, which is n − f.</param>
public sealed record WitnessesAsked(Topic Topic, int Answers, int Needed) : ClientNotice;

/// <summary>
/// A witness holds back batches, because the publisher's clock was more than a day ahead when the stream began.
/// </summary>
/// <remarks>
/// If f + 1 witnesses report this, correct the clock and open the publisher again. It then publishes those batches from
/// its journal.
/// </remarks>
/// <param name="Witness">The witness.</param>
/// <param name="Topic">The publisher's topic.</param>
public sealed record ClockAhead(WitnessIndex Witness, Topic Topic) : ClientNotice;

/// <summary>Batches were skipped because the witnesses have deleted them.</summary>
/// <param name="Stream">The stream.</param>
/// <param name="First">The first batch that was skipped.</param>
/// <param name="Floor">The first batch that is delivered again.</param>
public sealed record SlotsSkipped(StreamId Stream, Sequence First, Sequence Floor) : ClientNotice
{
    /// <summary>Whether a restore from backups has lost the batches, and not retention.</summary>
    public bool IsLost { get; init; }

    /// <summary>Whether the numbers are positions in an ordered topic, and the stream is the order's id.</summary>
    public bool IsOfOrder { get; init; }

    /// <summary>Whether the batches still exist, but have dead letters of a topic that this client may not read.</summary>
    public bool IsWithheld { get; init; }

    internal static SlotsSkipped Withheld(Slot batch) => new(batch.Stream, batch.Sequence, batch.Sequence.Following) { IsWithheld = true };
}

/// <summary>The client found proof that a witness or publisher is faulty. Save it and tell the operators.</summary>
public sealed record EvidenceSeen(VerifiedEvidence Evidence) : ClientNotice;

/// <summary>A publisher's journal could not be closed, was moved aside as unreadable, or lost messages to a purge.</summary>
public sealed record JournalTrouble(Topic Topic, string What) : ClientNotice;

/// <summary>The client has verified a change of committee, and talks to the new members from now on.</summary>
/// <param name="Cluster">The client's settings, with the new committee.</param>
public sealed record CommitteeChanged(ClusterFile Cluster) : ClientNotice;

/// <summary>The client has applied a change of <see cref="BftClientOptions.WatchedClusterFile"/>.</summary>
/// <param name="Path">The path of the file.</param>
/// <param name="Cluster">The client's settings from now on.</param>
public sealed record ClusterFileReloaded(string Path, ClusterFile Cluster) : ClientNotice;

/// <summary><see cref="BftClientOptions.WatchedClusterFile"/> cannot be used, so the previous settings still apply.</summary>
/// <param name="Path">The path of the file.</param>
/// <param name="Reason">What is wrong with it.</param>
public sealed record ClusterFileRejected(string Path, string Reason) : ClientNotice;

/// <summary>An admin has deleted a topic's messages, including any that this reader had not read yet.</summary>
/// <param name="Topic">The topic.</param>
/// <param name="Counter">All streams whose incarnation counter is at most this one are gone.</param>
/// <param name="Streams">Some of those, in which the reader had a position.</param>
public sealed record TopicPurged(Topic Topic, ulong Counter, IReadOnlyList<StreamId> Streams) : ClientNotice
{
    /// <summary>The admin's name, or null if it is not known.</summary>
    public string? Admin { get; init; }

    /// <summary>Returns a sentence for a log.</summary>
    public string Describe() =>
        PlainText.Escape($"{Admin ?? "An admin"} has purged the topic '{Topic}'. Its earlier messages are gone.");
}

/// <summary>The client has verified a change of the directory.</summary>
/// <param name="Cluster">The client's settings from now on.</param>
public sealed record DirectoryChanged(ClusterFile Cluster) : ClientNotice;
