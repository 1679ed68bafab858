using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Transfers;
using Bft.Protocol.Verification;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>
/// A subscription without its tasks, sockets and clock: which witness serves and when another takes over (R4), whose tips are followed, and what the role makes of what they send.
/// </summary>
/// <remarks>Not thread-safe. Between two ticks the time stands still. Inputs about a subscription that the driver closed are the host's to drop.</remarks>
internal sealed partial class ReceiverDriver
{
    /// <summary>R4: a witness that named a floor is left after so long. Unit: milliseconds.</summary>
    private const long CutPatienceMs = 200;

    /// <summary>What was dropped for want of room is asked for again at once only so long after the last time. Unit: milliseconds.</summary>
    private const int DroppedAgainMs = 1000;

    /// <summary>How long witnesses may have no place for another call of this key. Unit: milliseconds.</summary>
    private const long FullPatienceMs = 30_000;

    /// <summary>What each tip may take that a witness shows before "from now on" is known. Unit: milliseconds.</summary>
    private const long TipMs = 10;

    /// <summary>That time doubles up to this limit with each list that times out, because the line may be slow.</summary>
    private const long TipMsMax = 640;

    /// <summary>What a batch that waits for the application takes beside its body: statement, certificate, places in queues. Unit: bytes.</summary>
    private const int BatchOverhead = 1024;

    private const string NotSending = "The witness is not sending batches that other witnesses have.";

    private readonly Committee _committee;
    private readonly ISignatureScheme _scheme;
    private readonly Topic _topic;
    private readonly CursorStore? _cursor;
    private readonly SubscriptionOptions _options;
    private readonly IReceiverOutputs _outputs;
    private readonly AckVerifier _verifier;
    private readonly ReceiverValidator _validator;
    private readonly TipBoard _tips;
    private readonly SubscriptionLink _serving;
    private readonly ServingTurn _turn;
    private readonly WatchedWitnesses _watched;
    private readonly ReceiverEffects _effects = new();
    private readonly FullWitnesses _full;
    private readonly PurgeWatch _purges;
    private readonly Func<StreamId, bool> _isWithheld;
    private ReceiverRole? _role;
    private LatestTips? _latest;
    private WitnessSet _notAdmitting;
    private long _nowMs;
    private long _fullSince;
    private long _tipMs = TipMs;
    private long _droppedAt = long.MinValue / 2;
    private (WitnessIndex From, long Since)? _cutBy;
    private WitnessIndex _next;

