using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>W9: asks the peers, at every start, what they hold of mine, and notices that my memory is lost; holds for each peer what answers the same question.</summary>
/// <remarks>
/// A peer's highest root survives a restart here: certificates that are recorded carry roots, and what is above them is recorded when the peer's run is new, else every
/// <see cref="RecordTicks"/> at most (W9).
/// </remarks>
internal sealed class Recall(Roster roster)
{
    /// <summary>Peers that are not needed may answer for so long. Unit: milliseconds.</summary>
    private const long TimeoutMs = 10_000;

    /// <summary>The question is repeated this often: a message may be lost. Unit: ticks.</summary>
    private const int AskTicks = 25;

    private const int RecordTicks = 500;

    /// <summary>How wrong a clock may be. Unit: milliseconds.</summary>
    private const ulong ClockErrorMax = Incarnation.AheadMax / 2;

    private readonly SortedDictionary<ulong, Mark> _runs = []; // earlier ones, with the last mark replayed; one per start
    private readonly PeerRoot?[] _highest = new PeerRoot?[CommitteeSize.Max];
    private readonly PeerRoot?[] _recorded = new PeerRoot?[CommitteeSize.Max];
    private WitnessSet _answered = WitnessSet.Empty.With(roster.Self);
    private readonly Run?[] _asking = new Run?[CommitteeSize.Max]; // the run in which each peer asked last
    private Run? _replaying;
    private bool _isStarted;
    private readonly long[] _toldAt = new long[CommitteeSize.Max]; // when a question was answered
    private long _nowMs;
    private long? _sinceMs;
    private long _ticks = AskTicks;

    /// <summary>The one that goes on.</summary>
    public Run Run { get; private set; }

    /// <summary>The last commit of this run that is known durable: no root was signed under a higher mark.</summary>
    public Mark DurableMark { get; set; }

    /// <summary>Nothing that acks may be said yet.</summary>
    public bool IsAsking { get; private set; }

    /// <summary>It may have acked in any incarnation that begins now: nothing new is acked yet.</summary>
    public bool IsSilenced => Lost is { } lost && (IsOver || ClockMs <= lost.Until);

    /// <summary>What may be forgotten; null when memory was never lost.</summary>
    public LostMemoryRecord? Lost { get; private set; }

    /// <summary>The clock as an incarnation counter, also before the first tick.</summary>
    private ulong ClockMs => roster.Committee.EraStart + Math.Max((ulong)_nowMs, Run.BeganMs);

    /// <summary>S2: records that rebuild what this holds of peers and of runs, the one that goes on last.</summary>
    public IEnumerable<WitnessRecord> Remembered() =>
    [
        .. _runs.Select(run => new RunRecord(new Run(run.Key), run.Value)),
        new RunRecord(Run),
        .. _highest.OfType<PeerRoot>().Select(root => new PeerRootRecord(root.ToBundle(roster.Committee))),
        .. Lost is { } lost ? [lost] : Array.Empty<WitnessRecord>(),
    ];

    /// <summary>The name of the run that begins now: above all that are known, whatever the clock says, and another one on each copy of a disk.</summary>
    public Run NextRun(long nowMs, ushort random)
    {
        Run last = new(Math.Max(_runs.Keys.LastOrDefault(), Lost?.Before.Value ?? 0));
        Run drawn = Run.At(nowMs, random);
        return drawn > last ? drawn : last.Following(random);
    }

    /// <summary>False where an ack may have been given and forgotten.</summary>
    /// <param name="header">The stream; null for one that is not known yet.</param>
    public bool MayAckIn(StreamHeader? header)
    {
        if (!roster.IsMember || (header is not null && roster.Committee.HasClosed(header.Incarnation)))
        {
            return false;
        }

        bool isWhole = Lost is null;
#if PLANTED
        isWhole |= Crypto.Planted.Is("forgotten-acked");
#endif
        return isWhole || (header is null ? !IsSilenced : !IsOver && header.Incarnation.Counter > Lost!.Until);
    }

    /// <summary>Memory was lost long ago: what begins now is acked, though its publisher's clock be behind.</summary>
    public bool IsWholeAgain => Lost is { } lost && !IsOver && ClockMs > lost.Until + ClockErrorMax;

