using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Orders;

/// <summary>Runs the real <see cref="CursorOrder"/> with a durable cursor. It commits its streams one by one, and some late.</summary>
internal sealed class SimulatedConsumer(OrdersRun run) : ReadingParty(run)
{
    private CursorLedger? _ledger;

    /// <summary>What is committed. With `--until-done`, the witnesses keep all from here on.</summary>
    public Cursor Saved { get; } = new(run.Topic.Name);

    public bool HasAll => _ledger?.HasAll() == true;

    /// <summary>Drops the present reading, as a crash would, and begins another at the cursor.</summary>
    public void Start(bool untilEnd) => Begin(() => ReadAsync(untilEnd));

    /// <summary>Takes some batches of some streams without the order, as a program of an earlier release or `--no-order` does.</summary>
    public void ReadWithoutOrder()
    {
        foreach (StoredStream stream in Run.Topic.Streams.Where(stream => !Run.Topic.IsPurged(stream) && Run.Random.Next(2) == 0))
        {
            int next = (int)Saved.PositionOf(stream.Header.Id).Next.Value;
            int end = Math.Min(stream.Batches.Count, next + Run.Random.Next(20));
            Saved.Set(stream.Header.Id, new CursorPosition(new Sequence((ulong)Math.Max(next, end))));
        }

        if (Run.Random.Next(2) == 0)
        {
            Saved.Mark = null;
        }
    }

    private async Task ReadAsync(bool untilEnd)
    {
        CursorLedger ledger = _ledger = new CursorLedger(Run, Saved);
        CursorMark mark = new(Run.Chain.Genesis.Id);
        CutReader cuts = NewCutReader();
        OrderedReader reader = new(this, cuts, NewBufferBytes()) { EndsAtHead = untilEnd, Read = Saved.Copy() };
        await using (reader.ConfigureAwait(false))
        {
            await foreach ((FeedItem? item, Placement? placement) in new CursorOrder(this, cuts, reader).ReadAsync().ConfigureAwait(false))
            {
                if (item?.Gap is { } gap)
                {
                    ledger.OnGap(gap);
                }
                else if (item?.Stream is not null)
                {
                    ledger.OnBatch(item.Slot, placement?.Position);
                    Take(item.Slot, placement?.Position, mark);
                }
            }

            ledger.OnEnded(reader.Head.Positions);
        }
    }

    private void Take(Slot slot, long? position, CursorMark mark)
    {
        if (position is not null)
        {
            mark.OnDelivered(slot, position.Value);
        }

        if (Run.Random.Next(3) > 0)
        {
            CursorPosition after = new(slot.Sequence.Following);
            Saved.Set(slot.Stream, after);
            Saved.Mark = mark.OnCommitting(slot.Stream, after, position) ?? Saved.Mark;
        }
    }
}