    /// <param name="committee">The witnesses.</param>
    /// <param name="scheme">Verifies.</param>
    /// <param name="topic">What is read.</param>
    /// <param name="cursor">Where it goes on, and what may have been delivered before (R3); null for no durable cursor.</param>
    /// <param name="options">Checked.</param>
    /// <param name="chance">Random: spreads subscriptions over the witnesses, and redials over time.</param>
    /// <param name="outputs">Does what is decided.</param>
    /// <param name="previous">The driver of the epoch before, whose credit and position this one takes over.</param>
    public ReceiverDriver(
        Committee committee, ISignatureScheme scheme, Topic topic, CursorStore? cursor, SubscriptionOptions options, ulong chance, IReceiverOutputs outputs, ReceiverDriver? previous = null)
    {
        _committee = committee;
        _scheme = scheme;
        _topic = topic;
        _cursor = cursor;
        _options = options;
        Filter = options.ToFilter();
        _outputs = outputs;
        _guard = previous?._guard ?? new PositionGuard(topic, options, cursor);
        _isWithheld = stream => _role!.IsWithheld(stream);
        _full = new FullWitnesses(committee.Size.Responsive, FullPatienceMs);
        Credit = previous?.Credit ?? new ByteCredit(options.QueueBytesMax);
        _unconfirmed = new UnconfirmedRanges(committee, Credit, outputs);
        _verifier = new AckVerifier(committee, scheme, Protocol.NodeLimits.Default.RememberedRootsPerCallMax);
        _validator = NewValidator();
        _tips = new TipBoard(committee, _verifier);
        _next = options.FirstServing is { } first && committee.Set.Contains(first) ? first : committee.Members[(int)(chance % (ulong)committee.Size.Count)];
        LineSpeeds speeds = new(committee.Size, committee.Limits.BatchBytesMax);
        _serving = new SubscriptionLink(SubscriptionChannel.Bodies, chance, outputs, speeds);
        _turn = new ServingTurn(_serving, speeds, committee.Size.Count);
        _search = previous?._search ?? (options.IsEndSearch ? new EndSearch(2 * (long)options.SilenceMax.TotalMilliseconds) : null);
        _seenPurge = previous is null ? cursor?.PurgedUpTo ?? 0 : Math.Max(previous._seenPurge, previous._purges.Counter);
        _purges = new PurgeWatch(committee, topic, outputs)
        {
            // B6: a restore may have lost the purge, so the witnesses must show it again.
            Counter = Math.Max(_seenPurge < committee.EraStart ? 0 : _seenPurge, previous is null ? options.KnownPurge : 0),
            Reported = previous?._purges.Reported ?? cursor?.PurgedUpTo ?? 0,
            WasReading = previous?._purges.WasReading ?? cursor is { IsNew: false },
            Ends = [.. options.Until?.Positions.Keys ?? []],
            Awaited = [.. (options.Until ?? (options.IsFollowed ? options.KnownEnd : null))?.Positions.Keys ?? [],
                .. cursor?.FoundStreams ?? []],
        };
        int places = _search is null && !options.RequireQuorum ? committee.Size.Responsive : committee.Size.Count;
        _watched = new WatchedWitnesses(committee, topic, options.SilenceMax, chance, _next, outputs, speeds, places);
        if (_search is not null || (previous is null ? options.From == StartFrom.Latest && (cursor?.IsNew ?? true) : previous._role is null))
        {
            _latest = new LatestTips(committee, _verifier);
        }
        else
        {
            Begin(previous?._role!.ToDelivered() ?? cursor?.Cursor.Copy() ?? options.StartAt?.Copy() ?? new Cursor(topic));
        }
    }

    /// <summary>Bytes that move between a witness and the application. The host reads no further frame of <see cref="SubscriptionChannel.Bodies"/> while there is no room (R6).</summary>
    public ByteCredit Credit { get; }

    /// <summary>The subjects that the subscription wants, or null for all.</summary>
    public SubjectFilter? Filter { get; }

    /// <summary>Statements that wait for delivery, in the stream with the most of them.</summary>
    public int BufferedSlotsMax => _role?.BufferedSlotsMax ?? 0;

    /// <summary>For the simulator's checkers. It is null until the start position is known.</summary>
    public ReceiverRole? Role => _role;

    /// <summary>The tips of a witness that wait to be verified, for the simulator's checkers.</summary>
    public int WaitingTipsOf(WitnessIndex witness) => _tips.WaitingOf(witness);

    /// <summary>For a task that verifies what it reads before it posts it here.</summary>
    public ReceiverValidator NewValidator() => new(_committee, _scheme, Credit);

    /// <summary>The session is open and the start frame is sent.</summary>
    public void OnOpened(WitnessIndex witness, SubscriptionChannel channel)
    {
        LinkOf(witness, channel)?.OnOpened(_nowMs);
        if (channel == SubscriptionChannel.Bodies)
        {
            _role?.OnServing();
        }
        else if (_role is not null && _options is { Until: null, IsEndSearch: false, HasForeignStart: false })
        {
            Positions.OnAsked(witness, _role.ToDelivered());
        }

        _outputs.Notify(new WitnessReached(witness));
    }

    /// <summary>The witness ended the call, or there is no way to it.</summary>
    /// <param name="witness">Which.</param>
    /// <param name="channel">What was opened there.</param>
    /// <param name="reason">In a sentence.</param>
    /// <param name="isRefusal">It does not know the client.</param>
    public void OnClosed(WitnessIndex witness, SubscriptionChannel channel, string reason, bool isRefusal = false)
    {
        if (LinkOf(witness, channel) is { } link)
        {
            link.OnClosed(_nowMs);
            OnEnded(witness, channel, reason);
            if (isRefusal)
            {
                OnNotAdmitted(witness, reason);
            }
        }
    }