    /// <summary>A run's record is replayed.</summary>
    public void RestoreRun(Run run, Mark mark, bool isOver)
    {
        _runs[run.Value] = mark;
        _replaying = isOver ? null : run;
    }

    /// <summary>Some record of the run replayed last is in this commit.</summary>
    public void RestoreMark(Mark mark)
    {
        if (_replaying is { } run)
        {
            _runs[run.Value] = mark;
        }
    }

    public void RestoreRoot(AckBundle bundle) =>
        See(new PeerRoot(bundle.Root.Witness, bundle.Root.Run, bundle.Root.Mark, bundle, null));

    public void RestoreLostMemory(LostMemoryRecord record) => Lost = record;

    public void Start(Run run)
    {
        Run = run;
        _isStarted = true;
        IsAsking = roster.IsMember;
#if PLANTED
        IsAsking &= !Crypto.Planted.Is("start-asks-nobody");
#endif

        // Whatever was replayed is in the journal.
        _highest.CopyTo(_recorded, 0);
    }

    /// <summary>E12: forgets the roots of keys that are retired, and asks the new committee before the first ack.</summary>
    public void OnCommittee()
    {
        for (int peer = 0; peer < _highest.Length; peer++)
        {
            _highest[peer] = _highest[peer] is { } root && roster.MustRemember(root.Witness, root.Epoch) ? root : null;
        }

        if (Lost?.Until < roster.Committee.EraStart)
        {
            // B3: all that may be forgotten is in closed streams.
            Lost = null;
        }

        IsAsking = _isStarted && roster.IsMember;
        TryEnd(_nowMs);
    }

    /// <summary>A peer's connection opened: what I hold of it, and my question.</summary>
    public void OnPeerConnected(WitnessIndex peer, WitnessEffects effects) => Tell(peer, IsAsking && !_answered.Contains(peer) ? Run : null, _asking[peer.Value], effects);

    /// <summary>A peer says what it holds of mine, asks for the like, or answers.</summary>
    /// <returns>True when this ended the asking.</returns>
    public bool OnRecall(WitnessIndex peer, Run? asks, Run? answers, WitnessEffects effects)
    {
        // After a change all connections open at once, so an answer may find none. It is repeated when one opens.
        _asking[peer.Value] = roster.Committee.Epoch == Epoch.Zero ? null : asks ?? _asking[peer.Value];
        if (asks is { } run && _ticks - _toldAt[peer.Value] >= AskTicks / 2)
        {
            _toldAt[peer.Value] = _ticks;

            // No question with an answer, or two that ask would not stop.
            Tell(peer, null, run, effects);
        }

        if (answers == Run)
        {
            _answered = _answered.With(peer);
        }

        return TryEnd(roster.Committee.Epoch == Epoch.Zero ? _sinceMs : _nowMs);
    }

    /// <returns>True when this ended the asking.</returns>
    public bool OnTick(long nowMs, WitnessEffects effects)
    {
        if (!_isStarted)
        {
            return false;
        }

        _ticks++;
        _nowMs = nowMs;
        foreach (WitnessIndex peer in roster.Committee.Members)
        {
            if (peer == roster.Self)
            {
                continue;
            }

            Record(peer, effects);
            if (IsAsking && _ticks % AskTicks == 0 && !_answered.Contains(peer))
            {
                Tell(peer, Run, null, effects);
            }
        }

        // A clock that went back begins anew.
        _sinceMs = _sinceMs is { } since && since <= nowMs ? since : nowMs;
        return TryEnd(nowMs);
    }

    /// <summary>A verified ack's root; gives the run when it is mine and proves that I lost my memory.</summary>
    /// <param name="ack">The ack.</param>
    /// <param name="header">Its stream; null when it is not known.</param>
    public Run? See(VerifiedAck ack, StreamHeader? header)
    {
        AckRootStatement root = ack.Root.Statement;
        if (!roster.MustRemember(root.Witness, root.Epoch))
        {
            return null;
        }

        if (root.Witness != roster.Self)
        {
            See(new PeerRoot(root.Witness, root.Run, root.Mark, ack.ToBundle(), null));
        }

        return root.Witness != roster.Self || !roster.IsMember || IsRemembered(root.Run, root.Mark, header) ? null : root.Run;
    }

