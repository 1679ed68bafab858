using System.Security.Cryptography;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>Keeps the records of a consumer without a group: a snapshot in one file, and the records after it in another.</summary>
internal sealed class ProgressFile : IProgressStore
{
    private const string SnapshotName = "progress";
    private const string ChangesName = "changes";
    private const int FrameHeadBytes = sizeof(int) + Digest.Length;

    private readonly DirectoryLock _lock;
    private readonly string _folder;
    private readonly Topic _jobs;

    // Snapshots name the records that they cover, so this process's numbers must not be taken for an earlier one's.
    private readonly StreamKey _stream = new(BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))), 0);
    private string _claim;
    private ulong _sequence;
    private IRecordSink? _sink;
    private IDiskFile? _changes;
    private long _changesBytes; // A write that found the disk full is repeated in the same place.

    /// <exception cref="CursorInUseException">Another consumer uses the folder.</exception>
    /// <exception cref="MessagingStateException">A file is damaged.</exception>
    public ProgressFile(string folder, string name, Topic jobs)
    {
        (_folder, Subject) = (folder, GroupTopic.SubjectOf(jobs));
        _jobs = jobs;
        _lock = DirectoryLock.TryTake(folder) ?? throw new CursorInUseException(name, folder);
        try
        {
            if (Read(folder, jobs).Count == 0)
            {
                // Deleting the snapshot is the way to start over, so the changes must not outlive it.
                FileDisk.At(folder).DeleteIfPresent(ChangesName);
            }

            _claim = SubjectClaim.In(folder);
        }
        catch
        {
            _lock.Dispose();
            throw;
        }
    }

    public string Subject { get; }

    public GroupRetention Retention => default;

    public int PayloadBytesMax => int.MaxValue;

    /// <summary>Returns the saved records, or none if there is no progress. A consumer may be writing meanwhile.</summary>
    /// <exception cref="MessagingStateException">A file is damaged, or belongs to another topic.</exception>
    public static IReadOnlyList<byte[]> Read(string folder, Topic jobs)
    {
        // The changes are read first, because a snapshot that is written meanwhile includes them.
        string path = Path.Combine(folder, SnapshotName);
        ReadOnlySpan<byte> rest = ReadIfPresent(Path.Combine(folder, ChangesName)) ?? [];
        if (ReadIfPresent(path) is not { } snapshot)
        {
            return [];
        }

        List<byte[]> records = [Checked(snapshot) ?? throw Damaged()];
        if (IsOfAnother(records[0], GroupTopic.SubjectOf(jobs)))
        {
            throw new MessagingStateException(
                $"The consumer's progress in {path} belongs to another topic. Delete the file to get all jobs again.");
        }

        while (rest.Length > FrameHeadBytes && BitConverter.ToInt32(rest) is > 0 and int length && length <= rest.Length - FrameHeadBytes)
        {
            byte[]? record = Checked(rest.Slice(sizeof(int), Digest.Length + length));
            rest = rest[(FrameHeadBytes + length)..];
            if (record is not null)
            {
                records.Add(record);
            }
            else if (!rest.IsEmpty)
            {
                // A crash can tear only the last record.
                throw Damaged();
            }
        }

        return records;

        MessagingStateException Damaged() => new($"The consumer's progress in {path} is damaged. Delete the file to get all jobs again.");
    }

    /// <summary>Returns the progress in some saved records.</summary>
    /// <exception cref="MessagingStateException">A record is malformed.</exception>
    public static GroupLog LogOf(IReadOnlyList<byte[]> records, Topic jobs)
    {
        GroupLog log = new();
        foreach ((int number, byte[] record) in records.Index())
        {
            if (log.OnMessage(new GroupMessage(default, (ulong)number, GroupTopic.SubjectOf(jobs), record, record.Length)).IsMalformed)
            {
                throw new MessagingStateException("The consumer's saved progress cannot be read. A newer version may have written it.");
            }
        }

        return log;
    }

    /// <summary>Saves progress that was changed while no consumer ran. The changes stay, because they merge with it.</summary>
    public void Replace(GroupLog log)
    {
        byte[] payload = RecordCodec.Encode(log.Snapshot(new MemberState()), PayloadBytesMax).Single();
        DurableFile.Replace(_folder, SnapshotName, [HashOf(payload), payload]);
    }

    public Task FollowAsync(IRecordSink sink, CancellationToken cancellationToken)
    {
        _sink = sink;
        foreach (byte[] record in Read(_folder, _jobs))
        {
            PassOn(record, isLive: false);
        }

        sink.OnHistoryRead();
        return Task.CompletedTask;
    }

    public Task CatchUpAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <remarks>A consumer's first record is a snapshot.</remarks>
    public Task StoreAsync(OutgoingRecord record, CancellationToken cancellationToken) => Task.Run(
        () =>
        {
            byte[] payload = record.Parts.Single();
            byte[] hash = HashOf(payload);
            if (record.Claim != _claim)
            {
                // The claim comes first, because the record may finish jobs with other subjects.
                SubjectClaim.Save(_folder, record.Claim);
                _claim = record.Claim;
            }

            if (record.IsSnapshot)
            {
                DurableFile.Replace(_folder, SnapshotName, [hash, payload]);
                BeginChanges();
            }
            else
            {
                _changes!.Write(_changesBytes, [BitConverter.GetBytes(payload.Length), hash, payload]);
                _changes.Flush();
                _changesBytes += FrameHeadBytes + payload.Length;
            }

            PassOn(payload, isLive: true);
        },
        CancellationToken.None);

    public ValueTask DisposeAsync()
    {
        _changes?.Dispose();
        _lock.Dispose();
        return ValueTask.CompletedTask;
    }

    private static bool IsOfAnother(byte[] snapshot, string subject)
    {
        GroupLog log = new();
        log.OnMessage(new GroupMessage(default, 0, subject, snapshot, snapshot.Length));
        return log.Subjects.Any() && !log.Knows(subject);
    }

    private static byte[] HashOf(byte[] payload)
    {
        byte[] hash = new byte[Digest.Length];
        Sha256.Hash(payload).CopyTo(hash);
        return hash;
    }

    private static byte[]? ReadIfPresent(string path)
    {
        try
        {
            using FileStream file = new(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
            using MemoryStream bytes = new();
            file.CopyTo(bytes);
            return bytes.ToArray();
        }
        catch (Exception error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    private static byte[]? Checked(ReadOnlySpan<byte> bytes) =>
        bytes.Length > Digest.Length && new Digest(bytes[..Digest.Length]) == Sha256.Hash(bytes[Digest.Length..])
            ? bytes[Digest.Length..].ToArray()
            : null;

    private void BeginChanges()
    {
        _changes?.Dispose();
        _changes = null;
        _changesBytes = 0;
        DurableFile.Replace(_folder, ChangesName, []);
        _changes = FileDisk.At(_folder).Open(ChangesName);
    }

    private void PassOn(byte[] payload, bool isLive) =>
        _sink!.OnMessage(new GroupMessage(_stream, _sequence++, Subject, payload, payload.Length + FrameHeadBytes, _claim), source: null, isLive);
}
