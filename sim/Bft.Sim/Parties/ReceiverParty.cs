using System.Buffers;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A correct receiver's process: the client's own driver and cursor, and an application that takes and commits.</summary>
internal sealed class ReceiverParty(SimulatedCluster cluster, int id, string name, Topic topic) : Party(cluster, id, name), ICallOutputs, IDeliveryOutputs
{
    private const long HandOverNanoseconds = 5_000_000_000;
    private const long SilenceMs = 2_000; // R4
    private const int BatchOverheadBytes = 1_200;
    private const int NapEntity = 64; // and its own

    private readonly Dictionary<(int Witness, SubscriptionChannel Channel), Connection> _calls = [];
    private readonly Queue<(Connection Connection, byte[]? Bytes)> _unread = new(); // null: there it ends
    private readonly SortedDictionary<int, Connection> _handOvers = [];
    private readonly SortedSet<long> _untaken = []; // the deliveries, by the time at which each is taken
    private readonly Queue<(long After, Purge Purge)> _purges = new();
    private readonly HashSet<StreamId> _servedStreams = [];
    private readonly Dictionary<StreamId, Sequence> _acceptedFloors = []; // by its operator, in all its lives
    private ReceiverDriver _driver = null!;
    private Committee _known = cluster.Committee;
    private ReceiverValidator _validator = null!;
    private CursorStore _cursor = null!;
    private ReceiptTrials? _receipts;
    private long _takeAt;
    private long _fullSince;
    private bool _wasSlow;
    private bool _isStopping;
    private bool _hasTicked; // A driver dials at its first tick.

    public Topic Topic { get; } = topic;

    public ReceiverDriver Driver => _driver;

    public IEnumerable<StreamId> SavedStreams => _cursor?.Cursor.Positions.Keys ?? [];

    /// <summary>Tells whether answers to a witness's requests (R5) go out on this call.</summary>
    public bool HandsOverOn(Connection call) => call.IsOpen && _handOvers.ContainsValue(call);

    public override Committee Known => _known;

    public override void Adopt(Committee newest)
    {
        _known = newest;
        Cluster.OnAdopted(this, newest);
        _driver = _driver.MoveTo(newest, Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Bits());
        _hasTicked = false;
        _validator = _driver.NewValidator();
        _handOvers.Clear();
        Cluster.Network.CloseAllOf(this);
    }

    protected override void OnStart()
    {
        _cursor = CursorStore.Open(Disk, Cluster.JournalIdOf(this), Topic, Cluster.Plan.SegmentBytes);
        ulong chance = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Bits();
        _driver = new ReceiverDriver(new ReaderSetup(_known, Cluster.ClientScheme, Topic, Cluster.SubscriptionOptions, chance, this), _cursor, this);
        _validator = _driver.NewValidator();
        _receipts = Cluster.Plan.ForgeryPpm > 0 || Cluster.Plan.Changes > 0 ? new ReceiptTrials(Cluster, this) : null;
    }

    protected override void OnCrash()
    {
        _isStopping = false;
        _calls.Clear();
        _unread.Clear();
        _untaken.Clear();
        _purges.Clear();
        _handOvers.Clear();
    }

    protected override int TicksUntilDue => _driver.TicksUntilDue;

    protected override void TickDriver()
    {
        _hasTicked = true;
        _driver.OnTick(SteadyMs);
    }

    protected override void OnTick()
    {
        ForgetPurged();
        TickDriverIfDue();
        Read();
        (int watched, long silence) = (0, 0);
        foreach (Connection call in _calls.Values.Where(call => call.Kind == ChannelKind.Tips))
        {
            (watched, silence) = (watched + 1, Math.Max(silence, SteadyMs - (((Call)call.ClientState!).HeardAt ?? SteadyMs)));
        }

        foreach (Checker check in Cluster.ChecksOf(this))
        {
            // R3: the last frame that is read, and the body that each stream needs next, may exceed a limit.
            long batchBytes = ((long)Cluster.Plan.PayloadBytes * Cluster.Plan.MessagesPerBatch) + BatchOverheadBytes;
            check.OnAmount(Id, "bytes before the application", _driver.Credit.Bytes,
                (3L * Cluster.Plan.QueueBytes) + Cluster.Plan.BatchBytesMax + ((1 + Math.Max(1, _servedStreams.Count)) * batchBytes));
            if (_hasTicked)
            {
                check.OnWatching(Id, watched);
            }

            check.OnAmount(Id, "milliseconds of waiting for a silent witness", silence, SilenceMs);
            check.OnAmount(Id, "statements of a stream", _driver.Role?.BufferedSlotsMax ?? 0, (2 * Cluster.Plan.WindowSlots) - 1);
        }
    }

