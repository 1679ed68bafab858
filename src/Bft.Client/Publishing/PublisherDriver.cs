using System.Diagnostics.CodeAnalysis;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>A publisher without its threads: role and journal, frames in and frames out. What it decides depends on its inputs alone.</summary>
/// <remarks>
/// It begins by asking the witnesses what they hold of the publisher (P7), and signs nothing before n − f have answered.
/// One thread at a time owns it, except for <see cref="IsCovered"/> and <see cref="RepliesOf"/>. Its host submits what <see cref="WhyMustWait"/> allows, and after each input performs what
/// <see cref="Seal"/> gives: nothing leaves before <see cref="OnCommitted"/> (P2). A disk that refuses is an exception out of any input, and the end.
/// </remarks>
internal sealed partial class PublisherDriver
{
    private readonly Topic _topic;
    private readonly ISigner _signer;
    private readonly PublisherPatience _patience;
    private readonly PublisherJournal? _journal;
    private readonly Func<ulong> _random;
    private readonly IPublisherOutputs _outputs;
    private readonly PublisherRecovery _recovery;
    private readonly PublisherEffects _effects = new();
    private readonly Queue<(VerifiedBatch Batch, object? Ticket)> _inFlight = new();
    private readonly RefusedBatches _unfinished = new(); // what this run has left uncertified, in case it is refused
    private readonly ISignatureScheme _scheme;
    private readonly IncarnationBackoff _backoff;
    private Committee _committee;
    private PublishReplies[] _replies;
    private AckVerifier _tipVerifier;
    private FullWitnesses _full;
    private PublisherRole? _role;
    private VerifiedCertificate? _covered;
    private RefusalReason? _callForNew;
    private WitnessSet _connected;
    private WitnessSet _notAdmitting;
    private long _nowMs;
    private long _ticks;
    private long _sayAt;
    private ulong _durableEnd; // of the current stream, in the journal
    private volatile Progress? _progress;

    /// <summary>Reads what the journal holds. Whether that is continued, the witnesses' answers decide (P7).</summary>
    /// <param name="committee">The witnesses.</param>
    /// <param name="topic">Where it publishes.</param>
    /// <param name="signer">Holds the publisher's key.</param>
    /// <param name="scheme">Verifies signatures.</param>
    /// <param name="patience">In ticks of <see cref="OnTick"/>.</param>
    /// <param name="journal">P2; without one each start opens a new incarnation, or claims a released one (P9).</param>
    /// <param name="random">Random bits for incarnations.</param>
    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="outputs">Performs what is decided.</param>
    public PublisherDriver(
        Committee committee, Topic topic, ISigner signer, ISignatureScheme scheme, PublisherPatience patience, PublisherJournal? journal, Func<ulong> random, long nowMs, IPublisherOutputs outputs)
    {
        _scheme = scheme;
        _topic = topic;
        _signer = signer;
        _patience = patience;
        _journal = journal;
        _random = random;
        _nowMs = nowMs;
        _sayAt = patience.ResendFirstTicks;
        _backoff = new IncarnationBackoff(patience.RetiredTicks);
        _outputs = outputs;
        Adopt(committee);
        _recovery = new PublisherRecovery(committee, topic, signer, scheme, patience, journal, _tipVerifier, outputs);
    }

    /// <summary>The stream that submissions go to now; null while the witnesses are asked (P7). On any thread.</summary>
    public StreamHeader? Header => _progress?.Header;

    /// <summary>Sees what each input made the role decide, before any of it is performed: for those who check.</summary>
    public Action<PublisherEffects>? Decided { get; set; }

    /// <summary>The batches that are not covered yet, in the order of submission.</summary>
    public IEnumerable<VerifiedBatch> Uncovered => _role is null ? _recovery.Held : _inFlight.Select(entry => entry.Batch);

    /// <summary>Batches that are not covered yet.</summary>
    public int InFlight => _inFlight.Count;

    /// <summary>Nothing more is signed, and no input changes anything.</summary>
    public bool IsEnded { get; private set; }

    /// <summary>What the journal and the witnesses have shown of earlier runs.</summary>
    public PublisherRecovery Recovery => _recovery;

    /// <summary>The current stream and those that are being finished, for the simulator's checkers.</summary>
    public IEnumerable<PublisherRole> Roles => _role is null ? _recovery.Finishing : _recovery.Finishing.Prepend(_role);

    /// <summary>Whether a batch of the current stream is covered. On any thread; a moment late at worst.</summary>
    public bool IsCovered(Slot slot)
    {
        return _progress is { } now && slot.Stream == now.Header.Id && slot.Sequence < now.FirstUncovered;
    }

