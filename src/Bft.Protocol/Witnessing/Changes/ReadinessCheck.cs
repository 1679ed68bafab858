using Bft.Protocol.Membership;

namespace Bft.Protocol.Witnessing;

/// <summary>E4: a member's own check of a change that it would confirm. Only answers to its own recent questions count.</summary>
/// <param name="roster">The member.</param>
/// <param name="streams">What the member stores, and its clock.</param>
/// <param name="proposal">The proposal.</param>
internal sealed class ReadinessCheck(Roster roster, KnownStreams streams, Votes proposal)
{
    /// <summary>An answer counts for this long after its question. Unit: milliseconds.</summary>
    internal const long AnswerLifetimeMs = 10_000;

    private const int FirstAskTicks = 10;
    private const int LaterAskTicks = 50;

    private readonly SortedDictionary<WitnessIndex, (long AskedAt, bool HasKey, long Stored)> _answers = []; // bound: one for each peer
    private long _begunAt = long.MaxValue;
    private long _askedAt;
    private long _ticks;
    private long _ownStored;
    private (long Batches, long Since) _wanted = (long.MaxValue, 0);

    public Votes Proposal => proposal;

    /// <summary>Asks the peers now and then, and judges their answers so far.</summary>
    public Readiness OnTick(WitnessEffects effects)
    {
        long now = streams.NowMs;
        if (now < _begunAt || now < _askedAt)
        {
            // After the clock has gone back, the age of earlier answers is unknown.
            (_begunAt, _ticks, _wanted) = (now, 0, (long.MaxValue, now));
            _answers.Clear();
        }

        if (_ticks % (_ticks < 2 * LaterAskTicks ? FirstAskTicks : LaterAskTicks) == 0)
        {
            (_askedAt, _ownStored) = (now, streams.StoredBatches);
            effects.CommitteeMessages.Add((null, new ReadinessQuestion(proposal, now)));
        }

        _ticks++;
        _wanted = now - _wanted.Since > Readiness.BehindMaxMs ? (Wanted(), now) : (Math.Min(_wanted.Batches, Wanted()), _wanted.Since);
        return new Readiness(roster.Committee, proposal.Change, _wanted.Batches, AnswerOf);
    }

    public void OnAnswer(WitnessIndex peer, ReadinessAnswer answer, bool hasKey)
    {
        if (answer.Possession.Change.Digest == proposal.Change.Digest && answer.AskedAtMs >= _begunAt && answer.AskedAtMs <= _askedAt)
        {
            _answers[peer] = (answer.AskedAtMs, hasKey, answer.StoredBatches);
        }
    }

    /// <summary>A faulty member can neither raise the number above this member's own, nor lower it below that of every correct one.</summary>
    private long Wanted()
    {
        CommitteeSize size = roster.Committee.Size;
        long[] claims = [_ownStored, .. _answers.Where(each => roster.Committee.Set.Contains(each.Key) && IsFresh(each.Value.AskedAt))
            .Select(each => each.Value.Stored)];
        return claims.Length < size.Responsive ? _ownStored : Math.Min(_ownStored, size.LowestCredible(claims));
    }

    private bool IsFresh(long askedAt) => streams.NowMs - askedAt <= AnswerLifetimeMs;

    private (bool HasKey, long Stored)? AnswerOf(CommitteeMember member) =>
        member.Index == roster.Self ? (roster.SignerOf(member.Key) is not null, _ownStored)
        : (roster.Committee.Set.Contains(member.Index) || roster.IsFollower(member))
            && _answers.TryGetValue(member.Index, out (long AskedAt, bool HasKey, long Stored) answer) && IsFresh(answer.AskedAt)
            ? (answer.HasKey, answer.Stored)
            : null;
}
