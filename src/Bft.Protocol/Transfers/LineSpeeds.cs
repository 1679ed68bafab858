using Bft.Protocol.Membership;

namespace Bft.Protocol.Transfers;

/// <summary>
/// Tells a slow line from a witness that trickles on purpose (R4, W8). One party cannot see the difference at a single
/// witness, so each witness is held to the speed that was measured at the others.
/// </summary>
/// <param name="size">The size of the committee.</param>
/// <param name="batchBytesMax">The cluster's largest batch.</param>
internal sealed class LineSpeeds(CommitteeSize size, int batchBytesMax)
{
    /// <summary>The speed that is expected until a lower one was measured. Unit: bytes per second.</summary>
    private const long AssumedSpeed = 1024 * 1024;

    /// <summary>Anything slower is heartbeats or a trickle, and says nothing about the line. Unit: bytes per second.</summary>
    private const long SpeedMin = 2 * 1024;

    /// <summary>A witness may be this many times slower than expected, because other traffic shares the line.</summary>
    private const int Tolerance = 16;

    /// <summary>A late transfer gets the time for this many of the largest batches.</summary>
    private const int BatchesPerTransfer = 5;

    private const long TransferMsMin = 10_000;

    private readonly long[] _speeds = [.. Enumerable.Repeat(AssumedSpeed, CommitteeSize.Max)];

    /// <summary>Begins to measure a transfer from a witness.</summary>
    public Transfer Begin(WitnessIndex from, long nowMs)
    {
        long expected = ExpectedOf(from);
        long durationMs = Math.Max(TransferMsMin, 1000L * BatchesPerTransfer * batchBytesMax / expected);
        return new Transfer(from, Math.Max(SpeedMin, expected / Tolerance), durationMs, nowMs);
    }

    /// <summary>Records the speed of a transfer that was late and is over.</summary>
    /// <remarks>
    /// A transfer that delivered nothing halves the expectation, so the allowed time grows until a batch fits into it.
    /// Only delivered batches raise the expectation, so a faulty witness cannot keep it high by sending junk quickly.
    /// </remarks>
    public void Record(Transfer transfer, long nowMs)
    {
        ArgumentNullException.ThrowIfNull(transfer);
        long speed = transfer.SpeedAt(nowMs);
        if (speed >= SpeedMin)
        {
            long most = transfer.HasDelivered ? AssumedSpeed : Math.Max(SpeedMin, ExpectedOf(transfer.From) / 2);
            _speeds[transfer.From.Value] = Math.Min(speed, most);
        }
    }

    /// <summary>Forgets all measurements, because the line may have changed since.</summary>
    public void Reset() => Array.Fill(_speeds, AssumedSpeed);

    /// <summary>Takes the f-th lowest speed of the others. If this witness is faulty, a correct one was at most as fast.</summary>
    private long ExpectedOf(WitnessIndex witness) =>
        _speeds.Where((_, index) => index != witness.Value).Order().Take(size.FaultyMax).Last();
}