    /// <summary>Verifies a witness's replies before <see cref="OnReply"/>; for a host that does so on other threads, one per witness.</summary>
    public PublishReplies RepliesOf(WitnessIndex witness) => _replies[_committee.Members.IndexOf(witness)];

    /// <summary>E9: the stream continues with a later committee. All connections have ended, and the host opens new ones.</summary>
    public void OnCommittee(Committee next)
    {
        Adopt(next);
        (_connected, _notAdmitting) = (WitnessSet.Empty, WitnessSet.Empty);
        _role?.OnCommittee(next);
        _recovery.OnCommittee(next);
        _claims = NewClaims();
        _purges = new PurgeReports();
        _closings = new PurgeReports();
    }

    /// <summary>A session with the witness is open.</summary>
    public void OnConnected(WitnessIndex witness)
    {
        _connected = _connected.With(witness);
        _notAdmitting = _notAdmitting.Without(witness);
        _full.OnOpened(witness);
        _recovery.OnConnected(witness);
        if (_claims?.Open is { } claim)
        {
            _outputs.Send(witness, claim);
        }

        OpenRole?.OnConnected(witness, _effects);
        Perform();
    }

    public void OnDisconnected(WitnessIndex witness)
    {
        _connected = _connected.Without(witness);
        _recovery.OnDisconnected(witness);
        _role?.OnDisconnected(witness);
    }

    /// <summary>A witness does not take this client at all; when f + 1 say so, a correct one does.</summary>
    /// <param name="witness">The witness.</param>
    /// <param name="otherCluster">The sentence with both ids, if the witness belongs to another cluster.</param>
    public void OnNotAdmitted(WitnessIndex witness, string? otherCluster = null)
    {
        _notAdmitting = _notAdmitting.With(witness);
        if (_committee.CountIn(_notAdmitting) >= _committee.Size.OneCorrect)
        {
            EndWith(otherCluster is null
                ? new PublishRefusedException(
                    RefusalReason.NotAllowed, _topic,
                    "the witnesses do not know this key. Add it under clients in every witness's cluster.yaml, or to the directory. "
                    + "A key that an admin has removed or replaced never counts again.")
                : new PublishRefusedException(RefusalReason.OtherCluster, _topic, $"the witnesses belong to another cluster. {otherCluster}"));
        }
    }

    /// <summary>A witness has no place for another call of this key; when f + 1 say so for as long as <see cref="PublisherPatience.RetiredTicks"/>, nothing will come of it.</summary>
    public void OnFull(WitnessIndex witness, string why) => _full.OnRefused(witness, why, _ticks);

    /// <summary>A frame came; its bytes were decoded, and nothing else about it is known.</summary>
    public void OnFrame(WitnessIndex witness, IPublishReply frame)
    {
        if (RepliesOf(witness).Verify(frame) is { } reply)
        {
            OnReply(witness, reply);
        }
    }

    /// <summary>The second half of <see cref="OnFrame"/>.</summary>
    public void OnReply(WitnessIndex witness, VerifiedReply reply)
    {
        switch (reply)
        {
            case AcksReply acks:
                _role?.OnAcks(acks.Acks, _effects);
                _recovery.OnAcks(acks.Acks);
                break;
            case CertificateReply { Certificate: { } certificate }:
                On(certificate.Batch.Stream, (role, effects) => role.OnAnswer(witness, certificate, effects));
                break;
            case RefusalReply { Refusal: { } refusal }:
                _outputs.Refused(witness, refusal.Refusal);
                _recovery.OnShown(witness, refusal.Live, _role?.Header.Id);
                On(refusal.Refusal.Slot.Stream, (role, effects) => role.OnRefusal(witness, refusal, effects));
                break;
            case StandingReply standing:
                OnStanding(witness, standing);
                break;
            case GrantReply grant:
                _claims?.OnGrant(witness, grant);
                TryOpen();
                break;
            case PurgeReply purge:
                OnPurge(witness, purge);
                break;
            case BodyReply body:
                _recovery.OnBody(body.Body);
                break;
            case BadReply bad:
                _outputs.Misbehaved(witness, bad.What);
                break;
            default:
                throw new InvalidOperationException($"Unknown reply: {reply}.");
        }

        Perform();
    }

