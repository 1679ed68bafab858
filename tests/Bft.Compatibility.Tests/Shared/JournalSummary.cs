using Bft.Storage;

namespace Bft.Compatibility.Tests;

/// <summary>Shows which parts of the format a witness's journal uses, so that a fixture cannot silently lack one.</summary>
internal sealed class JournalSummary : IJournalReplay
{
    // These are the numbers of record kinds on disk.
    public const byte Ballot = 51;
    public const byte Reserved = 60;
    public const byte ForgottenMark = 61;
    public const byte SetAside = 62;
    public const byte Release = 63;
    public const byte Purge = 64;
    public const byte DirectoryPart = 65;
    public const byte ConsumerPosition = 66;
    private const byte Batch = 3;
    private const byte Forgotten = 8;
    private const byte Checkpoint = 35;
    private const byte Page = 42;
    private const byte Chain = 45;
    private const byte Votes = 46;
    private const byte TakenOver = 47;
    private const byte Kept = 48;
    private const byte Barred = 49;

    private readonly List<byte> _kinds = [];
    private readonly List<(ulong Mark, byte Kind, string Head)> _records = [];

    public bool StartsAtCheckpoint => _kinds is [Checkpoint, ..];

    public bool HasIndexPages => _kinds.Contains(Page);

    public bool HasBatchesAfterCheckpoint => _kinds.Contains(Batch);

    public bool HasChain => _kinds.Contains(Chain);

    public bool HasVotes => _kinds.Contains(Votes);

    public bool HasTakenOver { get; private set; }

    public bool HasForgottenStreams => _kinds.Contains(Forgotten);

    public bool HasKeptBatches => _kinds.Contains(Kept);

    public bool HasBarredIncarnations => _kinds.Contains(Barred);

    public bool HasDeletedSegments { get; private set; }

    /// <summary>Reads a copy of the folder, because opening a journal may change it.</summary>
    public static JournalSummary Of(string data)
    {
        using ClusterFolder copy = new();
        Folders.Copy(data, copy.Root);
        JournalSummary summary = new() { HasDeletedSegments = !File.Exists(copy.PathOf("0000000000000001.journal")) };
        Journal.Open(FileDisk.At(copy.Root), new JournalOptions { NewId = new JournalId(1) }, summary).Dispose();
        return summary;
    }

    /// <summary>Returns the heads of the records of one kind, either of those in the checkpoint or of the others.</summary>
    public string[] HeadsOf(byte kind, bool inCheckpoint) =>
    [
        .. _records
            .Where(record => record.Kind == kind && inCheckpoint == (StartsAtCheckpoint && record.Mark == _records[0].Mark))
            .Select(record => record.Head),
    ];

    public void OnRecord(ulong mark, byte kind, ReadOnlySpan<byte> head, JournalPosition body)
    {
        _kinds.Add(kind);
        _records.Add((mark, kind, Convert.ToHexString(head)));

        // A checkpoint has this record also before the first take-over, with the epoch 0.
        HasTakenOver |= kind == TakenOver && head.ContainsAnyExcept((byte)0);
    }
}
