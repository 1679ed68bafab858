using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Messaging;

/// <summary>One process of a consumer group, as a pure state machine. It has no thread, clock or connection, so the simulator runs it too.</summary>
/// <remarks>
/// Every member has a <see cref="Worker"/>. One that a quorum of witnesses has seated also has a <see cref="Leader"/>, until that one's
/// term ends. The other workers reach it through the <see cref="Tunnels"/>, and its own worker directly. A consumer without a group
/// is a member that always leads, and keeps its records in a file. The host calls <see cref="Advance"/> after each input and at
/// <see cref="DueMs"/>, and serves whichever leader the member then has.
/// </remarks>
internal sealed class Member
{
    /// <summary>A leader that has lacked a quorum of seats for this long makes way for one that can reach more witnesses.</summary>
    private const long UnseatedMaxMs = 5000;

    /// <summary>The rank of a member that is elected, so that no later candidate takes its seats while it reads the records.</summary>
    private const ulong Elected = 1UL << 63;

    /// <summary>A leader outlasts its own worker by this long, so that others which stop with it need no election.</summary>
    private const long LingerMs = 1000;

    private readonly ulong _run;
    private readonly PublicKey _key;
    private readonly string _subject;
    private readonly QueueSettings _settings;
    private readonly ITunnelOutputs? _outputs;
    private long _seatedAtMs;
    private long _mayLeadAtMs;
    private long _lingersUntilMs;
    private bool _hasHadCompany; // it has worked for another leader, whose other workers may not have called yet

    /// <param name="run">A random number for this process, other than 0.</param>
    /// <param name="key">Its key.</param>
    /// <param name="subject">Names the topic of the jobs in the group's records.</param>
    /// <param name="settings">The options and limits.</param>
    /// <param name="outputs">Serves the tunnels. It is null for a consumer without a group.</param>
    public Member(ulong run, PublicKey key, string subject, QueueSettings settings, ITunnelOutputs? outputs)
    {
        _run = run;
        _key = key;
        _subject = subject;
        _settings = settings;
        _outputs = outputs;
        Worker = new Worker(run, settings, Clock);
    }

    public MemberClock Clock { get; } = new();

    public Worker Worker { get; }

    public Leader? Leader { get; private set; }

    /// <summary>It is null until <see cref="OnCommittee"/>.</summary>
    public Tunnels? Tunnels { get; private set; }

    /// <summary>Whether it has stopped, with all its results in the group's records.</summary>
    public bool IsOver => Worker.IsOver && Leader is null;

    /// <summary>When it needs its next tick, unless something else happens first.</summary>
    public long DueMs => Math.Min(Math.Min(Worker.DueMs, Tunnels?.DueMs ?? Clock.NowMs + 1000), Leader?.DueMs ?? long.MaxValue);

    private BidFrame Bid =>
        Leader is not null ? new BidFrame(Leader.Term.IsClaimed ? Leader.Term.Id.Counter : 0, Leader.Term.IsClaimed ? _run : _run | Elected)
        : Tunnels!.IsStanding && !Worker.IsOver && Clock.NowMs >= _mayLeadAtMs ? new BidFrame(0, (_run & ~Elected) | 1)
        : BidFrame.None;

    /// <summary>Sets the time. Call it before anything else.</summary>
    public void SetTime(long nowMs, long wallMs)
    {
        bool hasPassed = (nowMs, wallMs) != (Clock.NowMs, Clock.WallMs);
        Clock.NowMs = nowMs;
        Clock.WallMs = wallMs;
        if (hasPassed)
        {
            Leader?.OnTimePassed();
        }
    }

    /// <summary>Begins with a committee, or with the next one. The host has closed all calls of an earlier one.</summary>
    public void OnCommittee(CommitteeSize size)
    {
        Tunnels = new Tunnels(size, Hashes.Mix(_run) ^ (ulong)Clock.NowMs, Clock, _outputs!);
        if (Worker.Session.Route is { } route && route != FrameRoute.Local)
        {
            Worker.EndSession();
        }
    }

    /// <summary>Takes a frame that a member has signed. Returns false if it was of no use.</summary>
    public bool OnFrame(FrameRoute route, PublicKey sender, GroupFrame frame)
    {
        switch (frame)
        {
            case Greeting greeting when (route == FrameRoute.Local || !Tunnels!.IsShunned(route.Witness))
                && Worker.OnGreeting(greeting, route with { Caller = 0 }):
                if (route != FrameRoute.Local)
                {
                    Tunnels!.OnSessionBegun(route.Witness);
                    Tunnels.StopStanding();
                    _hasHadCompany = true;
                }

                return true;
            case Answer answer:
                return Worker.OnAnswer(answer);
            case Knock or Report:
                return Leader?.Workers.OnFrame(route, sender, frame) == true;
            default:
                return false;
        }
    }