    /// <summary>A witness has no place for another call of this key. The f that are left prove nothing (R5).</summary>
    public void OnFull(WitnessIndex witness, string why) => _full.OnRefused(witness, why, _nowMs);

    /// <summary>More bytes have arrived on the connection to a witness, for this subscription or for another.</summary>
    public void OnBytes(WitnessIndex from, long bytes)
    {
        LinkOf(from, SubscriptionChannel.Bodies)?.Transfer?.OnBytes(bytes, _nowMs);
        LinkOf(from, SubscriptionChannel.Tips)?.Transfer?.OnBytes(bytes, _nowMs);
    }

    /// <summary>A frame as it came, after the session's own.</summary>
    public void OnFrame(WitnessIndex from, SubscriptionChannel channel, ISubscribeReply frame) => OnReceived(_validator.Read(from, channel, frame));

    private void Handle(in ReceivedFrame received)
    {
        (WitnessIndex from, SubscriptionChannel channel) = (received.From, received.Channel);
        if (received.Frame is BodyFrame body)
        {
            OnBody(from, channel, body);
        }

        if (LinkOf(from, channel) is { } link)
        {
            // A witness refuses a subscription for its memory only after the session is open.
            if (!link.HasAnswered && received.Frame is not EndFrame)
            {
                _full.OnOpened(from);
                if (link == _serving)
                {
                    // The witnesses that have refused to serve are not asked again.
                    _full.Clear();
                }
            }

            link.HasAnswered = true;
            link.OnHeard(_nowMs, isLate: link == _serving ? _turn.IsLagging : _role is null);
            OnReceived(link, received);
        }

        TryBegin();
        Perform();
    }

    /// <summary>A frame of a subscription that the driver closed meanwhile: its memory goes back. May be called on any thread.</summary>
    public void Drop(in ReceivedFrame received)
    {
        if (received.Frame is BodyFrame body)
        {
            Credit.Remove(body.Body.Length);
            body.BodyOwner?.Dispose();
        }
    }

    /// <summary>A witness answers a hand-over on its call (R5).</summary>
    public void OnHandOverReply(WitnessIndex from, IPublishReply reply)
    {
        // A reply may come on a call from before a change of committee.
        switch (_committee.Set.Contains(from) ? reply : null)
        {
            case CommitteeFrame answer:
                OnAnswer(from, answer);
                break;
            case TipFrame tip when QuorumCertificate.TryParse(tip.Certificate.Span, out QuorumCertificate? shown) && _role?.Follows(shown.Batch.Stream) == true:
                _tips.OnTip(from, shown, _role, _effects);
                break;
            case PurgeFrame answer when answer.Topic == _topic && _role is not null:
                _purges.OnClaim(from, answer.Counter, beginsList: false);
                _purges.Apply(_role, _nowMs, _effects);
                _purges.OnAnswer(from, answer, _role, _effects);
                break;
            case FetchFrame fetch:
                _role?.OnHandOverFetch(from, fetch.Stream, fetch.From, fetch.To, _effects);
                break;
            default:
                break;
        }

        Perform();
    }

    /// <inheritdoc cref="TickSchedule.Plan"/>
    public int TicksUntilDue => _role is { IsIdle: true } && _search is null && _tips.IsEmpty && !_turn.IsLagging && _cutBy is null
        && _unconfirmed.WaitingSinceMs is null && _purges.IsIdle && Credit.HasRoom(heldForMs: 0)
        && _serving.IsIdle(_nowMs, _options.SilenceMax) && _watched.IsIdle(_nowMs)
            ? TickSchedule.Idle
            : 1;

