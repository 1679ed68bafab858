using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Messaging;

/// <summary>Does what a <see cref="Member"/> decides. A witness is named by its place in the committee. No call may block.</summary>
internal interface ITunnelOutputs
{
    /// <summary>The host then calls <see cref="Tunnels.OnSeat"/> with each of the call's seats, and at last <see cref="Tunnels.OnClosed"/>.</summary>
    /// <remarks>A busy host may close a probe at once.</remarks>
    void Open(int witness, bool isProbe);

    /// <summary>The host passes on nothing more of that call.</summary>
    void Close(int witness);

    void Send(int witness, BidFrame bid);

    void Send(FrameRoute route, GroupFrame frame);
}

/// <summary>Q1, Q2: decides which witnesses a member calls, and whether it stands for the lead.</summary>
/// <remarks>
/// A worker keeps one call, at its <em>home</em>. While it has no session, it probes f + 1 others now and then, and closes those calls
/// soon, so that a thousand workers without a leader leave room for a candidate. A candidate or leader calls all witnesses, and bids.
/// </remarks>
internal sealed class Tunnels
{
    private const long BidEveryMs = 1000;
    private const long StandMs = 3000;
    private const long FirstProbeMs = 1000;

    /// <summary>Unanswered probes may be what keeps the witnesses too busy for an election, so they become rarer.</summary>
    private const long ProbePauseMaxMs = 16_000;

    private const long RedialMinMs = 50;
    private const long RedialMaxMs = 2000;

    private readonly MemberClock _clock;
    private readonly ITunnelOutputs _outputs;
    private readonly CommitteeSize _size;
    private readonly Link[] _links;
    private ulong _chance;
    private Link _home;
    private Link? _lastUsed;
    private int _lastProbed;
    private long _probeAtMs;
    private long _probePauseMs = WorkerSession.AnswerTimeoutMs;
    private bool _hasProbed;
    private long _standsUntilMs;
    private long _mayStandAtMs;

    /// <param name="size">The committee.</param>
    /// <param name="chance">A random number. It spreads the workers over the witnesses, and their pauses over time.</param>
    /// <param name="clock">The time.</param>
    /// <param name="outputs">Does what is decided.</param>
    public Tunnels(CommitteeSize size, ulong chance, MemberClock clock, ITunnelOutputs outputs)
    {
        _size = size;
        _chance = chance;
        _clock = clock;
        _outputs = outputs;
        _links = [.. Enumerable.Range(0, size.Count).Select(place => new Link(place))];
        _home = _links[Draw(size.Count)];
        _lastProbed = _home.Place;
        _probeAtMs = clock.NowMs + FirstProbeMs;
    }

    /// <summary>Whether a witness has offered its seat, and this member bids for it.</summary>
    public bool IsStanding => _clock.NowMs < _standsUntilMs;

    public bool HasQuorumOfSeats => _links.Count(link => link.Seat?.IsYours == true) >= _size.Quorum;

    /// <summary>Why a correct witness refuses this member, or null.</summary>
    public string? Refusal => _links.Count(link => link.Refusal is not null) >= _size.OneCorrect
        ? _links.First(link => link.Refusal is not null).Refusal
        : null;

    /// <summary>When it needs its next tick, unless something else happens first.</summary>
    public long DueMs { get; private set; }

    /// <summary>Returns the term that a witness says has its seat, or 0.</summary>
    public long TermAt(int witness) => _links[witness].Seat?.Term ?? 0;

