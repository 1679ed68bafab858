using Bft.Client;

namespace Bft.Sim.Orders;

/// <summary>Runs the real <see cref="OrderedReader"/> from a position.</summary>
internal sealed class SimulatedReader(OrdersRun run) : ReadingParty(run)
{
    /// <summary>The position up to which the present reading has delivered or reported all.</summary>
    public long Position { get; private set; }

    /// <summary>Drops the present reading, as a crash would, and begins another.</summary>
    public void Start(long? position, bool untilEnd) => Begin(() => ReadAsync(position, untilEnd));

    private async Task ReadAsync(long? position, bool untilEnd)
    {
        Position = position ?? 0;
        long beganMs = NowMs;
        OrderedReader reader = new(this, NewCutReader(), NewBufferBytes()) { EndsAtHead = untilEnd };
        await using (reader.ConfigureAwait(false))
        {
            await reader.OpenAsync(position).ConfigureAwait(false);
            long start = Position = reader.Position;
            while (await reader.NextAsync().ConfigureAwait(false) is var (item, placement))
            {
                if (placement is not null)
                {
                    Run.Ledger.OnDelivered(Position++, item!.Slot, placement);
                }
                else if (item?.Gap is { } gap)
                {
                    Run.Ledger.OnSkipped(Position, (long)gap.First.Value, (long)gap.Floor.Value, beganMs);
                    Position = (long)gap.Floor.Value;
                }
            }

            Run.Ledger.OnReadToEnd(start, Position, reader.Head.Positions);
        }
    }
}
