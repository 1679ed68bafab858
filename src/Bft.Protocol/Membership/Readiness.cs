namespace Bft.Protocol.Membership;

/// <summary>E4: whether one proposed member is ready.</summary>
internal enum MemberReadiness
{
    /// <summary>It has not answered.</summary>
    NoAnswer,

    /// <summary>It has not proved that it has the proposed key.</summary>
    NoKey,

    /// <summary>It is a newcomer that has not copied enough of the history.</summary>
    Behind,

    /// <summary>It can take over.</summary>
    Ready,
}

/// <summary>E4: whether the proposed committee could work now. Operators ask before they approve, and members before they confirm.</summary>
internal sealed class Readiness
{
    /// <summary>A newcomer must store what the members stored at most this long ago. Unit: milliseconds.</summary>
    public const long BehindMaxMs = 60_000;

    private readonly SortedDictionary<WitnessIndex, MemberReadiness> _members = []; // bound: the proposed members
    private readonly bool _isEveryNewKeyReady = true;

    /// <param name="present">The committee that votes.</param>
    /// <param name="change">A change that can follow it.</param>
    /// <param name="storedBatches">The number of batches that a newcomer must store.</param>
    /// <param name="answerOf">Returns what a proposed member has shown, or null if it has not answered.</param>
    internal Readiness(Committee present, CommitteeChange change, long storedBatches, Func<CommitteeMember, (bool HasKey, long Stored)?> answerOf)
    {
        foreach (CommitteeMember member in change.Members)
        {
            MemberReadiness state = _members[member.Index] = answerOf(member) switch
            {
                null => MemberReadiness.NoAnswer,
                (false, _) => MemberReadiness.NoKey,
                (_, long stored) when stored < storedBatches && !present.Set.Contains(member.Index) => MemberReadiness.Behind,
                _ => MemberReadiness.Ready,
            };
            if (state != MemberReadiness.Ready)
            {
                Unready = Unready.With(member.Index);
                _isEveryNewKeyReady &= present.IndexOf(member.Key) is not null;
            }
        }
    }

    /// <summary>The state of each proposed member.</summary>
    public IReadOnlyDictionary<WitnessIndex, MemberReadiness> Members => _members;

    /// <summary>The proposed members that are not ready.</summary>
    public WitnessSet Unready { get; }

    /// <summary>Tells whether the change may go ahead.</summary>
    /// <param name="isUrgent">Whether a quorum of the proposed members is enough. Otherwise each new key's holder must be ready too.</param>
    public bool Allows(bool isUrgent) =>
        _members.Count - Unready.Count >= new CommitteeSize(_members.Count).Quorum && (isUrgent || _isEveryNewKeyReady);
}