    /// <summary>Ends the member's term at once, because the host cannot serve it.</summary>
    /// <param name="leader">The one that it cannot serve.</param>
    /// <param name="pauseMs">How long the member then leaves the lead to others.</param>
    public void Resign(Leader leader, long pauseMs)
    {
        leader.Term.End();
        _mayLeadAtMs = Clock.NowMs + pauseMs;
    }

    /// <summary>Acts on all inputs so far, and on the time. Returns the deliveries whose handlers must be told to stop.</summary>
    public JobDelivery[] Advance()
    {
        JobDelivery[] overruns = Worker.OnTick();
        Leader?.Advance();
        Exchange();
        ChangeLeader();
        ReviewSession();
        Exchange();
        Tunnels?.Advance(Bid, Worker.Session.Route is null && !Worker.IsOver ? Worker.Session.Knock : null);
        return overruns;
    }

    private void ChangeLeader()
    {
        bool isSeated = !_settings.IsGroup || Tunnels?.HasQuorumOfSeats == true;
        if (isSeated)
        {
            _seatedAtMs = Clock.NowMs;
        }

        if (Leader is null && isSeated && !Worker.IsOver && Clock.NowMs >= _mayLeadAtMs && Tunnels?.IsStanding != false)
        {
            Leader = new Leader(_run, _subject, _settings, Clock);
            Tunnels?.StopStanding();
        }

        if (Leader is null)
        {
            return;
        }

        Leader.MayClaim = isSeated;
        if (!Worker.IsOver)
        {
            _lingersUntilMs = Clock.NowMs + LingerMs;
        }
        else if (Clock.NowMs >= _lingersUntilMs || !(_hasHadCompany || Leader.Workers.HasOthers))
        {
            Leader.Stop();
        }

        // With other subjects than its group it cannot claim, so another leader must hear that its worker leaves.
        if (Worker.IsStopping && Leader is { Term.Phase: TermPhase.Starting, Intake.Subjects.AreRefused: true })
        {
            Resign(Leader, Workers.SilenceMs);
        }

        bool isUnseated = Clock.NowMs - _seatedAtMs > UnseatedMaxMs;
#if PLANTED
        isUnseated &= !Crypto.Planted.Is("group-leader-keeps-seats");
#endif
        bool hasLost = Leader.Term.Phase == TermPhase.Starting && Worker.Session.Route is not null;
        if (Leader.IsOver || isUnseated || hasLost)
        {
            Leader = null;
        }
    }

    private void ReviewSession()
    {
        WorkerSession session = Worker.Session;
        bool leads = Leader?.Term.IsClaimed == true;
        bool isLate = session.TakeLateness();
        if (session.Route is { } route)
        {
            bool isCurrent = route == FrameRoute.Local
                ? leads && Leader!.Term.Id == session.Term
                : !leads && Tunnels!.TermAt(route.Witness) == session.Term.Counter;
            if (isCurrent && !isLate)
            {
                return;
            }

            Tunnels?.OnSessionEnded();
            Worker.EndSession();
        }

        if (isLate && !leads)
        {
            Tunnels?.OnLate();
        }

        if (leads && !Worker.IsOver)
        {
            OnFrame(FrameRoute.Local, _key, session.Knock);
        }
    }

    /// <summary>Sends all that is due. Frames between this member's own two roles arrive at once.</summary>
    private void Exchange()
    {
        for (bool hasMoved = true; hasMoved;)
        {
            hasMoved = false;
            if (Worker.TryTakeReport() is { } report)
            {
                hasMoved |= Send(Worker.Session.Route!.Value, report);
            }

            while (Leader?.Workers.TryTakeFrame() is var (route, frame))
            {
                hasMoved |= Send(route, frame);
            }
        }
    }

    /// <summary>Returns true if the frame has changed this member.</summary>
    private bool Send(FrameRoute route, GroupFrame frame)
    {
        if (route == FrameRoute.Local)
        {
            return OnFrame(route, _key, frame);
        }

        _outputs!.Send(route, frame);
        return false;
    }
}
