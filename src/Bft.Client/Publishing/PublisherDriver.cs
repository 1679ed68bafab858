using Bft.Crypto;
using Bft.Protocol.Bodies;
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
internal sealed class PublisherDriver
{
    /// <summary>A certificate is flushed by itself when no batch has followed it for this long.</summary>
    private const int IdleTicks = 25;

    private readonly Topic _topic;
    private readonly ISigner _signer;
    private readonly PublisherTimeouts _timeouts;
    private readonly PublisherJournal? _journal;
    private readonly Func<ulong> _random;
    private readonly IPublisherOutputs _outputs;
    private readonly PublisherRecovery _recovery;
    private readonly PublisherEffects _effects = new();
    private readonly CurrentStream _stream;
    private readonly StreamOpener _opener;
    private readonly RefusedBatches _unfinished = new(); // what this run has left uncertified, in case it is refused
    private readonly ISignatureScheme _scheme;
    private readonly IncarnationBackoff _backoff;
    private PublisherSessions _sessions;
    private StreamClaims? _claims;
    private RefusalReason? _callForNew;
    private long? _certifiedAt;
    private long _ticks;
    private long _sayAt;

    /// <summary>Reads what the journal holds. Whether that is continued, the witnesses' answers decide (P7).</summary>
    /// <param name="committee">The witnesses.</param>
    /// <param name="topic">Where it publishes.</param>
    /// <param name="signer">Holds the publisher's key.</param>
    /// <param name="scheme">Verifies signatures.</param>
    /// <param name="timeouts">In ticks of <see cref="OnTick"/>.</param>
    /// <param name="journal">P2; without one each start opens a new incarnation, or claims a released one (P9).</param>
    /// <param name="random">Random bits for incarnations.</param>
    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="outputs">Performs what is decided.</param>
    public PublisherDriver(
        Committee committee, Topic topic, ISigner signer, ISignatureScheme scheme, PublisherTimeouts timeouts,
        PublisherJournal? journal, Func<ulong> random, long nowMs, IPublisherOutputs outputs)
    {
        _scheme = scheme;
        _topic = topic;
        _signer = signer;
        _timeouts = timeouts;
        _journal = journal;
        _random = random;
        _sayAt = timeouts.ResendFirstTicks;
        _backoff = new IncarnationBackoff(timeouts.RetiredTicks);
        _outputs = outputs;
        _stream = new CurrentStream(_effects);
        _sessions = NewSessions(committee);
        _recovery = new PublisherRecovery(committee, topic, signer, scheme, timeouts, journal, _sessions.Certificates, outputs);
        _opener = new StreamOpener(_stream, _recovery, journal, signer, timeouts, random, outputs) { Sessions = _sessions, NowMs = nowMs };
    }

    /// <summary>The stream that submissions go to now; null while the witnesses are asked (P7). On any thread.</summary>
    public StreamHeader? Header => _stream.Header;

    /// <summary>Sees what each input made the role decide, before any of it is performed: for those who check.</summary>
    public Action<PublisherEffects>? Decided { get; set; }

    /// <inheritdoc cref="StreamOpener.OnDropped"/>
    public Action? OnDropped { get => _opener.OnDropped; init => _opener.OnDropped = value; }

    /// <summary>Tells whether the cluster has a directory.</summary>
    public Func<bool>? MayBePurged { get; set; }

    /// <summary>A publisher with a journal keeps its stream by itself, and ignores this.</summary>
    public StreamReuse Reuse
    {
        get;
        init
        {
            field = _journal is null ? value : StreamReuse.None;
            _claims = NewClaims();
            _recovery.WantsOffer = _claims is not null;
        }
    }

    /// <summary>After <see cref="Leave"/>: whether it is worth waiting for the witnesses' answers.</summary>
    public bool IsLeaving => _claims?.AwaitsQuorum == true;

    /// <summary>The batches that are not covered yet, in the order of submission.</summary>
    public IEnumerable<VerifiedBatch> Uncovered => _stream.Role is null ? _recovery.Held : _stream.Uncovered;

    /// <summary>Batches that are not covered yet.</summary>
    public int InFlight => _stream.InFlight;

    /// <summary>Nothing more is signed, and no input changes anything.</summary>
    public bool IsEnded { get; private set; }

    /// <summary>What the journal and the witnesses have shown of earlier runs.</summary>
    public PublisherRecovery Recovery => _recovery;

    /// <summary>The current stream and those that are being finished, for the simulator's checkers.</summary>
    public IEnumerable<PublisherRole> Roles => _stream.Role is null ? _recovery.Finishing : _recovery.Finishing.Prepend(Role);

