using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>The events in a gateway's log.</summary>
internal static partial class GatewayLog
{
    [LoggerMessage(109, LogLevel.Warning, "Dropped {Count} log lines, because the log could not be written.")]
    public static partial void LogLinesDropped(this ILogger log, long count);

    [LoggerMessage(112, LogLevel.Warning, "Cannot send telemetry as configured: {Problem}")]
    public static partial void TelemetryFailed(this ILogger log, string problem);

    [LoggerMessage(700, LogLevel.Information, "ready on {Addresses}")]
    public static partial void Ready(this ILogger log, string addresses);

    [LoggerMessage(701, LogLevel.Information, "Stopped.")]
    public static partial void Stopped(this ILogger log);

    [LoggerMessage(702, LogLevel.Warning, "{File} has changed. Restart the gateway to apply that.")]
    public static partial void RestartGateway(this ILogger log, string file);

    [LoggerMessage(703, LogLevel.Warning,
        "'{Pattern}' under '{List}' of the user {User} has no effect, because it matches no topic or inbox in which this gateway can do that.")]
    public static partial void PatternUnused(this ILogger log, string pattern, string list, string user);

    [LoggerMessage(704, LogLevel.Warning, "Listening on {Addresses}, but the gateway cannot serve yet: {Reason}.")]
    public static partial void NotReady(this ILogger log, string addresses, string reason);

    [LoggerMessage(705, LogLevel.Information, "Reloaded {File}.")]
    public static partial void Reloaded(this ILogger log, string file);

    [LoggerMessage(706, LogLevel.Error, "Could not reload {File}, so its earlier content still applies: {Reason}")]
    public static partial void ReloadFailed(this ILogger log, string file, string reason);

    [LoggerMessage(707, LogLevel.Information,
        "The process may open {Descriptors} files, so it takes {Mqtt} MQTT and {Http} HTTP connections. "
        + "Raise `ulimit -n` for more.")]
    public static partial void ConnectionsLowered(this ILogger log, long descriptors, int mqtt, int http);

    [LoggerMessage(708, LogLevel.Warning, "Left {Count} further lines about {Subject} out of the log.")]
    public static partial void Omitted(this ILogger log, long count, string subject);

    [LoggerMessage(709, LogLevel.Information,
        "The memory limit lowers the gateway's buffers to {Percent} % of their usual sizes, which need a heap of {HeapMiB} MiB.")]
    public static partial void MemoryLimitsLowered(this ILogger log, int percent, long heapMiB);

    [LoggerMessage(710, LogLevel.Warning, "Refused the client {Client}: {Reason}")]
    public static partial void Refused(this ILogger log, string client, string reason);

    [LoggerMessage(711, LogLevel.Warning, "A message of topic {Topic} was dropped: {Reason}")]
    public static partial void Dropped(this ILogger log, string topic, string reason);

    [LoggerMessage(712, LogLevel.Warning, "Ended the session {Client}, because retention or a restore has taken messages that it had not read.")]
    public static partial void SessionLost(this ILogger log, string client);

    [LoggerMessage(713, LogLevel.Warning,
        "{Protocol} clients get the message {Position} of topic {Topic} without its {Part}, which they cannot take.")]
    public static partial void LeftOut(this ILogger log, string protocol, string position, string topic, string part);

    [LoggerMessage(714, LogLevel.Information,
        "Ignoring {Name}, the state of a bridge. To keep it, use --root and let the bridge publish there.")]
    public static partial void Ignored(this ILogger log, string name);

    [LoggerMessage(715, LogLevel.Warning,
        "Retention deleted {Count} batches of topic {Topic} before the gateway had read them. Its retained messages may be out of date.")]
    public static partial void Skipped(this ILogger log, long count, string topic);

    [LoggerMessage(716, LogLevel.Warning, "{Notice}")]
    public static partial void Notice(this ILogger log, string notice);

    [LoggerMessage(717, LogLevel.Information, "A message of {Name} expired while it waited for {Queue}.")]
    public static partial void Expired(this ILogger log, string name, string queue);

    [LoggerMessage(718, LogLevel.Error,
        "Topic {Topic} is not read, and neither are other new ones of its pattern. Raise --limit topics.")]
    public static partial void TooManyTopics(this ILogger log, string topic);

    [LoggerMessage(719, LogLevel.Warning, "Ended the session {Client}, because {Reason}.")]
    public static partial void SessionAbandoned(this ILogger log, string client, string reason);

    [LoggerMessage(720, LogLevel.Warning, "Topic {Topic} cannot be read yet, so subscriptions to it are refused. Check the witnesses with bft status.")]
    public static partial void TopicNotReady(this ILogger log, string topic);

