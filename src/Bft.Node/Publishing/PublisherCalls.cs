using System.Collections.Concurrent;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>The open publish calls, by the publisher's key. Bound: the cluster's clients, each with its most sessions.</summary>
internal sealed class PublisherCalls(EdgeLimits limits, TimeProvider time)
{
    private readonly ConcurrentDictionary<PublicKey, Call[]> _calls = new();
    private readonly ConcurrentDictionary<PublicKey, OutboxTotal> _totals = new();

    /// <inheritdoc cref="SlowReaders.Replies"/>
    public SharedLimit? Replies { get; init; }

    public IReadOnlyList<Call> Of(PublicKey publisher) => _calls.GetValueOrDefault(publisher, []);

    /// <summary>To those that hear of the slot.</summary>
    public void Post(PublicKey publisher, Slot slot, IPublishReply frame, int bytes)
    {
        foreach (Call call in Of(publisher).Where(call => call.AckFilter.Hears(slot)))
        {
            call.Outbox.Post(frame, bytes);
        }
    }

    /// <inheritdoc cref="Post"/>
    public void PostTip(PublicKey publisher, Slot slot, TipFrame tip)
    {
        foreach (Call call in Of(publisher).Where(call => call.AckFilter.HearsTip(slot)))
        {
            call.Outbox.PostTip(slot.Stream, tip, tip.Certificate.Length);
        }
    }

    /// <summary>For a call that begins.</summary>
    public Outbox<T> NewOutbox<T>(PublicKey publisher)
        where T : class, IFrame =>
        new(limits.OutboxBytesMax, time, _totals.GetOrAdd(publisher, static (_, bytesMax) => new OutboxTotal(bytesMax), limits.OutboxBytesPerIdentityMax))
        {
            TipInterval = TimeSpan.FromMilliseconds(50),
            Share = Replies?.ShareOf(publisher),
        };

    public void Add(PublicKey publisher, Outbox<IPublishReply> outbox, AckFilter ackFilter) =>
        _calls.AddOrUpdate(publisher, static (_, added) => [added], static (_, calls, added) => [.. calls, added], new Call(outbox, ackFilter));

    public void Remove(PublicKey publisher, Outbox<IPublishReply> outbox) =>
        _calls.AddOrUpdate(publisher, static (_, _) => [], static (_, calls, removed) => [.. calls.Where(open => open.Outbox != removed)], outbox);

    internal readonly record struct Call(Outbox<IPublishReply> Outbox, AckFilter AckFilter);
}