    /// <summary>Time passes. The first tick dials.</summary>
    public void OnTick(long nowMs)
    {
        _nowMs = nowMs;
        _askedAt ??= nowMs;
        if (_full.WhyOver(nowMs) is { } why)
        {
            _outputs.Refused($"the witnesses refuse further calls from this subscription: {why}", isOutOfCalls: true);
        }

        foreach (WitnessIndex silent in _watched.OnTick(nowMs))
        {
            Close(_watched.LinkOf(silent)!, $"The witness sent nothing for {_options.SilenceMax.TotalSeconds} s.");
        }

        if (FoundEnd is not null)
        {
            return;
        }

        if (_role is null)
        {
            foreach (WitnessIndex slow in _committee.Members.Where(IsListLate).ToArray())
            {
                _tipMs = Math.Min(2 * _tipMs, TipMsMax);
                Close(_watched.LinkOf(slow)!, "Timed out waiting for the witness to list its streams.");
            }

            if (IsQuorumSearch)
            {
                TryEndByQuorum();
            }

            TryBegin();
            return;
        }

        if (_search is not null && OnSearchTick())
        {
            return;
        }

        _purges.Apply(_role, nowMs, _effects);
        _purges.OnTick(_role, nowMs);
        OnConfirmationTick();
        _tips.OnTick(_role, _effects);
        bool isReading = IsReading();
        _turn.OnTick(nowMs, _isWithheld);
        if (!isReading)
        {
            _turn.Clear();
            _serving.OnHeard(nowMs);
            _role.OnPaused();
        }
        else if (_serving.IsSilent(nowMs, _options.SilenceMax))
        {
            ReplaceSlow($"The witness sent nothing for {_options.SilenceMax.TotalSeconds} s.");
        }
        else if (_turn.IsLagging && !_serving.IsProgressing(nowMs))
        {
            ReplaceSlow(NotSending);
        }
        else if (_cutBy is { } cut && nowMs - cut.Since >= CutPatienceMs)
        {
            _cutBy = null;
            if (_serving.IsOpen && _serving.Witness == cut.From)
            {
                Close(_serving, reason: null);
            }
        }

        _role.OnTick(_effects);
        Perform();
        if (isReading && _serving.IsDue(nowMs))
        {
            // R6: what nobody reads would wait at the witness, which ends such calls.
            Serve(_next);
        }
    }

    /// <summary>What a delivered batch counts for until the application is done with it. Unit: bytes.</summary>
    public static long CostOf(VerifiedBatch batch) => batch.Body.Length + BatchOverhead;

    /// <summary>The application is done with batches that cost so much (<see cref="CostOf"/>). May be called on any thread.</summary>
    public void OnTaken(long bytes) => Credit.Remove(bytes);

    private void OnReceived(SubscriptionLink link, in ReceivedFrame received)
    {
        switch (received)
        {
            case { Fault: { } fault }:
                Close(link, fault);
                break;
            case { Range: { } range } when _role is not null:
                _role.OnRange(received.From, range, _effects);
                _tips.OnCovered(range.Header.Id, _role, _effects);
                break;
            case { Tip: { } tip }:
                OnTip(received.From, received.Channel, tip);
                break;
            case { Frame: FloorFrame floor, Proof: { } proof }:
                // The proof counts as a tip (R5): what it releases comes before what the floor skips.
                _role?.OnTip(received.From, proof, _effects);
                Perform();
                _role?.OnFloor(received.From, floor.Slot, proof, _effects);
                break;
            case { Frame: HeartbeatFrame heartbeat, Channel: SubscriptionChannel.Tips }:
                OnHeartbeat(received.From, heartbeat.TipsDigest);
                break;
            case { Frame: HeartbeatFrame { CountedStoreBytes: { } storeBytes } }:
                _turn.OnStoreWait(storeBytes, _nowMs);
                break;
            case { Frame: PurgeFrame purge } when purge.Topic == _topic:
                _purges.OnClaim(received.From, purge.Counter, beginsList: received.Channel == SubscriptionChannel.Tips);
                if (_role is not null)
                {
                    _purges.Apply(_role, _nowMs, _effects);
                }

                break;
            case { Frame: EndFrame { Reason: EndReason.Purged } }:
                _purges.WasReading = true;
                Close(link, reason: null);
                break;
            case { Frame: EndFrame end }:
                Close(link, $"The witness ended the subscription ({end.Reason}): {PlainText.Escape(end.Text)}");
                if (end.Reason == EndReason.NotAllowed)
                {
                    OnNotAdmitted(received.From, PlainText.Escape(end.Text));
                }
                else if (end.Reason == EndReason.OverLimit)
                {
                    OnFull(received.From, PlainText.Escape(end.Text));
                }

                break;
            default:
                break;
        }
    }

