using System.Buffers;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>A correct publisher's process: the client's own driver and journal, and an application that broadcasts.</summary>
internal class PublisherParty(SimulatedCluster cluster, int id, string name, Topic topic, int share) : Party(cluster, id, name), IPublisherOutputs
{
    /// <summary>An application that awaits each certificate sends this many batches in a row.</summary>
    private const int LoopBatches = 12;

    private const long LoopGapNanoseconds = 20_000;

    private readonly Connection?[] _calls = new Connection?[cluster.Plan.AllWitnesses];
    private readonly long[] _redialAt = new long[cluster.Plan.AllWitnesses];
    private readonly List<BatchRef> _appended = [];
    private readonly BodyBuilder _body =
        new(cluster.Committee.Limits, cluster.Plan.IsCompressed ? BodyEncoding.Lz4 : BodyEncoding.Identity);
    private PublisherDriver _driver = null!;
    private DelayedHandOvers? _handOvers; // null unless certificates travel with batches
    private Committee _known = cluster.Committee;
    private bool _isFlushing;
    private bool _hasOldJournal;
    private bool _wasRefused;
    private int _runsAfterRefusal;
    private long _nextAt;
    private int _made;

    public Topic Topic { get; } = topic;

    /// <summary>Batches that the application still wants to send.</summary>
    public int Left { get; set; } = share;

    /// <summary>Submitted, and not complete.</summary>
    public int InFlight => IsUp ? _driver.InFlight : 0;

    public bool IsEnded { get; private set; }

    public PublisherDriver Driver => _driver;

    /// <summary>P6: after one "retired" or "full" it waits so long for something to be covered, at least. Unit: nanoseconds.</summary>
    public static long PatienceNanoseconds(RunPlan plan) => (plan.RetiredTicks - 1L) * plan.TickMilliseconds * 1_000_000;

    public override Committee Known => _known;

    public override void Adopt(Committee newest)
    {
        _known = newest;
        Array.Clear(_calls);
        Array.Clear(_redialAt);
        Cluster.Network.CloseAllOf(this);
        Cluster.OnAdopted(this, newest);
        _driver.OnCommittee(newest);
    }

    protected virtual bool MayBroadcast => true;

    protected virtual PublisherJournal? OpenJournal()
    {
        try
        {
            return PublisherJournal.Open(Disk, Cluster.JournalIdOf(this), Cluster.Plan.SegmentBytes);
        }
        catch (Exception damage) when (damage is JournalDamageException or JournalMismatchException)
        {
            // As the client does: the damaged journal is put aside, and never continued (P7).
            Disk = new SimulatedDisk();
            return PublisherJournal.Open(Disk, Cluster.JournalIdOf(this), Cluster.Plan.SegmentBytes);
        }
    }

    protected override void OnStart()
    {
        PublisherJournal? journal = OpenJournal();
        IsEnded = false;
        _wasRefused = false;
        _handOvers = Cluster.Plan.CarriesCertificates ? new DelayedHandOvers(Cluster, this) : null;
        _driver = new PublisherDriver(
            _known, Topic, Cluster.SignerOf(this), Cluster.ClientScheme, ClusterSetup.TimeoutsOf(Cluster.Plan), journal,
            () => Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id).Bits(), ClockMs, this)
        {
            MayBePurged = () => Cluster.Directory is not null,
            Decided = OnDecided,
            Reuse = StreamReuse.Allowed,
        };
        foreach (VerifiedBatch batch in _driver.Uncovered)
        {
            Cluster.Checks.ForEach(check => check.OnJournaled(Id, batch.Reference));
        }