    public override void OnOpened(Connection connection)
    {
        if (connection.ClientState is IReadOnlyList<IPublishRequest> frames)
        {
            foreach (IPublishRequest frame in frames)
            {
                Cluster.Network.Send(connection, this, frame);
            }

            return;
        }

        Call call = (Call)connection.ClientState!;
        if (IsCurrent(connection, call))
        {
            Cluster.Network.Send(connection, this, call.Start);
            call.HeardAt = SteadyMs;
            _driver.OnOpened(call.Witness, call.Channel);
        }
        else
        {
            Cluster.Network.Close(connection);
        }
    }

    public override void OnClosed(Connection connection)
    {
        if (connection.ClientState is Call call)
        {
            // What came before the end is read before it.
            if (call.Channel == SubscriptionChannel.Bodies)
            {
                _unread.Enqueue((connection, null));
                Read();
            }
            else
            {
                End(connection, call);
            }
        }
        else if (_handOvers.GetValueOrDefault(SimulatedCluster.IndexOf(connection.Server)) == connection)
        {
            _handOvers.Remove(SimulatedCluster.IndexOf(connection.Server));
        }
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        if (connection.Kind == ChannelKind.Publish)
        {
            IPublishReply reply = FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes));
            ReportTaken(connection, reply);
            ReportInput(connection, reply);
            _driver.OnHandOverReply(new WitnessIndex(SimulatedCluster.IndexOf(connection.Server)), reply);
            ReportHandled();
            return;
        }

        if (connection.Kind == ChannelKind.Tips)
        {
            Take(connection, (Call)connection.ClientState!, bytes);
            return;
        }

        // R6: while the application's queue is full no body is read, and the witness runs into the window.
        connection.BytesToClient += bytes.Length;
        _unread.Enqueue((connection, bytes));
        Read();
    }

    void ICallOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel)
    {
        ChannelKind kind = channel == SubscriptionChannel.Bodies ? ChannelKind.Bodies : ChannelKind.Tips;
        _calls[(witness.Value, channel)] = Cluster.Network.Open(this, witness.Value, kind, new Call(witness, channel, start));
    }

    void ICallOutputs.Close(WitnessIndex witness, SubscriptionChannel channel)
    {
        if (_calls.Remove((witness.Value, channel), out Connection? connection))
        {
            Cluster.Network.Close(connection);
        }
    }

    void ICallOutputs.HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames)
    {
        if (_handOvers.TryGetValue(witness.Value, out Connection? open))
        {
            // Frames that come before it is open are the role's to send again.
            if (open.IsOpen)
            {
                foreach (IPublishRequest frame in frames)
                {
                    Cluster.Network.Send(open, this, frame);
                }
            }

            return;
        }

        Cluster.Simulation.Probe("receiver hands a certificate over (R5)", Id);
        Connection call = Cluster.Network.Open(this, witness.Value, ChannelKind.Publish, frames);
        _handOvers.Add(witness.Value, call);
        After(HandOverNanoseconds, () =>
        {
            if (_handOvers.GetValueOrDefault(witness.Value) == call)
            {
                _handOvers.Remove(witness.Value);
                Cluster.Network.Close(call);
            }
        });
    }

    void IDeliveryOutputs.Started(Protocol.Receiving.Cursor start)
    {
    }

    void IDeliveryOutputs.Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        if (_isStopping)
        {
            throw new InvalidOperationException("The receiver delivered a batch after it had stopped (R12).");
        }

        if (_wasSlow)
        {
            _wasSlow = false;
            Cluster.Simulation.Probe("slow consumer resumed", Id);
        }

        VerifiedBatch batch = covered.Batch;
        StreamId stream = batch.Reference.Stream;
        if (!_cursor.IsLeased(stream, batch.Sequence))
        {
            _cursor.Lease(stream, batch.Sequence);
        }

        Cluster.Simulation.Note(TraceKind.Delivered, Id, Cluster.Simulation.Trace is null ? "" : FrameText.Of(batch.Reference));
        Cluster.Checks.ForEach(check => check.OnDelivered(Id, covered, isPossibleRepeat));
        Decode(batch);
        _receipts?.OnDelivered(covered);
        long cost = ReceiverDriver.CostOf(batch);
        CursorPosition position = new(batch.Sequence.Following, batch.Digest, 0);
        batch.BodyOwner?.Dispose();

        // The application takes one after the other.
        Lot lot = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);
        _takeAt = Math.Max(_takeAt, Cluster.Simulation.Now) + lot.Between(1, Math.Max(1, Cluster.Plan.TakeMilliseconds) * 1_000_000L);
        if (!Cluster.IsHealed && Cluster.Simulation.Choices.Fault(ChoiceStream.Workload, NapEntity + Id, Cluster.Plan.NapPpm, out Lot nap))
        {
            Cluster.Simulation.Choices.Record(nap.Id, $"{Name}'s application naps");
            Cluster.Simulation.Note(TraceKind.Note, Id, "the application naps");
            _takeAt += nap.Between(500, 9_000) * 1_000_000L;
        }

        long takeAt = _takeAt;
        _untaken.Add(takeAt);
        After(_takeAt - Cluster.Simulation.Now, () =>
        {
            _untaken.Remove(takeAt);
            _cursor.Commit(stream, position);
            Cluster.Checks.ForEach(check => check.OnCommitted(Id, stream, position.Next));
            _driver.OnTaken(cost);
            Read();
        });
    }

    void IDeliveryOutputs.Purged(Purge purge)
    {
        Cluster.Simulation.Note(
            TraceKind.Note, Id, $"purged up to {purge.Counter}: {string.Join(' ', purge.Streams.Select(FrameText.Short))}");
        Cluster.ChecksOf(this).ForEach(check => check.OnPurgeLearned(Id, purge.Counter, purge.Streams));
        _purges.Enqueue((_takeAt, purge));

        // The next tip would release such a stream too, but a quiet topic brings none.
        Cluster.ChecksOf(this).ForEach(check => check.OnAmount(Id, "streams that wait for nothing", _driver.Role?.DeliverableStreams ?? 0, 0));
    }

    void ICallOutputs.Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence)
    {
        Cluster.Simulation.Note(TraceKind.Evidence, Id, "fork");
        foreach (Checker check in Cluster.Checks)
        {
            check.OnForked(Id, fork);
            foreach (VerifiedEvidence one in evidence)
            {
                check.OnEvidence(Id, one);
            }
        }
    }

    void ICallOutputs.Stopped(SubscriptionException reason)
    {
        if (_isStopping)
        {
            return;
        }

        _isStopping = true;
        if (reason is CursorGapException { Gap: var gap })
        {
            if (gap.Floor <= _acceptedFloors.GetValueOrDefault(gap.Stream) && _cursor.AcceptedFloorOf(gap.Stream) >= gap.Floor)
            {
                throw new InvalidOperationException($"The cursor stopped at {gap}, which was accepted (R12).");
            }

            _acceptedFloors[gap.Stream] = new Sequence(Math.Max(gap.Floor.Value, _acceptedFloors.GetValueOrDefault(gap.Stream).Value));
            _cursor.AcceptGap(gap.Stream, gap.Floor);
            _cursor.SaveGaps();
        }

        After(1, () => Cluster.Faults.OnStopped(this, reason.GetType().Name));
    }

    void ICallOutputs.Refused(string why, bool isOutOfCalls)
    {
        if (Cluster.Access.MayRead(Id, Topic))
        {
            throw new InvalidOperationException($"The witnesses refused a reader that they know: {why}");
        }

        Cluster.OnRefused(this);
        IsGone = true;
        After(1, () => Cluster.Faults.OnStopped(this, "refused"));
    }

    void ICallOutputs.Notify(ClientNotice notice)
    {
        if (notice is WitnessMisbehaved misbehaved)
        {
            Cluster.Checks.ForEach(check => check.OnMisbehaved(Id, misbehaved.Witness.Value, misbehaved.What));
        }

        Trace(notice);
    }

    void IDeliveryOutputs.Skipped(SlotsSkipped gap)
    {
        if (Cluster.Plan.StopsAtGaps && gap.Floor > _acceptedFloors.GetValueOrDefault(gap.Stream))
        {
            throw new InvalidOperationException($"The cursor passed {gap}, which nobody has accepted (R12).");
        }

        Cluster.Checks.ForEach(check => check.OnSkipped(Id, new Skipped(gap.Stream, gap.First, gap.Floor) { IsLost = gap.IsLost }));
        Trace(gap);
    }

    void IDeliveryOutputs.BeyondEnd(PositionBeyondEnd position)
    {
        Cluster.Checks.ForEach(check => check.OnBeyondEnd(Id, position.Batches));
        Trace(position);
    }

    private void Trace(ClientNotice notice) =>
        Cluster.Simulation.Trace?.Add(new TraceEvent(Cluster.Simulation.Trace.Count, Cluster.Simulation.Now, TraceKind.Note, Id, -1, 0, $"{notice}"));

    /// <summary>As in a subscription, the cursor learns of a purge after the batches that were delivered before it.</summary>
    private void ForgetPurged()
    {
        while (_purges.TryPeek(out (long After, Purge Purge) next) && (_untaken.Count == 0 || _untaken.Min > next.After))
        {
            _cursor.Forget(_purges.Dequeue().Purge);
            Cluster.ChecksOf(this).ForEach(check => check.OnPurgeSaved(Id, Topic, next.Purge.Counter));
        }
    }

    private void Decode(VerifiedBatch batch)
    {
        BodyDescription body = batch.Statement.Statement.Body;
        DecodedMessage[] messages = DecodedBody.Read(body, batch.Body, Cluster.Committee.Limits);
        Cluster.ChecksOf(this).ForEach(check => check.OnDecoded(Id, batch, messages));
        if (Array.Exists(messages, message => message.Error != DecodeError.None))
        {
            Cluster.Simulation.Probe("undecodable batch delivered (R1)", Id);
        }
        else if (body.Encoding == BodyEncoding.Lz4)
        {
            Cluster.Simulation.Probe("compressed batch delivered", Id);
        }
    }

    private bool IsCurrent(Connection connection, Call call) => _calls.GetValueOrDefault((call.Witness.Value, call.Channel)) == connection;

    private void Read()
    {
        while (_unread.TryPeek(out (Connection Connection, byte[]? Bytes) next))
        {
            Call call = (Call)next.Connection.ClientState!;
            if (_driver.Credit.HasRoom(heldForMs: 0))
            {
                _fullSince = SteadyMs;
            }

            if (IsCurrent(next.Connection, call) && !_driver.Credit.HasRoom(SteadyMs - _fullSince))
            {
                return;
            }

            _unread.Dequeue();
            if (next.Bytes is { } bytes)
            {
                next.Connection.BytesToClient -= bytes.Length;
                Take(next.Connection, call, bytes);
            }
            else
            {
                End(next.Connection, call);
            }
        }
    }

    private void End(Connection connection, Call call)
    {
        if (IsCurrent(connection, call))
        {
            _calls.Remove((call.Witness.Value, call.Channel));
            _driver.OnClosed(call.Witness, call.Channel, "The connection broke.");
        }
    }

    private void Take(Connection connection, Call call, byte[] bytes)
    {
        if (IsCurrent(connection, call))
        {
            ISubscribeReply frame = FrameCodec.Decode<ISubscribeReply>(new ReadOnlySequence<byte>(bytes));
            _wasSlow |= frame is EndFrame { Reason: EndReason.SlowConsumer };
            call.HeardAt = SteadyMs;
            if (frame is BodyFrame body)
            {
                _servedStreams.Add(body.Slot.Stream);
            }

            if (Cluster.Plan.HasRealTimeouts)
            {
                // Both calls to a witness share one connection, so bytes on either excuse silence on the other.
                _driver.OnBytes(call.Witness, bytes.Length);
                if (_calls.GetValueOrDefault((call.Witness.Value, SubscriptionChannel.Tips))?.ClientState
                    is Call { HeardAt: not null } tips)
                {
                    tips.HeardAt = SteadyMs;
                }
            }

            ReportTaken(connection, frame);
            ReportInput(connection, frame);
            ReceivedFrame received = _validator.Read(call.Witness, call.Channel, frame);
            ReportValidated(connection, (object?)received.Range ?? received.Proof, received.Fault);
            _driver.OnReceived(received);
            ReportHandled();
        }
    }

    private sealed record Call(WitnessIndex Witness, SubscriptionChannel Channel, StartFrame Start)
    {
        /// <summary>When it opened, or brought its last frame.</summary>
        public long? HeardAt { get; set; }
    }
}
