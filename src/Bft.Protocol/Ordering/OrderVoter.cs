using Bft.Crypto;

namespace Bft.Protocol.Ordering;

/// <summary>O4 to O6 and O9: one orderer's terms and votes under one charter. It has no timers.</summary>
/// <remarks>
/// A term begins with two rounds. The leader proposes a cut, and a quorum accepts it, which is the term's opening. Each orderer
/// then commits to that cut, and to each that follows it in the leader's stream. A quorum of commits makes a cut final.
/// The voters of a final cut share a correct orderer with each later opening at its height, whose lock keeps the cut.
/// </remarks>
internal sealed class OrderVoter(OrderRecord own, ISigner signer, OrderLog log, OrderBacklog backlog, Proposals proposals)
{
    private readonly CharterChain _chain = log.Cuts.Chain;
    private readonly long[] _calls = new long[Charter.OrderersMax];
    private readonly VotedCut?[] _locks = new VotedCut?[Charter.OrderersMax];
    private readonly LatestVotes _accepts = new();
    private long? _openedTerm;
    private (long Height, int Terms) _failed;

    /// <summary>The fields of the orderer's record that this class decides.</summary>
    public OrderRecord Own { get; private set; } = own;

    /// <summary>Whether the others need the record. The caller clears it.</summary>
    public bool HasNews { get; set; }

    /// <summary>The charter that the topic's owner asks for.</summary>
    public Charter? Wanted { get; set; }

    /// <summary>B2: the streams up to this counter are closed by a restore, which may have lost any of their slots.</summary>
    public ulong ClosedUpTo { get; init; }

    public bool IsMember => Self >= 0;

    public PublicKey Leader => _chain.Charter.LeaderOf(Own.Term);

    /// <summary>Whether a quorum is known to have entered the present term.</summary>
    public bool HasQuorum => Own.Opening?.Vote.Term == Own.Term || CallOf(_chain.Charter.Quorum) >= Own.Term;

    public Replacement? Replacement => Approvals?.Signatures.Count >= _chain.Charter.Quorum ? new Replacement(Wanted!, Approvals) : null;

    private OrderVotes? Approvals => Own.Approvals?.Vote == _chain.ApprovalOf(Wanted) ? Own.Approvals : null;

    private int Self => _chain.Charter.IndexOf(signer.PublicKey);

    private Proposal? Proposed => proposals.Of(Leader, _chain.Number, Own.Term);

    /// <summary>Takes a record of this charter. Returns false if something in it is forged.</summary>
    public bool TryAdd(PublicKey sender, OrderRecord record)
    {
        if (record.Approvals is { } approvals && !TryAdd(approvals))
        {
            return false;
        }

        if (record.Opening is { } opening && IsLater(opening))
        {
            if (!_chain.IsQuorum(opening))
            {
                return false;
            }

            Own = Own with { Opening = opening };
        }

        int index = _chain.Charter.IndexOf(sender);
        if (index < 0)
        {
            return true;
        }

        _calls[index] = Math.Max(_calls[index], record.Call);
        _locks[index] = record.Commit ?? _locks[index];
        if (record.Accept is not { } accept || !IsLater(accept))
        {
            return true;
        }

        bool isValid = _accepts.TryAdd(accept, index, _chain, out OrderVotes? quorum);
        Own = Own with { Opening = quorum ?? Own.Opening };
        return isValid;
    }

    public void Approve()
    {
        if (IsMember && _chain.ApprovalOf(Wanted) is { } vote && Approvals?.Signatures.Any(one => one.Orderer == Self) != true)
        {
            TryAdd(_chain.Sign(vote, signer));
        }
    }

    public void CallForNextTerm()
    {
        if (IsMember && Own.Call == Own.Term)
        {
            Tell(Own with { Call = Own.Term + 1 });
        }
    }