        SealSoon();
    }

    protected override void OnCrash()
    {
        Array.Clear(_calls);
        Array.Clear(_redialAt);
        _appended.Clear();
        _isFlushing = false;
    }

    protected override int TicksUntilDue => _driver.TicksUntilDue;

    protected override void TickDriver() => _driver.OnTick(ClockMs);

    protected override void OnTick()
    {
        if (_wasRefused && !_isFlushing && _runsAfterRefusal < 2)
        {
            // The application ends cleanly, and somebody starts it again.
            _runsAfterRefusal++;
            _driver.CloseJournal();
            Cluster.Checks.ForEach(check => check.OnRefusalSaved(Id));
            Cluster.Faults.OnStopped(this, "refused");
            return;
        }

        TickDriverIfDue();
        for (int witness = 0; witness < _calls.Length; witness++)
        {
            if (_known.TryMember(witness, out _) && _calls[witness] is null && Cluster.Simulation.Now >= _redialAt[witness])
            {
                _calls[witness] = Cluster.Network.Open(this, witness, ChannelKind.Publish, new WitnessIndex(witness));
                _handOvers?.OnCall(witness, _calls[witness]!);
            }
        }

        if (Cluster.Simulation.Now >= _nextAt)
        {
            Broadcast();
        }

        foreach (Checker check in Cluster.ChecksOf(this))
        {
            check.OnAmount(Id, "batches that are not covered", _driver.InFlight, Cluster.Plan.WindowSlots);
        }

        SealSoon();
    }

    public override void OnOpened(Connection connection)
    {
        if (Array.IndexOf(_calls, connection) < 0)
        {
            // It was dialled before a change of committee.
            Cluster.Network.Close(connection);
            return;
        }

        _driver.OnConnected((WitnessIndex)connection.ClientState!);
        SealSoon();
    }

    public override void OnClosed(Connection connection)
    {
        WitnessIndex witness = (WitnessIndex)connection.ClientState!;
        if (_calls[witness.Value] == connection)
        {
            _calls[witness.Value] = null;
            _redialAt[witness.Value] = Cluster.Simulation.Now + (200L * 1_000_000);
            _driver.OnDisconnected(witness);
        }
    }

    /// <summary>A call to this witness is open.</summary>
    public bool HasCallTo(int witness) => IsUp && _calls[witness] is { IsOpen: true };

    /// <summary>While it is down: its journal is gone, or an old one (P7).</summary>
    public void LoseJournal(SimulatedDisk? old)
    {
        Disk = old?.Clone() ?? new SimulatedDisk();
        _hasOldJournal = true;
        if (old is not null)
        {
            Cluster.MarkFaulty(this);
        }

        string what = old is null ? "publisher's journal lost" : "publisher's journal rolled back";
        Cluster.Excuse(what);
        Cluster.Simulation.Note(TraceKind.DiskFault, Id, what);
        Cluster.Checks.ForEach(check => check.OnJournalLost(Id, isOld: old is not null));
    }

    public override void OnMessage(Connection connection, byte[] bytes)
    {
        WitnessIndex witness = (WitnessIndex)connection.ClientState!;
        IPublishReply reply = FrameCodec.Decode<IPublishReply>(new ReadOnlySequence<byte>(bytes));
        if (reply is RefusalFrame { Reason: RefusalReason.Full } && Cluster.IsCorrect(witness.Value))
        {
            Cluster.Simulation.Probe("refused for want of room (W11)", Id);
        }

        ReportTaken(connection, reply);
        VerifiedReply? verified = _driver.RepliesOf(witness).Verify(reply);
        ReportInput(connection, reply, verified);
        if (verified is not null)
        {
            ReportValidated(connection, verified);
            _driver.OnReply(witness, verified);
        }

        ReportHandled();
        SealSoon();
    }

    void IPublisherOutputs.Send(WitnessIndex to, IPublishRequest frame) => Send(to, frame, slot: default);

    void IPublisherOutputs.Send(WitnessIndex to, BatchFrame batch, Slot slot) => Send(to, batch, slot);

    void IPublisherOutputs.Covered(CoveredBatch covered, ArraySegment<VerifiedStatement> upToCertificate, object? ticket)
    {
        if (Cluster.Network.HasCuts)
        {
            Cluster.Simulation.Probe("certified under partition", Id);
        }

        Cluster.Simulation.Note(TraceKind.Certified, Id, Cluster.Simulation.Trace is null ? "" : FrameText.Of(covered.Batch.Reference));
        foreach (Checker check in Cluster.ChecksOf(this))
        {
            check.OnCovered(Id, covered.Batch.Reference, covered.Certificate);
        }

        covered.Batch.BodyOwner?.Dispose();
        _handOvers?.OnCertificate(hasMessages: _driver.InFlight > 0);
        if (_handOvers is not null && _driver.InFlight == 0 && _made % LoopBatches != 0)
        {
            After(LoopGapNanoseconds, Broadcast);
        }
    }

    void IPublisherOutputs.Asking(int answers, int needed) =>
        Cluster.Simulation.Note(TraceKind.Note, Id, Cluster.Simulation.Trace is null ? "" : $"asked: {answers} of {needed} answered");

    void IPublisherOutputs.Opened(StreamHeader stream, StartReason reason, string why)
    {
        if (_hasOldJournal)
        {
            _hasOldJournal = false;
            Cluster.Simulation.Probe("publisher goes on without its journal (P7)", Id);
        }

        Cluster.Simulation.Note(TraceKind.Note, Id, Cluster.Simulation.Trace is null ? "" : $"stream {FrameText.Short(stream.Id)}: {why}");
    }

    void IPublisherOutputs.Misbehaved(WitnessIndex witness, string what)
    {
        foreach (Checker check in Cluster.ChecksOf(this))
        {
            check.OnMisbehaved(Id, witness.Value, what);
        }

        if (_calls[witness.Value] is { } call)
        {
            Cluster.Network.Close(call);
        }
    }

    void IPublisherOutputs.Ended(PublishException reason)
    {
        IsEnded = true;
        _wasRefused = reason is PublishRefusedException && Id == Cluster.Access.ReadOnly;
        if (reason is JournalLostException)
        {
            Cluster.Simulation.Probe("lost journal or copied key shown (P6)", Id);
        }

        Cluster.Simulation.Note(TraceKind.Note, Id, Cluster.Simulation.Trace is null ? "" : $"ended: {reason.Message}");
        Cluster.OnPublisherEnded(this, reason);
    }

    private void Send(WitnessIndex to, IPublishRequest frame, Slot slot)
    {
        if (_calls[to.Value] is not { IsOpen: true } call)
        {
            return;
        }

        if (_handOvers is not null)
        {
            _handOvers.Send(to.Value, frame, slot);
        }
        else
        {
            Cluster.Network.Send(call, this, frame);
        }
    }

    private void Broadcast()
    {
        if (Left == 0 || IsEnded || !MayBroadcast)
        {
            return;
        }

        Lot lot = Cluster.Simulation.Choices.Next(ChoiceStream.Workload, Id);

        // Each restore adds batches, which must not use up the time in which the run has to settle.
        long pauseMax = Cluster.Plan.HasRestores && Cluster.IsHealed ? 200_000 : long.MaxValue;
        long pause = lot.Between(0, 2 * Math.Min(pauseMax, Cluster.Plan.BroadcastEveryMicroseconds) * 1_000);
        _nextAt = Math.Max(_nextAt, Cluster.Simulation.Now) + pause;
        if (Cluster.Simulation.Choices.IsRemoved(lot.Id))
        {
            Left--;
            return;
        }

        if (_body.IsEmpty)
        {
            Message[] messages = [.. Enumerable.Range(0, Cluster.Plan.MessagesPerBatch)
                .Select(i => Workload.MessageOf(Cluster.Plan, Name, _made, i))];
            Message[] added = [.. messages.TakeWhile(message => _body.TryAdd(message))];
            Cluster.Checks.ForEach(check => check.OnSubmitted(Identity, added));
        }

        WakeDriver();
        if (_driver.WhyMustWait(_body.BodyLength) is null)
        {
            Left--;
            _made++;
            Cluster.Simulation.Choices.Record(lot.Id, $"broadcast {Name}");
            Cluster.Simulation.Note(TraceKind.Broadcast, Id, $"{Name} #{_made}");
            _handOvers?.OnBatch();
            _driver.Submit(_body, ticket: this);
            SealSoon();
        }
    }

    private void OnDecided(PublisherEffects effects)
    {
        foreach (VerifiedBatch batch in effects.Batches)
        {
            _appended.Add(batch.Reference);
            if (batch.Statement.Statement.Ancestor.Kind == AncestorKind.Link)
            {
                Cluster.Simulation.Probe("incarnation linked", Id);
            }

            Cluster.Checks.ForEach(check => check.OnBroadcast(Id, batch));
        }
    }

    private void SealSoon()
    {
        if (_isFlushing || _driver.IsEnded || _driver.Seal() is not { } commit)
        {
            return;
        }

        Flush(commit);
    }

    private void Flush(JournalCommit commit)
    {
        _isFlushing = true;
        BatchRef[] sealedBatches = [.. _appended];
        _appended.Clear();
        After(Cluster.Faults.OnCommit(this, out _), () =>
        {
            commit.Perform();
            _isFlushing = false;
            if (Disk.IsDurable)
            {
                foreach (BatchRef batch in sealedBatches)
                {
                    Cluster.Checks.ForEach(check => check.OnJournaled(Id, batch));
                }
            }

            _driver.OnCommitted(commit);
            SealSoon();
        });
    }
}
