using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>What a <see cref="ReceiverDriver"/> has read, in the order in which the application must get it.</summary>
internal interface IDeliveryOutputs
{
    /// <summary>Says where a reader begins that was to begin "from now on". It comes before the first batch.</summary>
    void Started(Cursor start);

    /// <summary>Passes on the next batch of its stream. Its body is the host's from here on.</summary>
    /// <param name="covered">The batch.</param>
    /// <param name="isPossibleRepeat">R3: an earlier run of the cursor may have delivered it.</param>
    void Deliver(ReceivedBatch covered, bool isPossibleRepeat);

    /// <summary>R7: the reader passes batches that are deleted or lost.</summary>
    void Skipped(SlotsSkipped gap);

    /// <summary>X6: nothing more is delivered of some streams, and their positions can go.</summary>
    void Purged(Purge purge);

    /// <summary>R10: the witnesses lack batches that the reader has passed.</summary>
    void BeyondEnd(PositionBeyondEnd position);
}