    /// <summary>The roots in a verified certificate; gives the run of one that is mine and proves that I lost my memory.</summary>
    /// <param name="certificate">The certificate.</param>
    /// <param name="header">Its stream; null when it is not known.</param>
    public Run? See(VerifiedCertificate certificate, StreamHeader? header)
    {
        Run? forgotten = null;
        foreach (CertificateEntry entry in certificate.Certificate.Entries)
        {
            if (!roster.MustRemember(entry.Witness, certificate.Epoch))
            {
                continue;
            }

            if (entry.Witness != roster.Self)
            {
                See(new PeerRoot(entry.Witness, entry.Run, entry.Mark, null, certificate));
            }
            else if (roster.IsMember && !IsRemembered(entry.Run, entry.Mark, header))
            {
                forgotten = entry.Run;
            }
        }

        return forgotten;
    }

    /// <summary>What was said in earlier runs is forgotten: from now on never ack where I may have acked by now.</summary>
    /// <param name="forgotten">One of them; default when none is known by name.</param>
    /// <param name="effects">Gets the record.</param>
    /// <remarks>
    /// No witness begins a stream whose incarnation is more than a day ahead of its clock (C3), and clocks are taken to be right to within half a day. A clock that was further ahead when the forgotten run began shows in its name.
    /// </remarks>
    public void LoseMemory(Run forgotten, WitnessEffects effects)
    {
        Run before = forgotten < Run ? Run : forgotten.Following();
        ulong until = Math.Max(ClockMs, roster.Committee.EraStart + before.BeganMs) + Incarnation.AheadMax + (2 * ClockErrorMax);
        Lost = new LostMemoryRecord(before, Math.Max(until, Lost?.Until ?? 0));
        effects.Records.Add(Lost);
        effects.LostMemory = Lost;
    }

    /// <summary>A forgotten run has this name or a higher one: nothing is acked before the next start, which asks again, whatever else is shown.</summary>
    private bool IsOver => Run < Lost?.Before;

    /// <summary>A root of mine is from this run or one that was replayed, and no later than its last mark; or from the time that is known to be forgotten.</summary>
    /// <remarks>
    /// This run has signed above its last mark when a virtual machine was put back to a snapshot with its memory.
    /// An earlier run that acked where nothing can be forgotten still goes on, perhaps on the machine that was given up.
    /// </remarks>
    private bool IsRemembered(Run run, Mark mark, StreamHeader? header) =>
        IsOver || (run == Run && mark <= DurableMark) || (run < Lost?.Before && !(header?.Incarnation.Counter > Lost.Until)) || (_runs.TryGetValue(run.Value, out Mark last) && mark <= last);

    private void See(PeerRoot root)
    {
        if (_highest[root.Witness.Value] is not { } held || root.Run > held.Run || (root.Run == held.Run && root.Mark > held.Mark))
        {
            _highest[root.Witness.Value] = root;
        }
    }

    private bool TryEnd(long? nowMs)
    {
        int answers = roster.Committee.CountIn(_answered);
        if (!IsAsking || answers < roster.Committee.Size.Responsive || (answers < roster.Committee.Size.Count && !(nowMs - _sinceMs >= TimeoutMs)))
        {
            return false;
        }

        IsAsking = false;
        return true;
    }

    private void Tell(WitnessIndex peer, Run? asks, Run? answers, WitnessEffects effects) =>
        effects.Recalls.Add(new PeerRecall(peer, _highest[peer.Value]?.ToBundle(roster.Committee), asks, answers));

    private void Record(WitnessIndex peer, WitnessEffects effects)
    {
        PeerRoot? highest = _highest[peer.Value];
        PeerRoot? recorded = _recorded[peer.Value];
        if (highest is not null && !ReferenceEquals(highest, recorded) && (highest.Run != recorded?.Run || _ticks % RecordTicks == 0))
        {
            _recorded[peer.Value] = highest;
            effects.Records.Add(new PeerRootRecord(highest.ToBundle(roster.Committee)));
        }
    }

    /// <summary>A peer's root, by an ack under it or by a certificate that holds one.</summary>
    private sealed record PeerRoot(WitnessIndex Witness, Run Run, Mark Mark, AckBundle? Bundle, VerifiedCertificate? Certificate)
    {
        public Epoch Epoch => Bundle?.Root.Epoch ?? Certificate!.Epoch;

        public AckBundle ToBundle(Committee of) => Bundle ?? Certificate!.AckOf(Witness, of)!.ToBundle();
    }
}