    /// <inheritdoc cref="TickSchedule.Plan"/>
    public int TicksUntilDue =>
        _inFlight.Count > 0 || OpenRole?.IsHandedOver != true || _callForNew is not null || !_recovery.IsIdle || IsLeaving ? 1
        : _certifiedAt + IdleTicks - _ticks is > 0 and var untilSaved ? (int)untilSaved
        : TickSchedule.Idle;

    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    public void OnTick(long nowMs)
    {
        _nowMs = nowMs;
        _ticks++;
        if (_full.WhyOver(_ticks) is { } why)
        {
            string reason = $"the witnesses refuse further calls from this publisher: {why}";
            EndWith(new PublishRefusedException(RefusalReason.OverLimit, _topic, reason) { IsOutOfCalls = true });
        }

        foreach (WitnessIndex witness in _committee.Members)
        {
            foreach (QuorumCertificate tip in RepliesOf(witness).TakeTips())
            {
                OnTip(witness, tip);
            }
        }

        if (_role is null && !_recovery.IsAnswered && _ticks == _sayAt)
        {
            _sayAt *= 2;
            _outputs.Asking(_recovery.Answers, _committee.Size.Responsive);
        }

        _claims?.OnTick();
        TryOpen();
        _recovery.OnTick();
        _role?.OnTick(_effects);

        // What is covered by now is not published again.
        Perform();
        BeginAgain();
        Perform();
    }

    /// <summary>P4: why a body of this many bytes cannot be submitted now; null when it can.</summary>
    public WaitReason? WhyMustWait(int bodyLength) => IsEnded ? WaitReason.Ended : OpenRole is null ? WaitReason.Asking : Role.WhyMustWait(bodyLength);

    /// <summary>Signs the next batch (P1).</summary>
    /// <param name="messages">Of the batch; the caller's again afterwards.</param>
    /// <param name="ticket">Comes back when the batch is covered.</param>
    public void Submit(BodyBuilder messages, object? ticket)
    {
        SharedBody body = SharedBody.Rent(messages.BodyLength);
        BodyDescription description = messages.Build(body.Memory.Span);
        _inFlight.Enqueue((Role.Submit(description, body.Memory[..description.Length], body, _effects), ticket));
        Perform();
    }

    /// <summary>What has to be flushed next; null when nothing has, or a commit is under way.</summary>
    public JournalCommit? Seal() => _role is null ? null
        : _journal?.Seal(_role.Header.Incarnation, _covered, _inFlight.Select(entry => entry.Batch), MustSaveCertificates);

    /// <summary>The commit was performed: what it holds may leave.</summary>
    public void OnCommitted(JournalCommit commit)
    {
        // A commit of an incarnation that was left in the meantime makes nothing of this one durable (P2).
        if (_journal!.OnDurable(commit) is { } last && last.Stream == Role.Header.Id)
        {
            _durableEnd = last.Sequence.Value + 1;
            Role.OnDurable(last.Sequence, _effects);
        }

        Perform();
    }

    /// <summary>Ends it. What is not covered may be covered all the same, or stays in the journal for the next start.</summary>
    /// <returns>The tickets of that, and whether the journal holds each durably.</returns>
    public IReadOnlyList<(object? Ticket, bool IsDurable)> End()
    {
        IsEnded = true;
        (object? Ticket, bool IsDurable)[] left = [.. _inFlight.Select(entry => (entry.Ticket, entry.Batch.Sequence.Value < _durableEnd))];
        foreach ((VerifiedBatch batch, _) in _inFlight)
        {
            batch.BodyOwner!.Dispose();
        }

        _inFlight.Clear();
        _recovery.End();
        return left;
    }

    /// <summary>After <see cref="End"/>, when no commit is under way: all that the journal was given becomes durable, and is proven so.</summary>
    public void CloseJournal() => _journal?.Flush();

    private PublisherRole Role => _role ?? throw new InvalidOperationException(
        "The publisher is still waiting for the witnesses to report its earlier batches.");

    [MemberNotNull(nameof(_committee), nameof(_full), nameof(_tipVerifier), nameof(_replies))]
    private void Adopt(Committee committee)
    {
        _committee = committee;
        _full = new FullWitnesses(committee.Size.OneCorrect, _patience.RetiredTicks);
        _tipVerifier = new AckVerifier(committee, _scheme, NodeLimits.Default.RememberedRootsPerCallMax);
        _replies = [.. committee.Members.Select(_ => new PublishReplies(committee, _signer.PublicKey, _topic, new CountedSignatures(_scheme), IsCovered))];
    }

    private void On(StreamId stream, Action<PublisherRole, PublisherEffects> input)
    {
        if (_role is { } role && role.Header.Id == stream)
        {
            input(role, _effects);
        }
        else
        {
            _recovery.On(stream, input);
        }
    }