    [LoggerMessage(721, LogLevel.Error, "Reading topic {Topic} failed, and will be tried again: {Reason}")]
    public static partial void ReadFailed(this ILogger log, string topic, string reason);

    [LoggerMessage(723, LogLevel.Error, "Ignoring the damaged file {File}. What it held starts anew.")]
    public static partial void Damaged(this ILogger log, string file);

    [LoggerMessage(724, LogLevel.Error,
        "Ignoring {Count} damaged lines of {File}, which stays as .old. What they held is lost.")]
    public static partial void DamagedLines(this ILogger log, int count, string file);

    [LoggerMessage(729, LogLevel.Warning,
        "{File} ends with {Bytes} bytes of an unfinished write. After a crash or a full disk, that is harmless. Otherwise "
        + "the file was cut short, and the sessions, cursors and retained messages are those of an earlier time.")]
    public static partial void StateCutShort(this ILogger log, string file, long bytes);

    [LoggerMessage(725, LogLevel.Error, "Ignoring the saved value {Key}: {Reason}")]
    public static partial void DamagedValue(this ILogger log, string key, string reason);

    [LoggerMessage(726, LogLevel.Error, "Looking for news in the topics failed, and will be tried again: {Reason}")]
    public static partial void ListFailed(this ILogger log, string reason);

    [LoggerMessage(727, LogLevel.Error, "The last progress of the group {Group} was not saved: {Reason}")]
    public static partial void ProgressNotSaved(this ILogger log, string group, string reason);

    [LoggerMessage(EventId = 728, Message = "{Notice}")]
    public static partial void WitnessNotice(this ILogger log, LogLevel level, string notice);

    [LoggerMessage(730, LogLevel.Error, "Internal error. Please report it.")]
    public static partial void Defect(this ILogger log, Exception error);

    [LoggerMessage(731, LogLevel.Warning,
        "Ended the session {Client} with its messages, because its user has lost a right that it used.")]
    public static partial void SessionRevoked(this ILogger log, string client);

    [LoggerMessage(732, LogLevel.Warning,
        "Refused a message of the bridge {Client}, which cannot be told. At QoS 1 and 2, the bridge keeps it and sends it "
        + "again on its next connection. {Reason}")]
    public static partial void BridgeRefused(this ILogger log, string client, string reason);

    [LoggerMessage(733, LogLevel.Warning,
        "{Count} retained messages of topic {Topic}, such as {Name}, are not served, because their names now belong to "
        + "another topic. They stay saved.")]
    public static partial void RetainedHidden(this ILogger log, int count, string topic, string name);

    [LoggerMessage(734, LogLevel.Warning,
        "The TLS certificate is valid only from {From:u} to {Until:u}, so clients will refuse it.")]
    public static partial void CertificateOutOfDate(this ILogger log, DateTime from, DateTime until);

    [LoggerMessage(735, LogLevel.Information, "Applied a change of the directory.")]
    public static partial void DirectoryChanged(this ILogger log);

    [LoggerMessage(736, LogLevel.Warning, "Topic {Topic} was purged, so its retained and waiting messages were dropped.")]
    public static partial void TopicPurged(this ILogger log, string topic);

    [LoggerMessage(737, LogLevel.Warning,
        "Waiting until the directory shows this key. Check the witnesses with `bft status`, or add it with `bft client add NAME`. "
        + "A key that was removed cannot be added again.")]
    public static partial void WaitingForName(this ILogger log);

    [LoggerMessage(740, LogLevel.Error, "Using the gateway's own topic {Topic} failed, and will be tried again: {Reason}")]
    public static partial void StateTopicFailed(this ILogger log, string topic, string reason);

    [LoggerMessage(770, LogLevel.Warning,
        "Waiting for a quorum, because the gateway listens only when it has its state from the topic {Topic}. "
        + "Check the witnesses with `bft status`.")]
    public static partial void WaitingForState(this ILogger log, string topic);

    [LoggerMessage(771, LogLevel.Warning,
        "The cluster was restored, so the sessions, cursors and retained messages in {Topic} are those of its backup. "
        + "They lack what came after that.")]
    public static partial void StateFromBackup(this ILogger log, string topic);

    [LoggerMessage(772, LogLevel.Error,
        "This host lacks the key of a saved message in topic {Topic}. It is not served, and its sessions and queues wait. "
        + "Copy the folder encryption-keys from the gateway that has saved it, and restart.")]
    public static partial void SavedUndecryptable(this ILogger log, string topic);

    [LoggerMessage(773, LogLevel.Warning,
        "The message {Position} of topic {Topic} cannot be passed on to {Recipient} ({Reason}). The gateway keeps it, and tries "
        + "again at each start. Copy a missing key to encryption-keys, raise --limit message-bytes for AMQP, or give such "
        + "messages up with --discard-undelivered.")]
    public static partial void Undelivered(this ILogger log, string position, string topic, string recipient, string reason);