    /// <summary>The link that this is about; null when the driver gave it up.</summary>
    private SubscriptionLink? LinkOf(WitnessIndex witness, SubscriptionChannel channel)
    {
        SubscriptionLink? link = channel == SubscriptionChannel.Bodies ? _serving : _watched.LinkOf(witness);
        return link?.Witness == witness ? link : null;
    }

    private void OnBody(WitnessIndex from, SubscriptionChannel channel, BodyFrame body)
    {
        Credit.Remove(body.Body.Length);

        // A selection that nobody asked for is verified as a whole body, and fails.
        if (_role is null || channel != SubscriptionChannel.Bodies
            || !_role.OnBody(from, body.Slot, body.Body, body.BodyOwner, body.IsSelection ? Filter : null, _effects))
        {
            body.BodyOwner?.Dispose();
        }
    }

    private void OnTip(WitnessIndex from, SubscriptionChannel channel, QuorumCertificate tip)
    {
        if (_role is null)
        {
            if (_latest?.OnTip(from, tip) == false && LinkOf(from, channel) is { } link)
            {
                Close(link, "The witness's latest certificate for a stream fails verification.");
            }

            return;
        }

        PassOnTip(from, tip, isListed: channel == SubscriptionChannel.Tips);
    }

    private void PassOnTip(WitnessIndex from, QuorumCertificate tip, bool isListed)
    {
        if (isListed)
        {
            _role!.OnTold(from, tip.Batch);
            _role.OnToldEpoch(from, tip);
            Positions.OnTip(from, tip.Batch.Stream, isOpen: !_committee.IsBeforeRestore(tip.Epoch));
        }

        if (_search?.IsOpen(tip.Batch.Stream) != false)
        {
            _tips.OnTip(from, tip, _role!, _effects);
        }
    }

    /// <summary>A watched witness has told all its tips.</summary>
    private void OnHeartbeat(WitnessIndex from, Digest? digest)
    {
        _notAdmitting = _notAdmitting.Without(from);
        _latest?.OnHeartbeat(from);
        if (digest is { } told)
        {
            _role?.OnListEnd(from, told, _effects);
            CheckPositions(from);
        }
    }

    /// <summary>A witness does not let this client read; when f + 1 say so, a correct one does.</summary>
    private void OnNotAdmitted(WitnessIndex witness, string why)
    {
        _notAdmitting = _notAdmitting.With(witness);
        if (_notAdmitting.Count >= _committee.Size.OneCorrect)
        {
            _outputs.Refused(OtherClusterException.Describes(why)
                ? $"the witnesses belong to another cluster. {why}"
                : $"the witnesses do not allow this key to read: {why.TrimEnd('.')}. Add the key under "
                    + "clients and topics in every witness's cluster.yaml, or ask an admin of the directory.");
        }
    }

    /// <param name="link">What is ended.</param>
    /// <param name="reason">What is wrong with the witness; null for nothing.</param>
    private void Close(SubscriptionLink link, string? reason)
    {
        WitnessIndex witness = link.Witness!.Value;
        link.Close(_nowMs);
        OnEnded(witness, link == _serving ? SubscriptionChannel.Bodies : SubscriptionChannel.Tips, reason);
    }