    /// <summary>Takes every step that is due. Returns the cut with which this orderer opens its term, if it does so now.</summary>
    /// <param name="hasWork">Whether something waits to be ordered.</param>
    /// <param name="mayPropose">Whether the pause after this leader's last cut is over.</param>
    public Cut? Step(bool hasWork, bool mayPropose)
    {
        if (Own.Commit?.Cut.Height <= log.Cuts.Height)
        {
            Own = Own with { Commit = null };
        }

        // A leader that has restarted cannot continue its stream of proposals.
        if (hasWork && Leader == signer.PublicKey && _openedTerm != Own.Term && Own.Accept?.Vote.Term == Own.Term)
        {
            CallForNextTerm();
        }

        long before = Own.Term;
        EnterTerm();
        if (_failed.Height != log.Cuts.Height)
        {
            _failed = (log.Cuts.Height, 0);
        }
        else if (hasWork && Own.Term > before)
        {
            _failed.Terms++;
        }

        if (!IsMember || !log.IsCurrent)
        {
            return null;
        }

        bool isLeading = hasWork && Leader == signer.PublicKey && HasQuorum;
        if (isLeading && _openedTerm != Own.Term)
        {
            _openedTerm = Own.Term;
            HasNews = true;
            return LockedCut() ?? NewCut();
        }

        if (Proposed is not { } proposed)
        {
            return null;
        }

        if (Own.Opening?.Vote is not { } opening || opening.Term != Own.Term || opening.Anchor != proposed.Anchor)
        {
            Accept(proposed);
        }
        else if (Own.Commit?.Votes.Vote.Term != Own.Term)
        {
            if (IsValid(proposed.Cut, proposed.IsOpening))
            {
                Commit(proposed.Cut);
            }
            else if (isLeading && mayPropose && proposed.Cut.Height == log.Cuts.Height && NewCut() is var next && HasEffect(next))
            {
                // The leader's commit is its proposal.
                Commit(next);
            }
        }

        return null;
    }

    private bool IsLater(OrderVotes accepts) => Own.Opening is null || accepts.Vote.Term > Own.Opening.Vote.Term;

    private void Tell(OrderRecord changed)
    {
        Own = changed;
        HasNews = true;
    }

    private bool TryAdd(OrderVotes approvals)
    {
        OrderVotes all = Approvals?.With(approvals.Signatures) ?? approvals;
        if (approvals.Vote != _chain.ApprovalOf(Wanted) || all.Signatures.Count == Approvals?.Signatures.Count)
        {
            return true;
        }

        if (!_chain.AreSigned(approvals))
        {
            return false;
        }

        Tell(Own with { Approvals = all });
        return true;
    }

    /// <summary>Returns the highest term that so many orderers have called for.</summary>
    private long CallOf(int orderers) =>
        _calls.Select((call, index) => index == Self ? Own.Call : call).OrderDescending().ElementAt(orderers - 1);

    private void EnterTerm()
    {
        int callers = _chain.Charter.OneCorrect;
#if PLANTED
        callers = Planted.Is("order-one-call-is-enough") ? 1 : callers;
#endif
        long term = Math.Max(Math.Max(Own.Term, Own.Opening?.Vote.Term ?? 0), CallOf(callers));

        // A leader can end its own term by silence, so its call alone is enough.
        while (_chain.Charter.IndexOf(_chain.Charter.LeaderOf(term)) is var leader
            && (leader == Self ? Own.Call : _calls[leader]) == term + 1)
        {
            term++;
        }

        if (term > Own.Term)
        {
            HasNews |= IsMember && Own.Call < term;
            Own = Own with { Term = term, Call = Math.Max(Own.Call, term) };
        }
    }

    /// <summary>O4: a later opening at the lock's height or below proves that the lock's cut was not final before it.</summary>
    private bool Binds(VotedCut locked)
    {
#if PLANTED
        if (Planted.Is("order-ignores-lock") || Planted.Is("order-never-unlocks"))
        {
            return Planted.Is("order-never-unlocks");
        }
#endif
        return Own.Opening?.Vote is not { } opening || opening.Term <= locked.Votes.Vote.Term || opening.Height > locked.Cut.Height
            || opening.Subject == locked.Cut.Digest;
    }

