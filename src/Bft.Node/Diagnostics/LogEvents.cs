using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Every event that a witness logs. No event contains a secret.</summary>
/// <remarks>
/// Operators filter and alert by the ids, names and values, so never change or reuse one. docs/reference/monitoring.md lists them.
/// </remarks>
internal static partial class LogEvents
{
    [LoggerMessage(100, LogLevel.Information,
        "ready on {Addresses} (cluster {Cluster}, commit {Commit}, loaded {Streams} streams in {LoadMs} ms)")]
    public static partial void Ready(
        this ILogger log, string addresses, ClusterId cluster, ulong commit, long streams, long loadMs);

    [LoggerMessage(101, LogLevel.Information, "Stopping.")]
    public static partial void Stopping(this ILogger log);

    [LoggerMessage(102, LogLevel.Information, "Stopped at commit {Commit}.")]
    public static partial void Stopped(this ILogger log, ulong commit);

    [LoggerMessage(103, LogLevel.Critical, "{Reason} (exit code {ExitCode})")]
    public static partial void Failed(this ILogger log, string reason, int exitCode);

    [LoggerMessage(104, LogLevel.Information, "Start-up check passed; now acknowledging batches.")]
    public static partial void Acknowledging(this ILogger log);

    [LoggerMessage(105, LogLevel.Error,
        "DATA LOSS: this witness has signed acknowledgements that are missing from its data directory. It still "
        + "serves stored batches, but will not acknowledge batches in streams that start before {Until} UTC. See "
        + "" + StatusReport.DataLossHelp + ".")]
    public static partial void DataLoss(this ILogger log, string until);

    [LoggerMessage(106, LogLevel.Information,
        "The waiting period after the data loss is over; now acknowledging batches in new streams.")]
    public static partial void DataLossOver(this ILogger log);

    [LoggerMessage(107, LogLevel.Error,
        "The witness has made no progress for {Seconds} s and acknowledges no batches. Check whether its disk "
        + "still completes writes.")]
    public static partial void Stalled(this ILogger log, int seconds);

    [LoggerMessage(108, LogLevel.Information, "The witness is making progress again after {Seconds} s.")]
    public static partial void ProgressResumed(this ILogger log, int seconds);

    [LoggerMessage(109, LogLevel.Warning, "Dropped {Count} log lines, because the log could not be written.")]
    public static partial void LogLinesDropped(this ILogger log, long count);

    [LoggerMessage(110, LogLevel.Error, "A call failed because of an internal error. Please report this bug:")]
    public static partial void CallDefect(this ILogger log, Exception defect);

    [LoggerMessage(111, LogLevel.Error,
        "A background task stopped because of an internal error. Restart the witness and report this bug:")]
    public static partial void TaskDefect(this ILogger log, Exception defect);

    [LoggerMessage(112, LogLevel.Warning, "Cannot send telemetry as configured: {Problem}")]
    public static partial void TelemetryFailed(this ILogger log, string problem);

    [LoggerMessage(113, LogLevel.Warning, "{Use}.")]
    public static partial void LimitHalfUsed(this ILogger log, string use);

    [LoggerMessage(200, LogLevel.Information,
        "Reloaded {File} and the TLS certificate (clients: {Clients}, topic policies: {Policies}). Clients and "
        + "peers will reconnect.")]
    public static partial void Reloaded(this ILogger log, string file, int clients, int policies);

    [LoggerMessage(201, LogLevel.Error,
        "Reload failed; keeping the previous cluster.yaml and TLS certificate: {Reason}")]
    public static partial void ReloadFailed(this ILogger log, string reason);

    [LoggerMessage(202, LogLevel.Warning, "Restart the witness to apply the changes to: {Changes}.")]
    public static partial void RestartNeeded(this ILogger log, string changes);

    [LoggerMessage(203, LogLevel.Warning, "{Warning}")]
    public static partial void ClusterFileWarning(this ILogger log, string warning);

    [LoggerMessage(204, LogLevel.Warning,
        "The process may open only {Descriptors} files, so the witness lowered its limits to {Connections} "
        + "authenticated connections, {Unauthenticated} unauthenticated connections and {Segments} open journal "
        + "segments. Raise the limit to {Wanted} (LimitNOFILE under systemd, or ulimit -n).")]
    public static partial void DescriptorLimitsLowered(
        this ILogger log, long descriptors, int connections, int unauthenticated, int segments, long wanted);

