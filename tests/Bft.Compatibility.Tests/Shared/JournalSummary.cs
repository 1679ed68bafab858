using Bft.Storage;

namespace Bft.Compatibility.Tests;

/// <summary>Shows which parts of the format a witness's journal uses, so that a fixture cannot silently lack one.</summary>
internal sealed class JournalSummary : IJournalReplay
{
    // These are the numbers of record kinds on disk.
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

    public void OnRecord(ulong mark, byte kind, ReadOnlySpan<byte> head, JournalPosition body)
    {
        _kinds.Add(kind);

        // A checkpoint has this record also before the first take-over, with the epoch 0.
        HasTakenOver |= kind == TakenOver && head.ContainsAnyExcept((byte)0);
    }
}