    private void OnEnded(WitnessIndex witness, SubscriptionChannel channel, string? reason)
    {
        if (reason is not null)
        {
            SubscriptionChannel other = channel == SubscriptionChannel.Bodies ? SubscriptionChannel.Tips : SubscriptionChannel.Bodies;
            _outputs.Notify(new WitnessLost(witness, reason, LinkOf(witness, other)?.IsOpen == true));
        }

        if (channel == SubscriptionChannel.Tips)
        {
            _failedToList = _failedToList.With(witness);
            if (IsQuorumSearch)
            {
                _latest!.Forget(witness);
            }

            _latest?.OnClosed(witness);
            _role?.OnUnwatched(witness);
            return;
        }

        _turn.Clear();
        _unconfirmed.Clear(received => Drop(received));
        _role?.OnDisconnected(witness, _effects);
        Perform();
    }

    private void Perform()
    {
        // Before what follows the gap is delivered.
        ReportGaps();
        foreach (HandOverAnswer answer in _effects.Answers)
        {
            // Copied, and before anything is delivered: the application gives the bodies' memory back as soon as it has read them.
            SignedStatement[] statements = [.. answer.Range.Statements.Select(SignedStatement.From)];
            _outputs.HandOver(answer.To, [
                new CertifiedFrame(answer.Range.Certificate.Certificate.Bytes, statements),
                .. answer.Batches.Select(batch => new BatchFrame(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body.ToArray(), null)))]);
        }

        foreach (ReceivedBatch delivery in _effects.Deliveries)
        {
            _turn.OnDelivered();
            if (_search is not null || IsStoppedAt(delivery.Batch))
            {
                Discard(delivery.Batch);
                continue;
            }

            _guard.OnDelivered(delivery.Batch.Reference.Stream);
            Credit.Add(CostOf(delivery.Batch));
            _outputs.Deliver(delivery, MayBeRepeat(delivery.Batch.Statement.Statement));
        }

        Credit.SetHeld(_role?.BufferedBytes ?? 0);
        foreach (HandOver handOver in _effects.HandOvers)
        {
            _outputs.HandOver(handOver.To, [new CertifiedFrame(handOver.Certificate.Certificate.Bytes, [])]);
        }

        if (_effects.Fork is { } fork)
        {
            List<VerifiedEvidence> evidence = ForkEvidence.Of(fork, _committee, _scheme);
            foreach (VerifiedEvidence one in evidence)
            {
                _outputs.Notify(new EvidenceSeen(one));
            }

            _outputs.Forked(fork, evidence);
        }

        if (_effects.Ignored.Contains(ReceiverIgnored.TooManyStreams))
        {
            _outputs.Refused($"the topic has more than {ReceiverOptions.Default.StreamsMax} streams, which is the limit "
                + "for a subscription. The usual cause is publishers that restart without a journal, or a faulty "
                + "publisher. Use another topic.");
        }

        // What follows ends links, which comes back here: the effects are done by then.
        Misbehaved[] misbehaved = [.. _effects.Misbehaved];
        WitnessIndex[] behind = [.. _effects.Behind];
        Wanted[] wanted = [.. _effects.Wanted];
        _effects.Clear();
        foreach (Misbehaved one in misbehaved)
        {
            OnMisbehaved(one.Witness, $"The witness's reply fails verification ({one.Reason}).");
        }

        foreach (WitnessIndex one in behind)
        {
            if (_watched.LinkOf(one) is { } link)
            {
                Close(link, "The witness is behind: other witnesses have certified batches that it does not list.");
            }
        }

        foreach (Wanted one in wanted)
        {
            OnWanted(one);
        }
    }

    private void OnMisbehaved(WitnessIndex witness, string what)
    {
        _outputs.Notify(new WitnessMisbehaved(witness, what));
        foreach (SubscriptionChannel channel in (SubscriptionChannel[])[SubscriptionChannel.Bodies, SubscriptionChannel.Tips])
        {
            if (LinkOf(witness, channel) is { } link)
            {
                Close(link, what);
            }
        }
    }
}
