using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Receiving;

/// <summary>Counts a receiver's verified batches, delivers them in order (R1, R2), and watches the streams that wait.</summary>
internal sealed class DeliveryBuffer(ReceivedStreams streams, ReceiverOptions options)
{
    private readonly List<ReceivedStream> _watched = [];
    private long _batches;

    /// <summary>The size of the bodies that wait for delivery.</summary>
    public long Bytes { get; private set; }

    /// <summary>The receiver's time, in ticks.</summary>
    public long Now { get; private set; }

    /// <summary>The streams that wait for a witness.</summary>
    public IReadOnlyList<ReceivedStream> Watched => _watched;

    public void Tick() => Now++;

    public bool HasRoomFor(int length) => Bytes + length + ((_batches + 1) * options.BatchOverheadBytes) <= options.BufferedBytesMax;

    /// <summary>Gives a slot its batch, and delivers what has waited for that.</summary>
    public void Add(ReceivedStream stream, BufferedBatch slot, VerifiedBatch batch, int length, ReceiverEffects effects)
    {
        slot.Batch = batch;
        stream.OnServed(Now);
        Bytes += length;
        _batches++;
        Deliver(stream, effects);
    }

    /// <summary>Frees what is buffered of streams that the receiver has forgotten.</summary>
    public void Drop(List<ReceivedStream> gone)
    {
        _watched.RemoveAll(stream => streams.Find(stream.Id) is null);
        foreach (ReceivedStream stream in gone)
        {
            (long bytes, int batches) = stream.SkipTo(new Sequence(Sequence.MaxValue));
            Bytes -= bytes;
            _batches -= batches;
        }
    }

    /// <summary>Lets the waits of all streams begin now.</summary>
    public void RestartWaits()
    {
        foreach (ReceivedStream stream in _watched)
        {
            stream.OnServing(Now);
        }
    }

    /// <summary>R2: notes what the first batch of a linked incarnation has to wait for.</summary>
    public void Link(ReceivedStream stream, CertifiedRange range)
    {
        if (stream.LinkTarget is null && streams.LinkTargetOf(range) is { } target)
        {
            ReceivedStream before = streams.For(target.Stream);
            before.Counter = range.Statements[0].Statement.Ancestor.Incarnation.Counter;
            before.AddFollower(stream, target.Sequence);
            Watch(before);
        }
    }

    /// <summary>Delivers what became deliverable in a stream, and in those that waited for it (R2).</summary>
    public void Deliver(ReceivedStream first, ReceiverEffects effects)
    {
        // No recursion: incarnations may be linked in a chain of any length.
        Queue<ReceivedStream> ready = new([first]);
        while (ready.TryDequeue(out ReceivedStream? stream))
        {
            while (stream.Head is { Batch: { } batch } head && stream.IsLinkDelivered && stream.IsHeldByEnough(head))
            {
                stream.Take();
                stream.OnProgress(Now);
                Bytes -= batch.Body.Length;
                _batches--;
                effects.Deliveries.Add(new ReceivedBatch(batch, head.Range));
            }

            foreach (ReceivedStream follower in stream.TakeReleasedFollowers())
            {
                ready.Enqueue(follower);
            }

            if (stream.Starved is { } reason && stream.Head is not { Batch: not null })
            {
                stream.Want(reason, effects);
            }

            if (stream.IsGated || stream.IsBehind)
            {
                Watch(stream);
            }
        }
    }

    public void Skip(ReceivedStream stream, Sequence floor, bool isLost, ReceiverEffects effects)
    {
        effects.Skipped.Add(new Skipped(stream.Id, stream.Next, floor) { IsLost = isLost });
        (long bytes, int batches) = stream.SkipTo(floor);
        Bytes -= bytes;
        _batches -= batches;
        Deliver(stream, effects);
    }

    public void Watch(ReceivedStream stream)
    {
        if (!stream.IsWatched)
        {
            stream.IsWatched = true;
            stream.OnWatched(Now);
            _watched.Add(stream);
        }
    }

    /// <summary>Hands over what too few witnesses store (R5), and asks others for what the tips show and nobody sent (R4).</summary>
    public void AskForMissing(HandOverDesk handOvers, ReceiverEffects effects)
    {
        foreach (ReceivedStream stream in _watched)
        {
            stream.IsWatched = stream.IsGated || stream.IsBehind;
            if (stream.IsHandOverDue(Now))
            {
                stream.OnHandedOver(Now);
                handOvers.Begin(stream, stream.Head!.Range.Certificate, effects);
            }

            if (stream.IsLagDue(Now))
            {
                stream.OnAskedFor(Now);
                if (stream.IsWithheld)
                {
                    stream.WantAgain(WantedReason.Withheld, effects);
                }

                if (stream.HighestTip is { } tip && tip.Batch.Sequence >= stream.Missing)
                {
                    // R5: perhaps it was shown to nobody else, and then nobody else can serve it.
                    handOvers.Begin(stream, tip, effects);
                }
            }
        }

        _watched.RemoveAll(stream => !stream.IsWatched);
    }
}
