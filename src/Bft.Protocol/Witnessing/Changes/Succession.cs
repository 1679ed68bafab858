using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>A witness's part in changes of committee: the vote, its inventory, the take-over, and old certificates.</summary>
internal sealed class Succession
{
    private readonly Roster _roster;
    private readonly KnownStreams _streams;
    private readonly Recall _recall;
    private readonly InventoryPages _pages;
    private Ballot _ballot;
    private Confirmations? _confirmations; // null until an old certificate is shown

    public Succession(Roster roster, KnownStreams streams, Recall recall, Fetches fetches, NodeLimits limits)
    {
        (_roster, _streams, _recall) = (roster, streams, recall);
        _ballot = new Ballot(roster, streams);
        TakeOver = new TakeOver(roster, streams, recall, fetches, limits);
        _pages = new InventoryPages(streams, TakeOver.Names, limits.InventoryEntriesMax);
    }

    public Ballot Ballot => _ballot;

    public bool IsIdle => _ballot.IsIdle && TakeOver.IsIdle && _confirmations?.IsIdle != false;

    public TakeOver TakeOver { get; }

    /// <summary>The newest epoch for which the take-over is durable.</summary>
    public Epoch DurableLevel { get; private set; }

    /// <summary>The next committee, once a quorum has confirmed it.</summary>
    public Committee? Decided => _ballot.Decision is { } proof ? Committee.After(proof) : null;

    public CommitteeReport Report => new(Committee.Epoch, TakeOver.Level, TakeOver.Released, TakeOver.Read, TakeOver.PendingStreams, _ballot.Known)
    {
        Voter = _ballot.Voter,
    };

    private Committee Committee => _roster.Committee;

    /// <summary>Returns the records for a checkpoint. The chain comes first, because the others belong to its last epoch.</summary>
    public IEnumerable<WitnessRecord> Remembered() => Committee.Epoch == Epoch.Zero ? _ballot.Remembered() :
    [
        new ChainRecord(Committee),
        new TakenOverRecord(TakeOver.Level),
        .. _ballot.Remembered(),
        .. _streams.All.SelectMany(stream => stream.Witness.KeptSlots.Batches).Select(batch => new KeptRecord(batch)),
        .. _streams.All.SelectMany(stream => stream.Witness.ReservedOriginals).Select(original => new ReservedRecord(original)),
        .. _streams.All.Select(stream => stream.Witness.SetAside).OfType<BatchRef>().Select(tip => new SetAsideRecord(tip)),
    ];

    /// <summary>Adopts a later committee, at a change or in a replay.</summary>
    public void MoveTo(Committee next)
    {
        _roster.MoveTo(next);
        _recall.OnCommittee();
        (_ballot, _confirmations) = (new Ballot(_roster, _streams), null);
    }

    public void RestoreVotes(Votes votes) => _ballot.Restore(votes);

    public void RestoreTakenOver(Epoch epoch) => TakeOver.Level = DurableLevel = epoch;

    /// <summary>E2: returns a sentence that says why this witness has no vote on a proposal, or null if it has one.</summary>
    public string? WhyNoVote(Votes proposal) => proposal.Change.WhyNotAfter(Committee)
        ?? (_roster.IsMember ? null : "This witness is not a member of the present committee, so it has no vote.");

    /// <summary>E2: approves a proposal, or returns a sentence that says why not.</summary>
    public string? Approve(Votes proposal, ApprovalTerms? terms, CommitGroup open, WitnessEffects effects)
    {
        bool hasTakenOver = TakeOver.IsDone;
#if PLANTED
        hasTakenOver |= Crypto.Planted.Is("vote-before-take-over");
#endif
        return WhyNoVote(proposal)
            ?? (!hasTakenOver ? "This witness is still taking over from the previous committee. Try again when that has finished."
            : _ballot.Approve(proposal, terms, open, effects));
    }

    public void OnVotes(Votes votes, CommitGroup open, WitnessEffects effects)
    {
        if (_roster.IsMember && votes.Change.Epoch.Value == Committee.Epoch.Value + 1)
        {
            _ballot.OnVotes(votes, open, effects);
        }
    }

    /// <summary>A commit is durable, so its votes count.</summary>
    public void OnDurable(CommitGroup group, CommitGroup open, WitnessEffects effects)
    {
        DurableLevel = group.TakenOver ?? DurableLevel;
        foreach (Votes own in group.Votes)
        {
            OnVotes(own, open, effects);
        }
    }

    /// <summary>E5: returns a page, which may leave once everything that is recorded so far is durable.</summary>
    public InventoryPage? PageFor(InventoryRequest request) => request.From.Epoch == Committee.Epoch && Committee.Epoch != Epoch.Zero
        ? _pages.From(request.From, _recall.Run, TakeOver.Level)
        : null;

    /// <summary>E8: tells whether a certificate counts. If it cannot be believed yet, the peers are asked.</summary>
    public bool Believes(VerifiedCertificate certificate, WitnessEffects effects)
    {
        if (certificate.Epoch == Committee.Epoch || (TakeOver.TrustsPrevious && certificate.Epoch == Committee.Previous!.Epoch))
        {
            return true;
        }

        // B4: a restore retires no key, and a single snapshot may have the only copy of any epoch's batch.
        bool isOfSnapshot = certificate.Epoch.Value >= Committee.KeysSince.Value || TakeOver.Merge is not null;
#if PLANTED
        isOfSnapshot &= !Crypto.Planted.Is("restore-doubts-one-snapshot");
#endif
        if (isOfSnapshot)
        {
            return true;
        }

        StreamWitness? stream = _streams.Find(certificate.Batch.Stream)?.Witness;
        bool isKept = stream?.KeptSlots.IsKeptChain(certificate.Batch) == true;
#if PLANTED
        isKept = Crypto.Planted.Is("witness-trusts-old-certificates") || (isKept && !Crypto.Planted.Is("late-certificate-refused"));
#endif
        if (isKept || stream?.RecordedTip?.Sequence >= certificate.Batch.Sequence)
        {
            return true;
        }

        bool isConfirmed = (_confirmations ??= new Confirmations(IncludesCorrect)).Await(certificate.Batch);
        SendQuestions(effects);
        return isConfirmed;
    }

    public void OnAnswer(WitnessIndex peer, BatchAnswer answer, WitnessEffects effects)
    {
        _confirmations?.OnAnswer(peer, answer);
        SendQuestions(effects);
    }

    public void OnStatements(WitnessIndex peer, StatementsAnswer answer, WitnessEffects effects)
    {
        _confirmations?.OnStatements(peer, answer);
        SendQuestions(effects);
    }

    public void OnTick(CommitGroup open, WitnessEffects effects)
    {
        _ballot.OnTick(open, effects);
        TakeOver.OnTick(open, effects);
        _confirmations?.OnTick();
        foreach ((WitnessIndex peer, BatchQuestion question) in _confirmations?.TakeWalkQuestions() ?? [])
        {
            effects.CommitteeMessages.Add((peer, question));
        }

        SendQuestions(effects);
    }

    private bool IncludesCorrect(WitnessSet witnesses) => Committee.CountIn(witnesses) >= Committee.Size.OneCorrect
        || (TakeOver.TrustsPrevious && Committee.Previous!.CountIn(witnesses) >= Committee.Previous.Size.OneCorrect);

    private void SendQuestions(WitnessEffects effects)
    {
        foreach (BatchQuestion question in _confirmations?.TakeQuestions() ?? [])
        {
            effects.CommitteeMessages.AddRange(_roster.Sources.Select(peer => ((WitnessIndex?)peer, (CommitteeMessage)question)));
        }
    }
}