    public void OnSeat(int witness, SeatFrame seat)
    {
        Link link = _links[witness];
        if (link == _home && link.Seat is null && !_hasProbed)
        {
            _probeAtMs = Math.Max(_probeAtMs, link.OpenedAtMs + WorkerSession.AnswerTimeoutMs);
        }

        if (link != _home)
        {
            _probePauseMs = WorkerSession.AnswerTimeoutMs;
            _probeAtMs = Math.Min(_probeAtMs, _clock.NowMs + _probePauseMs);
        }

        link.Seat = seat with { IsYours = seat.IsYours && link.Bid != BidFrame.None };
        link.UnansweredSinceMs = null;
        link.Refusal = null;
        link.ProbedUntilMs = seat.Term == 0 ? 0 : link.ProbedUntilMs;
        if (seat.IsOffered && _clock.NowMs >= _mayStandAtMs)
        {
            _standsUntilMs = _clock.NowMs + StandMs;
            _mayStandAtMs = _standsUntilMs + BidEveryMs + Draw(StandMs);
            foreach (Link other in _links)
            {
                other.RedialAtMs = 0;
            }
        }
    }

    /// <param name="witness">Its call has ended, or could not be opened.</param>
    /// <param name="refusal">Why, if another try cannot help.</param>
    public void OnClosed(int witness, string? refusal = null)
    {
        Link link = _links[witness];
        bool wasGood = link.Seat is not null && _clock.NowMs - link.OpenedAtMs > RedialMaxMs;
        link.RedialMs = wasGood ? RedialMinMs : Math.Clamp(2 * link.RedialMs, RedialMinMs, RedialMaxMs);
        link.RedialAtMs = _clock.NowMs + (link.RedialMs / 2) + Draw(link.RedialMs / 2);
        link.Refusal = refusal;
        link.Reset();
        if (link == _home)
        {
            _home = _links[(witness + 1 + Draw(_links.Length - 1)) % _links.Length];
        }
    }

    /// <summary>The member has been elected, or has found a leader.</summary>
    public void StopStanding()
    {
        _standsUntilMs = 0;
        _mayStandAtMs = Math.Min(_mayStandAtMs, _clock.NowMs + BidEveryMs);
    }

    public void OnSessionBegun(int witness)
    {
        _home = _links[witness];
        _lastUsed = _home;
        _hasProbed = false;
        _probePauseMs = WorkerSession.AnswerTimeoutMs;
        foreach (Link link in _links)
        {
            link.ProbedUntilMs = 0;
            link.Refusal = null;
        }
    }

    public void OnSessionEnded() => _probeAtMs = _clock.NowMs + WorkerSession.AnswerTimeoutMs;

    /// <summary>The home or the last session's witness may be holding frames back, so the next session must go through another.</summary>
    public void OnLate()
    {
        Link[] suspects = [_home, _lastUsed ?? _home];
        bool leavesTooFew = _links.Count(link => !IsShunned(link.Place) && !suspects.Contains(link)) < _size.OneCorrect;
        foreach (Link link in _links.Where(link => leavesTooFew || suspects.Contains(link)))
        {
            link.ShunnedUntilMs = suspects.Contains(link) ? _clock.NowMs + Workers.SilenceMs : 0;
        }

        _probeAtMs = _clock.NowMs;
    }

    public bool IsShunned(int witness) => _clock.NowMs < _links[witness].ShunnedUntilMs;

    /// <summary>Opens and closes calls, bids and knocks.</summary>
    /// <param name="bid">The member's bid, if any.</param>
    /// <param name="knock">Its worker's knock, if that has no session.</param>
    public void Advance(BidFrame bid, Knock? knock)
    {
        DueMs = IsStanding ? _standsUntilMs : long.MaxValue;
        if (knock is not null)
        {
            ProbeIfDue();
            DueMs = Math.Min(DueMs, _probeAtMs);
        }

        foreach (Link link in _links)
        {
            bool isProbed = _clock.NowMs < link.ProbedUntilMs;
            if (bid != BidFrame.None || link == _home || isProbed)
            {
                Tend(link, bid, knock);
                DueMs = Math.Min(DueMs, isProbed ? link.ProbedUntilMs : long.MaxValue);
                DueMs = Math.Min(DueMs, IsShunned(link.Place) ? link.ShunnedUntilMs : long.MaxValue);
            }
            else if (link.IsOpen)
            {
                _outputs.Close(link.Place);
                link.Reset();
            }
        }
    }

