using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>The driver for which a <see cref="Receiver"/> reads.</summary>
internal interface IReceiverOwner
{
    /// <summary>Returns false for a stream whose tips are no reason to read.</summary>
    bool Wants(StreamId stream);

    /// <summary>A watched witness lists a tip.</summary>
    void OnListed(WitnessIndex from, QuorumCertificate tip);

    /// <summary>A watched witness has listed all its tips.</summary>
    void OnListEnd(WitnessIndex from);

    void OnGap(SlotsSkipped gap);

    /// <summary>Takes the next batch of its stream, with its body.</summary>
    void OnBatch(ReceivedBatch delivery);
}

/// <summary>Reads from a known start: gives the role what the calls bring, and carries out its effects.</summary>
internal sealed class Receiver
{
    /// <summary>What a waiting batch takes beside its body: its statement, its certificate, and its places in queues.</summary>
    public const int BatchOverheadBytes = 1024;

    private readonly ReaderSetup _setup;
    private readonly ReaderCalls _calls;
    private readonly ByteCredit _credit;
    private readonly PurgeWatch _purges;
    private readonly IReceiverOwner _owner;
    private readonly UnconfirmedRanges _unconfirmed;
    private readonly ReceiverEffects _effects = new();

    public Receiver(
        ReaderSetup setup, ReaderCalls calls, AckVerifier verifier, ByteCredit credit, PurgeWatch purges, Cursor start, IReceiverOwner owner)
    {
        Committee committee = setup.Committee;
        _setup = setup;
        _calls = calls;
        _credit = credit;
        _purges = purges;
        _owner = owner;
        _unconfirmed = new UnconfirmedRanges(committee, credit, setup.Outputs);
        Tips = new TipBoard(committee, verifier);
        Role = new ReceiverRole(committee, new BatchVerifier(committee.Cluster, committee.Limits, setup.Scheme), start, ReceiverOptions.Default with
        {
            BufferedBytesMax = (2 * setup.Options.QueueBytesMax) + committee.Limits.BatchBytesMax,
            BatchOverheadBytes = BatchOverheadBytes,
            RequireQuorum = setup.Options.RequireQuorum,
        });
        Serving = new ServingChoice(setup, calls, Role, credit, _unconfirmed);
        foreach ((StreamId stream, CursorPosition end) in (setup.Options.KnownEnd ?? new Cursor(setup.Topic)).Positions)
        {
            if (end.Next > start.PositionOf(stream).Next)
            {
                Role.OnKnownStored(new Slot(stream, end.Next.Preceding));
            }
        }
    }

    public ReceiverRole Role { get; }

    public TipBoard Tips { get; }

    public ServingChoice Serving { get; }

    public bool IsIdle => Role.IsIdle && Tips.IsEmpty && Serving.IsIdle && _unconfirmed.WaitingSinceMs is null && _purges.IsIdle
        && _credit.HasRoom(heldForMs: 0) && _calls.IsIdle;

    /// <summary>Continues the calls on which the witnesses have listed their tips before the start was known.</summary>
    public void Continue(LatestTips listed)
    {
        foreach ((WitnessIndex from, QuorumCertificate tip) in listed.Shown)
        {
            OnTip(from, tip, isListed: listed.IsOfPresentCall(from, tip.Batch.Stream));
        }

        foreach (WitnessIndex witness in _setup.Committee.Members)
        {
            if (_calls.LinkOf(witness, SubscriptionChannel.Tips) is null)
            {
                Role.OnUnwatched(witness);
            }
        }
    }

    public void OnReceived(in ReceivedFrame received)
    {
        if (_calls.LinkOf(received.From, received.Channel) is { } link && _unconfirmed.TryKeep(received, _calls.NowMs))
        {
            link.OnHeard(_calls.NowMs, isLate: true);
        }
        else
        {
            Handle(received);
        }
    }

