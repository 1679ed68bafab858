using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>E6: one pass over a peer's inventory, with the entries that this witness has not absorbed.</summary>
internal sealed class InventoryPass(InventoryCursor cursor)
{
    private Run? _run;

    public InventoryCursor Cursor { get; private set; } = cursor;

    /// <summary>The epoch for which the peer had taken over when the pass began.</summary>
    public Epoch TakenOver { get; private set; }

    /// <summary>Whether the peer had taken over for the epoch for which it is read.</summary>
    public bool IsOfNewEpoch => TakenOver == Cursor.Epoch;

    /// <summary>The number of entries that were added to the streams that are still pending.</summary>
    public int Pending { get; private set; }

    public Dictionary<StreamId, InventoryEntries> Streams { get; } = []; // bound: the reader's limit on pending entries, and one page

    /// <summary>The streams in the order of their turns.</summary>
    public Queue<StreamId> Turns { get; } = new(); // bound: that of Streams

    /// <returns>False if the pass must begin again, because the peer has restarted.</returns>
    public bool TryAdd(InventoryPage page, Predicate<BatchRef> isStored)
    {
        TakenOver = _run is null ? page.TakenOver : TakenOver;
#if PLANTED
        _run = Crypto.Planted.Is("inventory-mixes-runs") ? page.Run : _run;
#endif
        if ((_run ??= page.Run) != page.Run)
        {
            return false;
        }

        foreach (BatchRef tip in page.Tips.Where(tip => !isStored(tip)))
        {
            EntriesOf(tip.Stream).Tip = tip;
        }

        foreach (BatchRef batch in page.Open.Where(batch => !isStored(batch)))
        {
            InventoryEntries entries = EntriesOf(batch.Stream);
            if (DamagedStreams.IsEntry(batch))
            {
                entries.IsDamaged = true;
            }
            else
            {
                entries.Add(batch);
            }
        }

        Cursor = page.Next is { } next ? next with { Epoch = Cursor.Epoch, Reading = Cursor.Reading } : Cursor;
        return true;
    }

    /// <summary>
    /// Adds a later pass as a second way to absorb each pending stream. It does not replace this one, because the streams go on
    /// in the new epoch, and a member that stays a little behind would never absorb the latest pass.
    /// </summary>
    public void Refresh(InventoryPass later)
    {
        foreach ((StreamId stream, InventoryEntries entries) in Streams)
        {
            entries.Newer = later.Streams.GetValueOrDefault(stream) ?? new InventoryEntries(stream);
        }
    }

    /// <summary>Drops a stream that is absorbed, and that has just been taken from <see cref="Turns"/>.</summary>
    public void Remove(StreamId stream)
    {
        Streams.Remove(stream, out InventoryEntries? entries);
        Pending -= entries!.Added;
    }

    private InventoryEntries EntriesOf(StreamId stream)
    {
        if (!Streams.TryGetValue(stream, out InventoryEntries? entries))
        {
            Streams.Add(stream, entries = new InventoryEntries(stream));
            Turns.Enqueue(stream);
        }

        Pending++;
        entries.Added++;
        return entries;
    }
}

/// <summary>What an inventory names in one stream: the peer's tip, and the batches above it.</summary>
internal sealed class InventoryEntries(StreamId stream)
{
    private HashSet<BatchRef>? _named; // bound: that of the pass

    public StreamId Stream => stream;

    public BatchRef? Tip { get; set; }

    public Queue<BatchRef> Open { get; } = new(); // bound: that of the pass

    public int Added { get; set; }

    /// <summary>The peer cannot give all of the stream up to its tip.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>The peer has said that it has no bodies below this slot.</summary>
    public Sequence Floor { get; set; }

    /// <summary>What the latest pass names in the stream. It is enough to absorb either.</summary>
    public InventoryEntries? Newer { get; set; }

    public bool Names(BatchRef open) => _named?.Contains(open) == true;

    public void Add(BatchRef open)
    {
        if ((_named ??= []).Add(open))
        {
            Open.Enqueue(open);
        }
    }
}