    [LoggerMessage(775, LogLevel.Warning,
        "A message named {Name} exceeds the maximum packet size of client {Client}, and is kept for a later connection. Raise that "
        + "size, or give such messages up with --discard-undelivered. The client gets nothing more once they fill its bytes in flight.")]
    public static partial void Oversized(this ILogger log, string name, string client);

    [LoggerMessage(774, LogLevel.Error,
        "Too many messages of topic {Topic} cannot be passed on, so further ones are not tried again. A topic with --until-done "
        + "keeps all its messages from here on, until the gateway has started with --discard-undelivered.")]
    public static partial void TooManyUndelivered(this ILogger log, string topic);

    [LoggerMessage(742, LogLevel.Information,
        "Virtual host {Host} has {Queues} queues with {Messages} messages.")]
    public static partial void HostRestored(this ILogger log, string host, int queues, long messages);

    [LoggerMessage(743, LogLevel.Warning,
        "The last process did not stop cleanly, so the messages of virtual host {Host} are marked as redelivered.")]
    public static partial void HostRecovered(this ILogger log, string host);

    [LoggerMessage(744, LogLevel.Error,
        "Queue {Queue} has lost {Count} messages, because retention or a purge deleted them in topic {Topic}.")]
    public static partial void QueueLost(this ILogger log, string queue, long count, string topic);

    [LoggerMessage(745, LogLevel.Error,
        "Retention deleted {Count} batches of topic {Topic} before they were routed, or a restore lost them, so its queues may lack messages.")]
    public static partial void NotRouted(this ILogger log, long count, string topic);

    [LoggerMessage(746, LogLevel.Warning, "Queue {Queue} of topic {Topic} dropped {Count} messages, because {Reason}.")]
    public static partial void QueueDropped(this ILogger log, string queue, string topic, long count, string reason);

    [LoggerMessage(747, LogLevel.Warning,
        "The last changes could not be saved in topic {Topic}, so acknowledged messages and wills may come again.")]
    public static partial void LastCommitFailed(this ILogger log, string topic);

    [LoggerMessage(748, LogLevel.Warning, "Blocked the AMQP client {Client}, because {Reason}.")]
    public static partial void Blocked(this ILogger log, string client, string reason);

    [LoggerMessage(749, LogLevel.Warning,
        "The gateway's key may not publish in topic {Topic}, so `bft queues` and the dashboard do not show its queues.")]
    public static partial void StatusNotPublished(this ILogger log, string topic);

    [LoggerMessage(750, LogLevel.Information,
        "The process may open {Descriptors} files, so it takes {Amqp} AMQP connections. Raise `ulimit -n` for more.")]
    public static partial void AmqpConnectionsLowered(this ILogger log, long descriptors, int amqp);

    [LoggerMessage(751, LogLevel.Warning,
        "The dead letters of queue {Queue} in topic {Topic} wait, because the queues are full. Consume or purge queue {Target}.")]
    public static partial void LettersHeld(this ILogger log, string queue, string topic, string target);

    [LoggerMessage(752, LogLevel.Warning, "{Warning}")]
    public static partial void QueuesAtRisk(this ILogger log, string warning);

    [LoggerMessage(753, LogLevel.Warning, "The witnesses keep finished messages for now: {Reason}")]
    public static partial void NotReleased(this ILogger log, string reason);

    [LoggerMessage(754, LogLevel.Information, "Waiting as a standby, until no other process with this key is active.")]
    public static partial void WaitingAsStandby(this ILogger log);

    [LoggerMessage(755, LogLevel.Information, "Taking over, because no other process with this key is active.")]
    public static partial void TakingOver(this ILogger log);

    [LoggerMessage(756, LogLevel.Warning, "This process is no longer the active gateway, because {Reason}.")]
    public static partial void SteppedDown(this ILogger log, string reason);

    [LoggerMessage(758, LogLevel.Information,
        "This gateway takes over at once, to move the sessions, cursors and retained messages in {Folder} to the topic {Topic}.")]
    public static partial void MovingState(this ILogger log, string folder, string topic);

    [LoggerMessage(762, LogLevel.Warning,
        "The sessions, cursors and retained messages in {Topic} are dropped, as --replace-state asks.")]
    public static partial void StateReplaced(this ILogger log, string topic);

    [LoggerMessage(760, LogLevel.Warning, "The argument {Argument} has no effect at this gateway. It was first given for queue {Queue}.")]
    public static partial void ArgumentIgnored(this ILogger log, string argument, string queue);
}
