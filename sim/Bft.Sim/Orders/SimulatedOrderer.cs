using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim.Orders;

/// <summary>One process with the real <see cref="Orderer"/>, a disk, and a stream in the order's topic.</summary>
internal class SimulatedOrderer(OrdersRun run, NamedSignatures key)
{
    private readonly List<byte[]> _disk = [];
    private readonly List<byte[]> _outbox = [];
    private readonly bool _approvesAlone = run.Random.Next(2) == 0;
    private TopicFeed? _records;
    private TopicFeed? _batches;
    private long _wakeAtMs;
    private long _startAtMs;

    public NamedSignatures Key => key;

    public Line Line { get; } = new(run);

    public Orderer? Orderer { get; private set; }

    public long Written { get; private set; }

    protected OrdersRun Run => run;

    protected StoredStream? Stream { get; set; }

    public void Fail()
    {
        switch (run.Random.Next(8))
        {
            case 0 or 1:
                Crash();
                break;
            case 2 when Orderer is not null:
                Orderer.Resign();
                TakeStep();
                Flush();
                Crash();
                break;
            case 3 when run.Random.Next(4) == 0:
                Stream = run.Records.NewStream(key.PublicKey, Stream);
                break;
            default:
                Line.Fail();
                break;
        }
    }

    public void Crash()
    {
        run.Crashes += Orderer is null ? 0 : 1;
        Orderer = null;
        _outbox.Clear();
        _startAtMs = run.Random.Next(2) == 0 ? run.NowMs : run.FaultEnd();
        if (Stream is { Batches.Count: > 0 } && run.Random.Next(3) > 0)
        {
            Stream = run.Records.NewStream(key.PublicKey, run.Random.Next(2) == 0 ? Stream : null);
        }
    }

    public virtual void Step()
    {
        if (Orderer is null && (run.NowMs < _startAtMs || Line.IsCut))
        {
            return;
        }

        Orderer ??= Start();
        bool hasInput = Orderer.Wanted != run.Wanted;
        Orderer.Wanted = run.Wanted;
        while (_batches!.TryRead() is { } item)
        {
            hasInput = true;
            Take(item, _batches.Last!);
        }

        // A step may come after any number of records.
        while (_records!.TryRead() is { } item)
        {
            hasInput = true;
            if (item.Stream is { } stream && Orderer.OnRecords(stream.Publisher, item.Slot, item.Messages) > 0)
            {
                run.Ledger.OnIgnored(stream.Publisher);
            }

            if (run.Random.Next(3) == 0 && !TakeStep())
            {
                return;
            }
        }

        if (!(hasInput || run.NowMs >= _wakeAtMs) || TakeStep())
        {
            Flush();
        }
    }

    protected virtual void OnSlots(StoredStream stream, int end, Ancestor ancestor) =>
        Orderer!.OnSlots(stream.Header, new Sequence((ulong)end), ancestor, run.NowMs);

    protected virtual void Publish(OrderRecord record)
    {
        run.Ledger.OnSigned(key, record);
        Send(record.Encode());
    }

    protected void Send(byte[] message) => _outbox.Add(message);

    protected void Flush()
    {
        if (_outbox.Count == 0 || Line.IsMute)
        {
            return;
        }

        if (Stream is null || run.Records.IsPurged(Stream) || run.Records.IsClosed(Stream))
        {
            Stream = run.Records.NewStream(key.PublicKey, null);
        }

        foreach (byte[][] messages in _outbox.Chunk(run.Random.Next(1, 3)))
        {
            run.Records.Add(Stream, new StoredBatch(run.NowMs, [.. messages.Select(message => (ReadOnlyMemory<byte>)message)]));
        }

        Written += _outbox.Count;
        _outbox.Clear();
    }

    private Orderer Start()
    {
        IEnumerable<OrderRecord> saved = _disk.Select(bytes => OrderRecord.Parse(bytes, run.Chain.Genesis)!);
        Orderer orderer = new(run.Chain, key, saved, run.Topic.ClosedUpTo)
        {
            ApprovesWanted = _approvesAlone,
            PauseMs = run.PauseMs,
            RefreshMs = run.RefreshMs,
        };
        Cursor last = new(run.Records.Name);
        foreach ((StreamId stream, CursorPosition end) in run.Records.Head.Positions.Positions)
        {
            last.Set(stream, new CursorPosition(end.Next.Preceding));
        }

        _records = new TopicFeed(run, run.Records, Line, last);
        _wakeAtMs = 0;
        ReadFrom(orderer.Frontier);
        return orderer;
    }

    private void ReadFrom(Frontier frontier)
    {
        Cursor start = new(run.Topic.Name);
        foreach (SlotRun ordered in frontier.Streams)
        {
            start.Set(ordered.Stream.Id, new CursorPosition(ordered.End));
        }

        _batches = new TopicFeed(run, run.Topic, Line, start);
    }

    private void Take(FeedItem item, StoredStream stream)
    {
        if (item.Purge is { } purge)
        {
            Orderer!.OnPurged(purge.Counter);
        }
        else if (item.Gap is { } gap)
        {
            OnSlots(stream, (int)gap.Floor.Value, default);
        }
        else
        {
            OnSlots(stream, (int)item.Slot.Sequence.Value + 1, stream.AncestorOf((int)item.Slot.Sequence.Value));
        }
    }

    /// <summary>Returns false if the process crashes, which it prefers to do around a write.</summary>
    private bool TakeStep()
    {
        Orderer!.NeedsCheckpoint |= _disk.Count > run.CheckpointRecords;
        OrdererEffects effects = Orderer.Step(run.NowMs);
        run.Ledger.OnStep(this);
        _wakeAtMs = effects.WakeAtMs;
        if (effects.ReadsAgain)
        {
            ReadFrom(Orderer.Frontier);
        }

        bool crashes = effects.Save.Count > 0 && run.IsCrashDue();
        if (!crashes || run.Random.Next(3) > 0)
        {
            if (effects.IsCheckpoint)
            {
                _disk.Clear();
            }

            _disk.AddRange(effects.Save.Select(record => record.Encode()));
            effects.Publish.ForEach(Publish);
        }

        if (crashes)
        {
            if (run.Random.Next(2) == 0)
            {
                Flush();
            }

            Crash();
        }

        return !crashes;
    }
}