    [LoggerMessage(205, LogLevel.Warning,
        "The heap may use only {HeapMiB} MiB, so the witness lowered its limits: {Lowered}. To avoid that, raise "
        + "the memory limit until the heap may use {WantedMiB} MiB.")]
    public static partial void MemoryLimitsLowered(this ILogger log, long heapMiB, string lowered, long wantedMiB);

    [LoggerMessage(206, LogLevel.Information, "{Note}")]
    public static partial void EntryNote(this ILogger log, string note);

    [LoggerMessage(300, LogLevel.Information, "Connected to peer {Peer}.")]
    public static partial void PeerConnected(this ILogger log, int peer);

    [LoggerMessage(301, LogLevel.Information, "Connected to peer {Peer} through its Unix socket.")]
    public static partial void PeerConnectedLocally(this ILogger log, int peer);

    [LoggerMessage(302, LogLevel.Warning, "Lost the connection to peer {Peer}: {Reason}")]
    public static partial void PeerLost(this ILogger log, int peer, string reason);

    [LoggerMessage(303, LogLevel.Warning, "Cannot reach peer {Peer} at {Address}: {Reason}")]
    public static partial void PeerUnreachable(this ILogger log, int peer, string address, string reason);

    [LoggerMessage(304, LogLevel.Warning,
        "Connecting to peer {Peer} over TLS, because its socket {Path} cannot be used: {Reason}")]
    public static partial void PeerSocketUnusable(this ILogger log, int peer, string path, string reason);

    [LoggerMessage(305, LogLevel.Warning,
        "Failed to fetch stream {Stream} from peer {Peer}, starting at batch {Batch}: {Reason}")]
    public static partial void FetchFailed(this ILogger log, string stream, int peer, ulong batch, string reason);

    [LoggerMessage(400, LogLevel.Warning, "A call from {Party} failed: {Reason}")]
    public static partial void CallFailed(this ILogger log, string party, string reason);

    [LoggerMessage(401, LogLevel.Warning,
        "Banned key {Key} from opening sessions for {Seconds} s, because it {Reason}.")]
    public static partial void KeyBanned(this ILogger log, PublicKey key, long seconds, string reason);

    [LoggerMessage(402, LogLevel.Warning,
        "Limited address {Address} to {PerSecond} new connections per second for {Seconds} s, because it "
        + "{Reason}.")]
    public static partial void AddressLimited(
        this ILogger log, string address, int perSecond, long seconds, string reason);

    [LoggerMessage(403, LogLevel.Warning,
        "Unread requests exceed {LimitMiB} MiB; closed a connection of {Party}, which has the most.")]
    public static partial void UnreadLimitReached(this ILogger log, long limitMiB, string party);

    [LoggerMessage(404, LogLevel.Warning, "{Count} similar lines were suppressed.")]
    public static partial void SimilarLinesSuppressed(this ILogger log, int count);

    [LoggerMessage(405, LogLevel.Error, "Recorded evidence of a faulty party (see bft evidence): {Evidence}")]
    public static partial void EvidenceRecorded(this ILogger log, VerifiedEvidence evidence);

    [LoggerMessage(500, LogLevel.Information, "Writing a checkpoint of {Bytes} bytes at commit {Commit}.")]
    public static partial void Checkpoint(this ILogger log, long bytes, ulong commit);

    [LoggerMessage(501, LogLevel.Warning, "Both copies of the checkpoint are damaged, so the whole journal was read.")]
    public static partial void CheckpointsDamaged(this ILogger log);

    [LoggerMessage(502, LogLevel.Error,
        "Found damage in {File}: {Fault} Unreadable records to fetch from peers: {Records}. Check the disk.")]
    public static partial void DamageFound(this ILogger log, string file, string? fault, long records);

    [LoggerMessage(503, LogLevel.Information,
        "Writing a checkpoint, so that the next start does not need the file {File}.")]
    public static partial void DamagedFileReplaced(this ILogger log, string file);

    [LoggerMessage(504, LogLevel.Error, "{Fault}")]
    public static partial void DamageRead(this ILogger log, string fault);

    [LoggerMessage(505, LogLevel.Information,
        "Repaired {What} of stream {Stream} from peer {Peer}, starting at batch {Batch}.")]
    public static partial void Repaired(this ILogger log, string what, string stream, int peer, ulong batch);