    /// <summary>Whether a batch of the current stream is covered. On any thread; a moment late at worst.</summary>
    public bool IsCovered(Slot slot) => _stream.IsCovered(slot);

    /// <summary>Verifies a witness's replies before <see cref="OnReply"/>; for a host that does so on other threads, one per witness.</summary>
    public PublishReplies RepliesOf(WitnessIndex witness) => _sessions.RepliesOf(witness);

    /// <summary>E9: the stream continues with a later committee. All connections have ended, and the host opens new ones.</summary>
    public void OnCommittee(Committee next)
    {
        _sessions = NewSessions(next);
        _opener.Sessions = _sessions;
        _stream.Role?.OnCommittee(next);
        _recovery.OnCommittee(next);
        _claims = NewClaims();
    }

    /// <summary>A session with the witness is open.</summary>
    public void OnConnected(WitnessIndex witness)
    {
        _sessions.OnConnected(witness);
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
        _sessions.OnDisconnected(witness);
        _recovery.OnDisconnected(witness);
        _stream.Role?.OnDisconnected(witness);
    }

    /// <inheritdoc cref="PublisherSessions.OnNotAdmitted"/>
    public void OnNotAdmitted(WitnessIndex witness, string? otherCluster = null) => EndWith(_sessions.OnNotAdmitted(witness, otherCluster));

    /// <summary>A witness has no place for another call of this key.</summary>
    public void OnFull(WitnessIndex witness, string why) => _sessions.OnFull(witness, why, _ticks);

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
                _stream.Role?.OnAcks(acks.Acks, _effects);
                _recovery.OnAcks(acks.Acks);
                break;
            case CertificateReply { Certificate: { } certificate }:
                On(certificate.Batch.Stream, (role, effects) => role.OnAnswer(witness, certificate, effects));
                break;
            case RefusalReply { Refusal: { } refusal }:
                _outputs.Refused(witness, refusal.Refusal);
                _recovery.OnShown(witness, refusal.Live, _stream.Role?.Header.Id);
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
        _stream.InFlight > 0 || OpenRole?.IsHandedOver != true || _callForNew is not null || !_recovery.IsIdle || IsLeaving ? 1
        : _certifiedAt + IdleTicks - _ticks is > 0 and var untilSaved ? (int)untilSaved
        : TickSchedule.Idle;

    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    public void OnTick(long nowMs)
    {
        _opener.NowMs = nowMs;
        _ticks++;
        EndWith(_sessions.WhyOutOfCalls(_ticks));
        foreach (WitnessIndex witness in Committee.Members)
        {
            foreach (QuorumCertificate tip in RepliesOf(witness).TakeTips())
            {
                OnTip(witness, tip);
            }
        }

        if (_stream.Role is null && !_recovery.IsAnswered && _ticks == _sayAt)
        {
            _sayAt *= 2;
            _outputs.Asking(_recovery.Answers, Committee.Size.Responsive);
        }

        _claims?.OnTick();
        TryOpen();
        _recovery.OnTick();
        _stream.Role?.OnTick(_effects);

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
        _stream.Submit(messages, ticket);
        Perform();
    }

    /// <summary>What has to be flushed next; null when nothing has, or a commit is under way.</summary>
    public JournalCommit? Seal() => _stream.Role is null ? null
        : _journal?.Seal(Role.Header.Incarnation, _stream.Covered, _stream.Uncovered, MustSaveCertificates);

    /// <summary>The commit was performed: what it holds may leave.</summary>
    public void OnCommitted(JournalCommit commit)
    {
        // A commit of an incarnation that was left in the meantime makes nothing of this one durable (P2).
        if (_journal!.OnDurable(commit) is { } last && last.Stream == Role.Header.Id)
        {
            _stream.OnDurable(last.Sequence);
        }

        Perform();
    }

    /// <summary>P8: signs no more batches, and releases the stream if all of them are certified.</summary>
    public void Leave()
    {
        if (IsEnded || _claims is null)
        {
            return;
        }

        IsEnded = true;
        _claims.Withdraw();
        bool isClean = _stream.InFlight == 0;
#if PLANTED
        isClean |= Planted.Is("release-with-open-batch");
#endif
        if (isClean && OpenRole is { End: null } role && _stream.Covered is { } tip && tip.Epoch == Committee.Epoch)
        {
            _claims.Release(role.Header, tip, _signer);
        }
    }

    /// <summary>Ends it. What is not covered may be covered all the same, or stays in the journal for the next start.</summary>
    /// <returns>The tickets of that, and whether the journal holds each durably.</returns>
    public IReadOnlyList<(object? Ticket, bool IsDurable)> End()
    {
        IsEnded = true;
        _recovery.End();
        return _stream.End();
    }