    public void OnHandOverReply(WitnessIndex from, IPublishReply reply)
    {
        switch (reply)
        {
            case CommitteeFrame answer:
                OnAnswer(from, answer);
                break;
            case TipFrame tip when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? shown) && Role.Follows(shown.Batch.Stream):
                Tips.OnTip(from, shown, Role, _effects);
                break;
            case PurgeFrame answer when answer.Topic == _setup.Topic:
                _purges.OnCounter(from, answer.Counter, beginsList: false);
                _purges.Apply(Role, _calls.NowMs, _effects);
                _purges.OnAnswer(from, answer, Role, _effects);
                break;
            case FetchFrame fetch:
                Role.OnHandOverFetch(from, fetch.Stream, fetch.From, fetch.To, _effects);
                break;
            default:
                break;
        }

        Perform();
    }

    public void OnEnded(WitnessIndex witness, SubscriptionChannel channel)
    {
        if (channel == SubscriptionChannel.Tips)
        {
            Role.OnUnwatched(witness);
            return;
        }

        Serving.Turn.Clear();
        _unconfirmed.Clear();
        Role.OnDisconnected(witness, _effects);
        Perform();
    }

    public void OnTick()
    {
        _purges.Apply(Role, _calls.NowMs, _effects);
        _purges.OnTick(Role, _calls.NowMs);
        _unconfirmed.OnTick();
        HandleConfirmed();
        if (_calls.NowMs - _unconfirmed.WaitingSinceMs > _setup.Options.SilenceMax.TotalMilliseconds)
        {
            _calls.Close(_calls.Serving, "Too few witnesses confirm the batches of an earlier epoch that this witness sends.");
        }

        Tips.OnTick(Role, _effects);
        bool hasRoom = Serving.OnTick();
        Role.OnTick(_effects);
        Perform();

        // R6: what nobody reads would wait at the witness, which ends such calls.
        if (hasRoom)
        {
            Serving.DialIfDue();
        }
    }

    /// <summary>Gives back the credit of all that has not been delivered.</summary>
    public void Abandon()
    {
        _unconfirmed.Clear();
        _credit.SetHeld(0);
    }

    /// <summary>Carries out what the role has decided.</summary>
    public void Perform()
    {
        // A gap comes before what follows it.
        foreach (Skipped skipped in _effects.Skipped)
        {
            _owner.OnGap(new SlotsSkipped(skipped.Stream, skipped.First, skipped.Floor) { IsLost = skipped.IsLost });
        }

        // These come before the deliveries, because the application gives the bodies' memory back as soon as it has read them.
        foreach (HandOverAnswer answer in _effects.Answers)
        {
            _setup.Outputs.HandOver(answer.To, CopyFrames(answer));
        }

        foreach (ReceivedBatch delivery in _effects.Deliveries)
        {
            Serving.Turn.OnDelivered();
            _owner.OnBatch(delivery);
        }

        _credit.SetHeld(Role.BufferedBytes);
        foreach (HandOver handOver in _effects.HandOvers)
        {
            _setup.Outputs.HandOver(handOver.To, [new CertifiedFrame(handOver.Certificate.Certificate.Bytes, [])]);
        }

        if (_effects.Fork is { } fork)
        {
            OnFork(fork);
        }

        if (_effects.Ignored.Contains(ReceiverIgnored.TooManyStreams))
        {
            _setup.Outputs.Refused($"the topic has more than {ReceiverOptions.Default.StreamsMax} streams, which is the limit "
                + "for a subscription. The usual cause is publishers that restart without a journal, or a faulty "
                + "publisher. Use another topic.");
        }

        ReplaceWitnesses();
    }

    private static IPublishRequest[] CopyFrames(HandOverAnswer answer) =>
    [
        new CertifiedFrame(answer.Range.Certificate.Certificate.Bytes, [.. answer.Range.Statements.Select(SignedStatement.From)]),
        .. answer.Batches.Select(batch =>
            new BatchFrame(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body.ToArray(), null))),
    ];

    /// <summary>Ending a call leads back to <see cref="Perform"/>, so the effects are cleared first.</summary>
    private void ReplaceWitnesses()
    {
        Misbehaved[] misbehaved = [.. _effects.Misbehaved];
        WitnessIndex[] behind = [.. _effects.Behind];
        Wanted[] wanted = [.. _effects.Wanted];
        _effects.Clear();
        foreach (Misbehaved one in misbehaved)
        {
            string what = $"The witness's reply fails verification ({one.Reason}).";
            _setup.Outputs.Notify(new WitnessMisbehaved(one.Witness, what));
            _calls.Close(one.Witness, SubscriptionChannel.Bodies, what);
            _calls.Close(one.Witness, SubscriptionChannel.Tips, what);
        }

        foreach (WitnessIndex one in behind)
        {
            _calls.Close(one, SubscriptionChannel.Tips, "The witness is behind: other witnesses have certified batches that it does not list.");
        }

        foreach (Wanted one in wanted)
        {
            Serving.OnWanted(one);
        }
    }

    private void OnFork(Fork fork)
    {
        List<VerifiedEvidence> evidence = ForkEvidence.Of(fork, _setup.Committee, _setup.Scheme);
        foreach (VerifiedEvidence one in evidence)
        {
            _setup.Outputs.Notify(new EvidenceSeen(one));
        }

        _setup.Outputs.Forked(fork, evidence);
    }

    private void Handle(in ReceivedFrame received)
    {
        if (received.Frame is BodyFrame body)
        {
            OnBody(received.From, received.Channel, body);
        }

        _purges.OnFrame(_calls, received);
        if (_calls.OnFrame(received, isLate: received.Channel == SubscriptionChannel.Bodies && Serving.Turn.IsLagging))
        {
            OnFrame(received);
        }

        Perform();
    }

    private void OnFrame(in ReceivedFrame received)
    {
        switch (received)
        {
            case { Range: { } range }:
                Role.OnRange(received.From, range, _effects);
                Tips.OnCovered(range.Header.Id, Role, _effects);
                break;
            case { Tip: { } tip }:
                OnTip(received.From, tip, isListed: received.Channel == SubscriptionChannel.Tips);
                break;
            case { Frame: FloorFrame floor, Proof: { } proof }:
                // The proof counts as a tip (R5), and what it lets through comes before what the floor skips.
                Role.OnTip(received.From, proof, _effects);
                Perform();
                Role.OnFloor(received.From, floor.Slot, proof, _effects);
                break;
            case { Frame: HeartbeatFrame { TipsDigest: Digest digest }, Channel: SubscriptionChannel.Tips }:
                Role.OnListEnd(received.From, digest, _effects);
                _owner.OnListEnd(received.From);
                break;
            case { Frame: HeartbeatFrame { CountedStoreBytes: { } storeBytes }, Channel: SubscriptionChannel.Bodies }:
                Serving.Turn.OnStoreWait(storeBytes, _calls.NowMs);
                break;
            case { Frame: PurgeFrame purge } when purge.Topic == _setup.Topic:
                _purges.Apply(Role, _calls.NowMs, _effects);
                break;
            default:
                break;
        }
    }

    private void OnBody(WitnessIndex from, SubscriptionChannel channel, BodyFrame body)
    {
        _credit.Remove(body.Body.Length);

        // A selection that nobody asked for is verified as a whole body, and fails.
        if (channel != SubscriptionChannel.Bodies
            || !Role.OnBody(from, body.Slot, body.Body, body.BodyOwner, body.IsSelection ? Serving.Filter : null, _effects))
        {
            body.BodyOwner?.Dispose();
        }
    }

    private void OnTip(WitnessIndex from, QuorumCertificate tip, bool isListed)
    {
        if (isListed)
        {
            Role.OnTold(from, tip.Batch);
            Role.OnToldEpoch(from, tip);
            _owner.OnListed(from, tip);
        }

        if (_owner.Wants(tip.Batch.Stream))
        {
            Tips.OnTip(from, tip, Role, _effects);
        }
    }

    /// <summary>E9: a member answers a question about a batch of an earlier epoch.</summary>
    private void OnAnswer(WitnessIndex from, CommitteeFrame frame)
    {
        switch (CommitteeMessage.TryParse(_setup.Committee.Cluster, frame.Message.Span, out CommitteeMessage? message) ? message : null)
        {
            case BatchAnswer answer:
                _unconfirmed.OnAnswer(from, answer);
                HandleConfirmed();
                break;
            case StatementsAnswer statements:
                _unconfirmed.OnStatements(from, statements);
                break;
            default:
                break;
        }
    }

    private void HandleConfirmed()
    {
        while (_unconfirmed.TryTake(_calls.NowMs, out ReceivedFrame received))
        {
            Handle(received);
        }
    }
}
