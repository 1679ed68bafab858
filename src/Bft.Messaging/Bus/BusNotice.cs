using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The cause of a <see cref="BusNotice"/>.</summary>
public enum BusNoticeKind
{
    /// <summary>A message was skipped because its expiry had passed by this machine's clock.</summary>
    Expired,

    /// <summary>A message was skipped because it repeats an earlier one.</summary>
    Duplicate,

    /// <summary>A message was skipped because this reader has no use for it, such as an answer that came too late.</summary>
    Unexpected,

    /// <summary>Retention deleted jobs before they were finished.</summary>
    Deleted,

    /// <summary>The parts of a large message were given up because its sender never finished it.</summary>
    Abandoned,

    /// <summary>A record in a group's topic could not be read, and was ignored.</summary>
    MalformedRecord,

    /// <summary>A handler has exceeded <see cref="ConsumeOptions.AckWait"/>, and was told to stop.</summary>
    Overrun,

    /// <summary>A consumer takes no new jobs for the time being.</summary>
    Paused,

    /// <summary>The retention of a group's topic is too small for the group's progress.</summary>
    ProgressAtRisk,

    /// <summary>A request was skipped, or mail was not confirmed, because no answer can reach its sender.</summary>
    Unanswerable,

    /// <summary>A table has left out a message that has an error or no key, or for which it has no room.</summary>
    NotInTable,

    /// <summary>A reader or worker remembers fewer ids than its window, so duplicates may be delivered.</summary>
    WindowShortened,

    /// <summary>The retention of a topic can delete jobs that the group has not finished.</summary>
    JobsAtRisk,

    /// <summary>A group or a mailbox's reader could not tell the witnesses what it has finished, so they keep more. It tries again.</summary>
    NotReleased,

    /// <summary>The witnesses have no room for more calls of a worker's key. The worker waits, and tries again.</summary>
    NoRoom,

    /// <summary>Mail cannot be decrypted on this host, so it stays unread with its sender's later mail.</summary>
    Undecryptable,
}

/// <summary>Tells of something that the bus has skipped, or that holds a consumer up.</summary>
/// <param name="Kind">The cause.</param>
/// <param name="Topic">The topic that it concerns.</param>
/// <param name="Position">The message that it concerns, if it is a single one.</param>
/// <param name="Description">One or two sentences for a log. Text from other parties is escaped in it.</param>
public sealed record BusNotice(BusNoticeKind Kind, Topic Topic, MessagePosition? Position, string Description);