    /// <summary>P7: a witness says what it holds of us.</summary>
    private void OnStanding(WitnessIndex witness, StandingReply reply)
    {
        if (!_recovery.TryStanding(witness, reply.Standing))
        {
            return;
        }

        _claims?.OnStanding(witness, reply.Offer);
        if (OpenRole is null)
        {
            TryOpen();
        }
        else
        {
            _recovery.FinishShown(Role.Header.Id);
        }
    }

    /// <summary>Chooses the stream once n − f witnesses have answered (P7), and no claim is open (P9).</summary>
    private void TryOpen()
    {
        LeaveClosedStream();
        if (_role is not null || IsEnded || !_recovery.IsAnswered
            || _claims?.GoOn(_recovery.HighestCertified, Reuse == StreamReuse.Overlapping) == true)
        {
            return;
        }

        IReadOnlyList<VerifiedBatch> heldBack = _recovery.TakeHeldBack(_nowMs);
        if (_claims?.Won is var (release, tip) && !_recovery.IsClosed(release.Incarnation))
        {
            ContinueReleased(release, tip);
        }
        else if (_recovery.WhyNotContinued() is { } why)
        {
            Begin(why);

            // A purge that faulty witnesses hide looks like a reset of the cluster.
            bool isPurged = why == PublisherRecovery.Purged || (why == PublisherRecovery.ClusterReset && _isPurgeClaimed);
            foreach (VerifiedBatch batch in (isPurged || LosesState(heldBack)) && TryDrop(heldBack) ? [] : heldBack)
            {
                PublishAgain(batch, null);
            }
        }
        else
        {
            Continue();
        }

        _recovery.FinishShown(Role.Header.Id);
    }

    private void Continue()
    {
        (StreamHeader header, RestoredStream found) = _recovery.Continue();
#if PLANTED
        found = Planted.Is("sequence-reused") ? found with { Uncovered = [] } : found;
#endif
        _role = new PublisherRole(_committee, header, _signer, _patience);
        _covered = found.Covered;
        _role.Restore(found.Covered, found.Uncovered);
        _durableEnd = _role.Next.Value;
        _role.Continue();
        foreach (VerifiedBatch batch in found.Uncovered)
        {
            _inFlight.Enqueue((batch, null));
        }

        OnOpened($"Resuming from the journal at batch {_role.Next}.");
    }

    /// <summary>P7: a new incarnation, above every one that is known, and linked to the highest certified batch.</summary>
    private void Begin(string why)
    {
        (Incarnation above, Ancestor link) = _recovery.Succeed();
        Incarnation incarnation = new(Math.Max(_committee.CounterAt(_nowMs), above.Counter + 1), _random());
        _journal?.Append(incarnation);
        _role = new PublisherRole(_committee, _recovery.HeaderOf(incarnation), _signer, _patience, link);
        _role.Continue();
        _covered = null;
        _durableEnd = 0;
        OnOpened(why);
    }

    private void OnOpened(string why)
    {
        _progress = new Progress(Role.Header, Role.FirstUncovered);
        _outputs.Opened(Role.Header, why);
        foreach (WitnessIndex witness in _committee.Members.Where(_connected.Contains))
        {
            Role.OnConnected(witness, _effects);
        }
    }

    /// <summary>What is not covered yet is a way to a certificate (W2).</summary>
    private void OnTip(WitnessIndex witness, QuorumCertificate tip) => On(tip.Batch.Stream, (role, effects) =>
    {
        if (!role.TryTip(witness, tip.Batch) && _tipVerifier.TryVerify(tip, out VerifiedCertificate? verified, out _))
        {
            role.OnTip(witness, verified, effects);
        }

        _outputs.Shown(witness, tip.Batch.Slot);
    });

    private void Perform()
    {
        while (HasEffects())
        {
            if (IsEnded)
            {
                _effects.Clear();
                return;
            }

            Decided?.Invoke(_effects);
            VerifiedBatch[] batches = [.. _effects.Batches];
            foreach (VerifiedBatch batch in batches)
            {
                _journal?.Append(batch);
            }

            foreach (VerifiedCertificate certificate in _effects.Certificates)
            {
                _journal?.Append(certificate);
                _certifiedAt = _ticks;
            }

            foreach (BatchSend send in _effects.Sends)
            {
                _outputs.Send(send);
            }

            // Whoever waits for it first.
            OnCovered([.. _effects.Covered]);
            foreach (CertificateHandOver handOver in _effects.HandOvers)
            {
                _outputs.Send(handOver.To, new CertifiedFrame(handOver.Certificate.Certificate.Bytes, []));
            }

            BatchRefused? refused = _effects.Refused.Count > 0 ? _effects.Refused[0] : null;
            PublisherEnd? end = _effects.End;
            _effects.Clear();
            if (refused is { } why)
            {
                Abandon(PublishRefusedException.Of(why, _topic));
            }
            else if (end is JournalLost lost)
            {
                Abandon(new JournalLostException(_topic, lost));
            }
            else if (end is NewIncarnationNeeded needed)
            {
                _callForNew = needed.Reason;
                BeginAgain();
            }

            if (_journal is null && batches.Length > 0 && batches[^1].Reference.Stream == Role.Header.Id)
            {
                // P2 without a journal: no later run continues the stream unless this one releases it, so nothing has to be durable first.
                Role.OnDurable(batches[^1].Sequence, _effects);
            }
        }
    }