    [LoggerMessage(506, LogLevel.Warning,
        "Failed to repair stream {Stream} from peer {Peer}, starting at batch {Batch}: {Reason}")]
    public static partial void RepairFailed(this ILogger log, string stream, int peer, ulong batch, string reason);

    [LoggerMessage(510, LogLevel.Error,
        "The disk is full: {FreeMiB} MiB are free, and the witness reserves {ReserveMiB} MiB. It serves readers, but takes no new "
        + "messages until there is room. `bft status` names the largest topics.")]
    public static partial void DiskFull(this ILogger log, long freeMiB, long reserveMiB);

    [LoggerMessage(511, LogLevel.Information, "The disk has room for {RoomMiB} MiB of new messages again.")]
    public static partial void DiskHasRoom(this ILogger log, long roomMiB);

    [LoggerMessage(512, LogLevel.Error, "The disk has no space left, not even the reserve. The witness waits until you free some.")]
    public static partial void WaitingForRoom(this ILogger log);

    [LoggerMessage(513, LogLevel.Warning,
        "The organisations' retainBytes add up to {SharesMiB} MiB, but the disk holds only {UsableMiB} MiB. One of them can fill "
        + "it for all.")]
    public static partial void SharesExceedDisk(this ILogger log, long sharesMiB, long usableMiB);

    [LoggerMessage(514, LogLevel.Warning, "{Use}.")]
    public static partial void ShareHalfUsed(this ILogger log, string use);

    [LoggerMessage(600, LogLevel.Error,
        "Segments stay on the local disk until the object store works again. {Reason}")]
    public static partial void StoreFailing(this ILogger log, string reason);

    [LoggerMessage(601, LogLevel.Information, "The object store {Store} works again.")]
    public static partial void StoreRecovered(this ILogger log, string store);

    [LoggerMessage(602, LogLevel.Warning,
        "Uploads to the object store are behind: the data directory exceeds localBytes by {ExcessMiB} MiB, and the disk "
        + "has {FreeMiB} MiB free. The witness slows publishers down before the disk is full.")]
    public static partial void UploadsBehind(this ILogger log, long excessMiB, long freeMiB);

    [LoggerMessage(603, LogLevel.Information, "Uploads to the object store have caught up.")]
    public static partial void UploadsCaughtUp(this ILogger log);

    [LoggerMessage(604, LogLevel.Warning,
        "The objects under {Folder}/ in {Store} belong to an earlier data directory of this witness. Nothing uses "
        + "them, so you can delete them.")]
    public static partial void EarlierObjects(this ILogger log, string folder, string store);

    [LoggerMessage(605, LogLevel.Warning,
        "The disk has only {FreeMiB} MiB free, so the witness moves segments to the object store before it takes messages.")]
    public static partial void MakingRoom(this ILogger log, long freeMiB);

    [LoggerMessage(606, LogLevel.Information, "Downloading segment {Number} of {Count} from the object store.")]
    public static partial void BringingBack(this ILogger log, int number, int count);

    [LoggerMessage(607, LogLevel.Error, "The object {Key} is missing. The scrub will repair its records from peers.")]
    public static partial void ObjectMissing(this ILogger log, string key);

    [LoggerMessage(608, LogLevel.Information,
        "Tiering is off, and all segments are local. You can delete the objects under {Folder}/ in {Store}.")]
    public static partial void TieringTurnedOff(this ILogger log, string folder, string store);

    [LoggerMessage(609, LogLevel.Warning,
        "Objects that are no longer needed stay in the store, and the witness tries again within an hour. {Reason}")]
    public static partial void DeletionRefused(this ILogger log, string reason);

    [LoggerMessage(610, LogLevel.Error, "Readers of old history must use another witness. {Reason}")]
    public static partial void StoreReadFailed(this ILogger log, string reason);

    [LoggerMessage(611, LogLevel.Information, "Read {File} and the object store's credentials again.")]
    public static partial void TieringReloaded(this ILogger log, string file);

    [LoggerMessage(612, LogLevel.Error,
        "Reload failed; keeping the previous tiering file and the object store's credentials: {Reason}")]
    public static partial void TieringReloadFailed(this ILogger log, string reason);

    [LoggerMessage(613, LogLevel.Warning,
        "The disk has only {FreeMiB} MiB free, so the witness takes new batches no faster than it uploads old ones.")]
    public static partial void Throttling(this ILogger log, long freeMiB);

