using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Decides which jobs a member takes, and when the jobs with other subjects count as finished.</summary>
/// <remarks>
/// A pattern may be mistyped, so the other jobs stay open until the patterns are <em>settled</em>. They are settled once
/// each has matched a job, the topic's owner has named them, or the group's records show them as settled. Until then the
/// progress has only jobs that were taken, so a worker with corrected patterns can continue it. Settled patterns refuse
/// all others until a reset.
/// </remarks>
internal sealed class JobSubjects(IReadOnlyList<string>? patterns, ProgressChanges changes)
{
    /// <summary>Each gap takes room in the progress. A group that has taken jobs between so many has patterns that it means.</summary>
    public const int GapsMax = 10_000;

    private readonly string _claim = SubjectClaim.Of(patterns);
    private readonly SubjectFilter? _filter = patterns is null ? null : new SubjectFilter(patterns);
    private readonly List<SubjectFilter> _unmatched = [.. (patterns ?? []).Select(pattern => new SubjectFilter(pattern))];
    private readonly List<JobRange> _gaps = []; // the jobs that were passed over and are still open; bound: GapsMax
    private readonly Dictionary<StreamKey, int> _lastGaps = []; // bound: the same
    private bool _hasMatched;

    /// <summary>Whether the group works with other patterns. The member then takes no job, and the host must stop.</summary>
    public bool AreRefused { get; private set; }

    /// <summary>The <see cref="SubjectClaim"/> of the member's next record.</summary>
    public string Claim => AreSettled ? _claim : _hasMatched ? SubjectClaim.Unsettled + _claim : SubjectClaim.Any;

    /// <summary>A pattern that has matched no job although others were passed over, or null.</summary>
    public string? Doubtful => _gaps.Count > 0 ? _unmatched[0].Patterns[0] : null;

    private bool AreSettled => _unmatched.Count == 0;

    /// <summary>The group's records or the topic's owner have settled on the patterns with this claim.</summary>
    public void OnSettled(string claim)
    {
#if PLANTED
        claim = Crypto.Planted.Is("group-admits-other-subjects") ? _claim : claim;
#endif
        AreRefused |= claim != _claim;
        if (!AreRefused)
        {
            Settle();
        }
    }

    /// <summary>Tells whether the member takes jobs with this subject. Call it for each message, also for a finished one.</summary>
    public bool Takes(string subject)
    {
        if (_filter?.Matches(subject) == false)
        {
            return false;
        }

        _hasMatched = true;
        if (!AreSettled && !AreRefused && RemoveMatching(subject))
        {
            Settle();
        }

        return true;
    }

    /// <summary>Leaves a job with another subject open for now. Returns false if it counts as finished at once.</summary>
    public bool TryLeaveOpen(JobRange job)
    {
#if PLANTED
        if (Crypto.Planted.Is("group-typo-finishes-jobs"))
        {
            return false;
        }
#endif
        if (AreSettled)
        {
            return false;
        }

        if (_lastGaps.TryGetValue(job.Stream, out int last) && _gaps[last].To == job.From)
        {
            _gaps[last] = _gaps[last] with { To = job.To };
        }
        else if (_gaps.Count < GapsMax)
        {
            _lastGaps[job.Stream] = _gaps.Count;
            _gaps.Add(job);
        }
        else if (_hasMatched && !AreRefused)
        {
            Settle();
            return false;
        }

        return true;
    }

    /// <summary>Forgets the jobs that were passed over, because the reading begins again.</summary>
    public void Clear()
    {
        _gaps.Clear();
        _lastGaps.Clear();
    }

    /// <summary>Returns whether all patterns have matched by now.</summary>
    private bool RemoveMatching(string subject)
    {
        _unmatched.RemoveAll(pattern => pattern.Matches(subject));
        return AreSettled;
    }

    private void Settle()
    {
        _unmatched.Clear();
        foreach (JobRange gap in _gaps)
        {
            changes.Finish(gap);
        }

        Clear();
    }
}