    private void Tend(Link link, BidFrame bid, Knock? knock)
    {
        if (_clock.NowMs - link.UnansweredSinceMs > Workers.SilenceMs)
        {
            _outputs.Close(link.Place);
            OnClosed(link.Place);
            DueMs = _clock.NowMs;
        }

        if (!link.IsOpen)
        {
            if (_clock.NowMs < link.RedialAtMs)
            {
                DueMs = Math.Min(DueMs, link.RedialAtMs);
                return;
            }

            link.IsOpen = true;
            link.OpenedAtMs = _clock.NowMs;
            link.UnansweredSinceMs = _clock.NowMs;
            _outputs.Open(link.Place, isProbe: bid == BidFrame.None && link != _home);
        }

        if (link.Seat is { } seat)
        {
            Bid(link, bid);
            if (knock is not null && seat is { Term: not 0, IsYours: false } && link.Knocked != (knock, seat.Term) && !IsShunned(link.Place))
            {
                link.Knocked = (knock, seat.Term);
                _outputs.Send(new FrameRoute(link.Place), knock);
            }
        }
    }

    private void Bid(Link link, BidFrame bid)
    {
        if (bid != link.Bid || (bid != BidFrame.None && _clock.NowMs - link.BidAtMs >= BidEveryMs))
        {
            link.Bid = bid;
            link.BidAtMs = _clock.NowMs;
            link.UnansweredSinceMs ??= _clock.NowMs;
            _outputs.Send(link.Place, bid);
        }

        // The witness lets a bid lapse that it has not heard, and cannot say so if the way is cut.
        if (bid == BidFrame.None || _clock.NowMs - link.UnansweredSinceMs > StandMs)
        {
            link.Seat = link.Seat! with { IsYours = false };
        }

        DueMs = Math.Min(DueMs, bid == BidFrame.None ? long.MaxValue : link.BidAtMs + BidEveryMs);
    }

    private void ProbeIfDue()
    {
        if (_clock.NowMs < _probeAtMs)
        {
            return;
        }

        // A knock may have been lost, or have come before the leader was ready for it.
        foreach (Link link in _links)
        {
            link.Knocked = default;
        }

        for (int probed = 0, passed = 0; probed < _size.OneCorrect && passed < _links.Length; passed++)
        {
            _lastProbed = (_lastProbed + 1) % _links.Length;
            if (_links[_lastProbed] != _home && !IsShunned(_lastProbed))
            {
                _links[_lastProbed].ProbedUntilMs = _clock.NowMs + WorkerSession.AnswerTimeoutMs;
                probed++;
            }
        }

        _hasProbed = true;
        _probeAtMs = _clock.NowMs + (_probePauseMs / 2) + Draw(_probePauseMs / 2);
        _probePauseMs = Math.Min(4 * _probePauseMs, ProbePauseMaxMs);
    }

    private int Draw(long limit) => (int)(Hashes.Mix(++_chance) % (ulong)limit);

    private sealed class Link(int place)
    {
        public int Place => place;

        public bool IsOpen { get; set; }

        public long OpenedAtMs { get; set; }

        /// <summary>What the witness has last said on this call, or null before its first word.</summary>
        public SeatFrame? Seat { get; set; }

        public BidFrame Bid { get; set; } = BidFrame.None;

        public long BidAtMs { get; set; }

        public long? UnansweredSinceMs { get; set; }

        public (Knock? Knock, long Term) Knocked { get; set; }

        public long ProbedUntilMs { get; set; }

        public long ShunnedUntilMs { get; set; }

        public long RedialMs { get; set; }

        public long RedialAtMs { get; set; }

        public string? Refusal { get; set; }

        public void Reset()
        {
            IsOpen = false;
            Seat = null;
            Bid = BidFrame.None;
            UnansweredSinceMs = null;
            Knocked = default;
        }
    }
}