    [LoggerMessage(614, LogLevel.Information, "The object store {Location} accepts the credentials that were reloaded.")]
    public static partial void SecretsAccepted(this ILogger log, string location);

    [LoggerMessage(700, LogLevel.Information, "The committee has changed. Epoch {Epoch} has the witnesses {Members}.")]
    public static partial void CommitteeChanged(this ILogger log, uint epoch, string members);

    [LoggerMessage(701, LogLevel.Information, "This witness has taken over for epoch {Epoch}, and is acknowledging batches.")]
    public static partial void TakenOver(this ILogger log, uint epoch);

    [LoggerMessage(702, LogLevel.Information,
        "This witness copies the cluster's data as a follower. It acknowledges nothing until a change of committee adds its key.")]
    public static partial void Following(this ILogger log);

    [LoggerMessage(703, LogLevel.Warning,
        "This witness is not a member in epoch {Epoch}. Keep it running until `bft committee status` says that it may be "
        + "switched off.")]
    public static partial void Left(this ILogger log, uint epoch);

    [LoggerMessage(704, LogLevel.Warning,
        "The copy of the chain of committees could not be written to {Path}: {Reason} The journal still has the chain.")]
    public static partial void ChainNotSaved(this ILogger log, string path, string reason);

    [LoggerMessage(705, LogLevel.Warning,
        "The operators have declared a restore from backups, which begins epoch {Epoch}. All earlier streams are closed, and this "
        + "witness copies what the other snapshots have. An organisation's clients and retention wait for `bft directory confirm`.")]
    public static partial void Restored(this ILogger log, uint epoch);

    [LoggerMessage(706, LogLevel.Warning,
        "After the restore, this witness could not get all the data of witness {Members}, and goes on without it.")]
    public static partial void SnapshotsNotMerged(this ILogger log, string members);

    [LoggerMessage(720, LogLevel.Warning,
        "A peer named batch {Slot} of stream {Stream} in the topic {Topic}, but lost its messages or named too many batches. This "
        + "witness acknowledges no other batch in its place. That is {Count} such batches since the start.")]
    public static partial void BodyNotTakenOver(this ILogger log, ulong slot, string stream, string topic, long count);

    [LoggerMessage(721, LogLevel.Error,
        "Stream {Stream} cannot be copied up to batch {Slot}, because too many witnesses have damaged records in it. This witness "
        + "takes over without that stream, and acknowledges nothing in it until it has been repaired or deleted by retention.")]
    public static partial void StreamSetAside(this ILogger log, string stream, ulong slot);

    [LoggerMessage(800, LogLevel.Information, "{Admin} has changed the directory. The last of {Count} records: {Change}.")]
    public static partial void DirectoryChanged(this ILogger log, string admin, int count, string change);

    [LoggerMessage(801, LogLevel.Warning, "{Count} records that {Admin} has published to the directory are ignored. {Reason}")]
    public static partial void DirectoryRecordsIgnored(this ILogger log, int count, string admin, string reason);

    [LoggerMessage(802, LogLevel.Warning,
        "The directory's topic has {Count} streams of keys that are no admins. They grant nothing, and `bft directory log` shows them.")]
    public static partial void DirectoryStrangers(this ILogger log, int count);

    [LoggerMessage(803, LogLevel.Information, "The topic {Topic} is purged up to the incarnation counter {Counter}.")]
    public static partial void TopicPurged(this ILogger log, string topic, ulong counter);

    [LoggerMessage(804, LogLevel.Warning,
        "Removing an admin would have shortened the retention of {Count} topics, among them {Topics}. "
        + "They keep the earlier one until an admin gives them another. Do that before a witness is replaced.")]
    public static partial void RetentionHeld(this ILogger log, int count, string topics);

    [LoggerMessage(805, LogLevel.Warning,
        "{Count} entries of the directory are closed, because their last change no longer counts. Among them are {Entries}. "
        + "`bft directory show` lists them, and says how an admin opens them.")]
    public static partial void EntriesClosed(this ILogger log, int count, string entries);

    [LoggerMessage(810, LogLevel.Warning,
        "The order of '{Topic}' is stalled, so its messages get no positions and its readers wait. `bft order status` says why.")]
    public static partial void OrderStalled(this ILogger log, string topic);

    [LoggerMessage(811, LogLevel.Information, "The order of '{Topic}' is no longer stalled.")]
    public static partial void OrderResumed(this ILogger log, string topic);
}