    private bool HasEffects() => _effects.Batches.Count + _effects.Certificates.Count + _effects.Sends.Count + _effects.HandOvers.Count
        + _effects.Covered.Count + _effects.Refused.Count + _effects.Ignored.Count > 0 || _effects.End is not null;

    private void OnCovered(CoveredBatch[] covered)
    {
        if (covered.Length == 0)
        {
            return;
        }

        VerifiedStatement[] statements = [.. covered.Select(one => one.Batch.Statement)];
        _progress = new Progress(Role.Header, Role.FirstUncovered);
        for (int i = 0; i < covered.Length; i++)
        {
            // Slots are covered in order, so a certificate's own slot is covered with those below it.
            int count = (int)(covered[i].Certificate.Batch.Sequence.Value - covered[i].Batch.Sequence.Value) + 1;
            _outputs.Covered(covered[i], new ArraySegment<VerifiedStatement>(statements, i, count), _inFlight.Dequeue().Ticket);
        }

        _covered = covered[^1].Certificate;
        _recovery.OwnTip = Reuse == StreamReuse.None ? null : (Role.Header, _covered);
        _backoff.OnCovered();
    }

    private void Abandon(PublishException reason)
    {
        _journal?.Abandon();
        EndWith(reason);
    }

    private void EndWith(PublishException reason)
    {
        if (IsEnded)
        {
            return;
        }

        if (reason is PublishRefusedException)
        {
            NoteUnfinished();
            foreach (Slot first in _unfinished.FirstSlots)
            {
                _journal?.RefuseFrom(first);
            }
        }

        IsEnded = true;
        _outputs.Ended(reason);
    }

    /// <summary>P6: an earlier run's batches have no ticket. Their sender was told that they are kept.</summary>
    private void NoteUnfinished()
    {
        if (_inFlight.FirstOrDefault(one => one.Ticket is not null).Batch is { } first)
        {
            _unfinished.Add(first.Reference.Slot);
        }
    }

    /// <summary>P6: what is not certified is published again in a new incarnation, and finished in the old one beside it; not twice in one time-out, for "full" is not helped by many.</summary>
    private void BeginAgain()
    {
        if (_callForNew is not { } reason || OpenRole is null || !_backoff.TryBegin(_ticks, isFull: reason == RefusalReason.Full))
        {
            return;
        }

        PublisherRole old = Role;
        (VerifiedBatch Batch, object? Ticket)[] again = [.. _inFlight];
        _callForNew = null;
        foreach ((VerifiedBatch batch, _) in again)
        {
            ((SharedBody)batch.BodyOwner!).Share();
        }

        NoteUnfinished();
        _recovery.Leave(old, _covered);
        bool isPurged = _recovery.IsPurged(old.Header.Incarnation);
        Begin(isPurged ? PublisherRecovery.Purged : $"The witnesses refused the previous session ({reason}).");
        bool dropsEarlier = isPurged && TryDrop([.. again.Where(one => one.Ticket is null).Select(one => one.Batch)]);
        foreach ((VerifiedBatch batch, object? ticket) in again)
        {
            // Each is in flight until it is signed anew: a key that fails meanwhile leaves nobody waiting.
            if (!dropsEarlier || ticket is not null)
            {
                PublishAgain(batch, ticket);
            }

            _inFlight.Dequeue();
        }
    }

    private void PublishAgain(VerifiedBatch batch, object? ticket)
    {
        BodyDescription repeated = batch.Statement.Statement.Body with { IsPossibleRepeat = true };
        _inFlight.Enqueue((Role.Submit(repeated, batch.Body, batch.BodyOwner, _effects), ticket));
    }

    /// <summary>What other threads may know.</summary>
    private sealed record Progress(StreamHeader Header, Sequence FirstUncovered);
}