    /// <summary>Another orderer's lock is only a claim, but that orderer would accept nothing else.</summary>
    private Cut? LockedCut() => _locks.Prepend(Own.Commit).OfType<VotedCut>()
        .FirstOrDefault(locked => Binds(locked) && (locked == Own.Commit || IsValid(locked.Cut, isOpening: true)))?.Cut;

    private Cut NewCut() => Replacement is { } next
        ? log.NextCut([], log.Frontier.PurgedUpTo, next)
        : log.NextCut(backlog.NextRuns(log.Frontier), Math.Max(backlog.PurgedUpTo, log.Frontier.PurgedUpTo), null);

    private bool IsValid(Cut cut, bool isOpening)
    {
        // An opening may repeat a lock on slots that this orderer can never see.
        ulong lostUpTo = isOpening ? Math.Max(backlog.PurgedUpTo, MayBeLock(cut) ? ClosedUpTo : 0) : 0;
        return cut.Height == log.Frontier.Height + 1 && backlog.Allows(cut, log.Frontier, lostUpTo) && log.Follows(cut)
            && (isOpening || HasEffect(cut)) && (cut.Replacement is not { } next || IsApproved(next));
    }

    /// <summary>O2: tells whether a correct orderer may have seen a cut's slots before a restore has lost them.</summary>
    /// <remarks>
    /// One orderer's lock looks like a faulty one's invention. But the order cannot go on without that orderer while another
    /// is down, so its word is enough once every leader has failed.
    /// </remarks>
    private bool MayBeLock(Cut cut)
    {
        bool hasStalled = _failed.Terms >= _chain.Charter.Orderers.Count;
#if PLANTED
        hasStalled = Planted.Is("order-opens-with-unseen") || (hasStalled && !Planted.Is("order-lost-lock-holds"));
#endif
        return hasStalled || Own.Commit?.Cut.Digest == cut.Digest || Own.Opening?.Vote.Subject == cut.Digest
            || _locks.Count(locked => locked?.Cut.Digest == cut.Digest) >= _chain.Charter.OneCorrect;
    }

    /// <summary>Each cut costs every orderer a record, and a leader without work is never replaced.</summary>
    private bool HasEffect(Cut cut) => cut.End > cut.First || cut.PurgedUpTo > log.Frontier.PurgedUpTo || cut.Replacement is not null;

    private bool IsApproved(Replacement next) =>
#if PLANTED
        Planted.Is("order-replaced-unapproved") ||
#endif
        (next.Approvals.Vote == _chain.ApprovalOf(next.Charter) && _chain.IsQuorum(next.Approvals));

    private void Accept(Proposal proposed)
    {
        Cut cut = proposed.Cut;
        bool hasAccepted = Own.Accept?.Vote.Term == Own.Term;
#if PLANTED
        hasAccepted &= !Planted.Is("order-accepts-twice") || Own.Accept?.Vote.Anchor == proposed.Anchor;
#endif
        bool isLockedOnOther = Own.Commit is { } locked && Binds(locked) && locked.Cut.Digest != cut.Digest;
        if (proposed.IsOpening && !hasAccepted && !isLockedOnOther && IsValid(cut, isOpening: true))
        {
            OrderVote vote = new(OrderVoteKind.Accept, _chain.Number, Own.Term, cut.Height, cut.Digest, proposed.Anchor);
            Tell(Own with { Accept = _chain.Sign(vote, signer) });
        }
    }

    private void Commit(Cut cut)
    {
        OrderVote vote = new(OrderVoteKind.Commit, _chain.Number, Own.Term, cut.Height, cut.Digest);
        Tell(Own with { Commit = new VotedCut(cut, _chain.Sign(vote, signer)) });
    }
}
