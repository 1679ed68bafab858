using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Reads the records of an order from the store. Any thread may call it, and it never waits for the object store.</summary>
internal static class StoredOrderRecords
{
    /// <summary>Returns a batch's records of this order, unverified. Returns null while the batch is being repaired or fetched.</summary>
    public static OrderRecord[]? TryRead(StreamLog log, Sequence slot, OrderGenesis order, ClusterLimits limits)
    {
        try
        {
            StoredRead<OrderRecord[]> read = new(log, () => Read(log, slot, order, limits));
            return read.Pending is null ? read.Result : null;
        }
        catch (Exception failure) when (failure is StoreDamageException or ObjectStoreException)
        {
            return null;
        }
    }

    private static OrderRecord[] Read(StreamLog log, Sequence slot, OrderGenesis order, ClusterLimits limits)
    {
        BodyFrame body = StoredFrames.Body(log, slot);
        using IDisposable? memory = body.BodyOwner;
        return [.. StoredMessages.Decode(log, body, limits).Select(one => OrderRecord.Parse(one.Message.Payload.Span, order)).OfType<OrderRecord>()];
    }
}
