using Bft.Storage;

namespace Bft.Compatibility.Tests;

/// <summary>Shows which parts of the format a witness's journal uses, so that a fixture cannot silently lack one.</summary>
internal sealed class JournalSummary : IJournalReplay
{
    // These are the numbers of record kinds on disk.
    private const byte Batch = 3;
    private const byte Checkpoint = 35;
    private const byte Page = 42;

    private readonly List<byte> _kinds = [];

    public bool StartsAtCheckpoint => _kinds is [Checkpoint, ..];

    public bool HasIndexPages => _kinds.Contains(Page);

    public bool HasBatchesAfterCheckpoint => _kinds.Contains(Batch);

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

    public void OnRecord(ulong mark, byte kind, ReadOnlySpan<byte> head, JournalPosition body) => _kinds.Add(kind);
}