    /// <summary>After <see cref="End"/>, when no commit is under way: all that the journal was given becomes durable, and is proven so.</summary>
    public void CloseJournal() => _journal?.Flush();

    private PublisherRole Role => _stream.Role ?? throw new InvalidOperationException(
        "The publisher is still waiting for the witnesses to report its earlier batches.");

    private Committee Committee => _sessions.Committee;

    /// <summary>The current stream, unless a restore has closed it. Nothing of a closed one is sent, because it may be lost.</summary>
    private PublisherRole? OpenRole => _stream.Role is { } role && !Committee.HasClosed(role.Header.Incarnation) ? role : null;

    /// <summary>After a crash and a purge, a batch without its certificate would be published again.</summary>
    private bool MustSaveCertificates => _ticks - _certifiedAt >= IdleTicks && MayBePurged?.Invoke() == true;

    private PublisherSessions NewSessions(Committee committee) => new(committee, _topic, _signer.PublicKey, _scheme, _timeouts.RetiredTicks, IsCovered);

    private StreamClaims? NewClaims() => Reuse == StreamReuse.None ? null : new(_sessions, _recovery.IsOwnAndOpen, _timeouts, _random, _outputs);

    private void On(StreamId stream, Action<PublisherRole, PublisherEffects> input)
    {
        if (_stream.Role is { } role && role.Header.Id == stream)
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
        if (_stream.Role is not null || IsEnded || !_recovery.IsAnswered
            || _claims?.GoOn(_recovery.HighestCertified, Reuse == StreamReuse.Overlapping) == true)
        {
            return;
        }

        _opener.OpenFirst(_claims?.Won);
    }

    /// <summary>B5: goes on in a new stream once the restored witnesses have said what they have.</summary>
    private void LeaveClosedStream()
    {
        if (_stream.Role is null || OpenRole is not null || !_recovery.IsAnswered)
        {
            return;
        }

        Perform();
        if (_recovery.IsStateTopic)
        {
            EndWith(new PublishRefusedException(RefusalReason.Retired, _topic, "the cluster was restored from backups. Start this program again."));
        }

        if (IsEnded)
        {
            return;
        }

        _callForNew = null;
        _opener.BeginAfterRestore();
    }

    /// <summary>X5: leaves a stream that a correct witness has closed.</summary>
    private void OnPurge(WitnessIndex witness, PurgeReply told)
    {
        _sessions.OnPurge(witness, told);
        _opener.IsPurgeReported |= told.Counter > 0;
        if (IsEnded || _sessions.ClosedUpTo == 0)
        {
            return;
        }

        _recovery.OnClosed(_sessions.ClosedUpTo, _sessions.PurgedUpTo);
        if (_stream.Role is { } role && _recovery.IsClosed(role.Header.Incarnation))
        {
            // Unlike after "full", a new incarnation is sure to help, so it does not wait for a timeout.
            _callForNew = RefusalReason.Retired;
            _backoff.EndWait();
            BeginAgain();
            _recovery.OnClosed(_sessions.ClosedUpTo, _sessions.PurgedUpTo);
        }
    }

    /// <summary>What is not covered yet is a way to a certificate (W2).</summary>
    private void OnTip(WitnessIndex witness, QuorumCertificate tip) => On(tip.Batch.Stream, (role, effects) =>
    {
        if (!role.TryTip(witness, tip.Batch) && _sessions.Certificates.TryVerify(tip, out VerifiedCertificate? verified, out _))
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

        _stream.OnCovered(covered, _outputs);
        _recovery.OwnTip = Reuse == StreamReuse.None ? null : (Role.Header, _stream.Covered!);
        _backoff.OnCovered();
    }

    private void Abandon(PublishException reason)
    {
        _journal?.Abandon();
        EndWith(reason);
    }

    private void EndWith(PublishException? reason)
    {
        if (reason is null || IsEnded)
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
        if (_stream.FirstOfThisRun is { } first)
        {
            _unfinished.Add(first.Reference.Slot);
        }
    }

    /// <summary>P6: begins a new stream if the witnesses call for one, but not twice in one timeout, because many do not help.</summary>
    private void BeginAgain()
    {
        if (_callForNew is { } reason && OpenRole is not null && _backoff.TryBegin(_ticks, isFull: reason == RefusalReason.Full))
        {
            _callForNew = null;
            NoteUnfinished();
            _opener.BeginAfterRefusal(reason);
        }
    }
}
