using Bft.Protocol.Bodies;

namespace Bft.Messaging;

/// <summary>Decides which jobs a member takes, and when the jobs with other subjects count as finished.</summary>
/// <remarks>
/// A pattern may be mistyped, so the other jobs stay open until the patterns are <em>settled</em>. They are settled once each has matched a
/// job under any leader, or the topic's owner has named them. Until then the progress has only jobs that were taken, so other patterns can
/// continue it if they keep those that have matched. Settled patterns refuse all others until a reset.
/// </remarks>
internal sealed class JobSubjects(IReadOnlyList<string>? patterns, ProgressChanges changes)
{
    /// <summary>Each gap takes room in the progress. A group that has taken jobs between so many has patterns that it means.</summary>
    public const int GapsMax = 10_000;

    private readonly string _claim = SubjectClaim.Of(patterns);
    private readonly SubjectFilter? _filter = patterns is null ? null : new SubjectFilter(patterns);
    private readonly Pattern[] _patterns = [.. (patterns ?? []).Distinct().Select(pattern => new Pattern(pattern))];
    private readonly List<JobRange> _gaps = []; // the jobs that were passed over and are still open; bound: GapsMax
    private readonly Dictionary<StreamKey, int> _lastGaps = []; // bound: the same
    private bool _areSettled = patterns is null or [];
    private bool _hasOtherClaim;
    private bool _lacksMatchedPattern;

    /// <summary>Whether the group works with other patterns. The member then takes no job, and the host must stop.</summary>
    public bool AreRefused => _hasOtherClaim || (_lacksMatchedPattern && !_areSettled);

    /// <summary>The <see cref="SubjectClaim"/> of the member's next record.</summary>
    public string Claim => _areSettled ? _claim
        : HasMatch ? SubjectClaim.OfMatched(_patterns.Where(pattern => pattern.HasMatched).Select(pattern => pattern.Name))
        : SubjectClaim.Any;

    /// <summary>A pattern that has matched no job although others were passed over, or null.</summary>
    public string? Doubtful => _gaps.Count > 0 ? _patterns.First(pattern => !pattern.HasMatched).Filter.Patterns[0] : null;

    private bool HasMatch => Array.Exists(_patterns, pattern => pattern.HasMatched);

    /// <summary>Takes the claim of the group's records, or of the topic's owner.</summary>
    public void OnClaim(string claim)
    {
#if PLANTED
        claim = Crypto.Planted.Is("group-admits-other-subjects") ? _claim : claim;
#endif
        if (SubjectClaim.IsSettled(claim))
        {
            _hasOtherClaim |= claim != _claim;
            if (!_hasOtherClaim)
            {
                Settle();
            }
        }
        else if (!_areSettled)
        {
            HashSet<string> names = new(SubjectClaim.MatchedIn(claim), StringComparer.Ordinal);
            _lacksMatchedPattern |= !names.IsSubsetOf(_patterns.Select(pattern => pattern.Name));
            foreach (Pattern pattern in _patterns)
            {
                NoteMatch(pattern, names.Contains(pattern.Name));
            }
        }
    }

    /// <summary>Tells whether the member takes jobs with this subject. Call it for each message, also for a finished one.</summary>
    public bool Takes(string subject)
    {
        if (_filter?.Matches(subject) == false)
        {
            return false;
        }

        if (!_areSettled)
        {
            foreach (Pattern pattern in _patterns)
            {
                NoteMatch(pattern, pattern.Filter.Matches(subject));
            }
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
        if (_areSettled)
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
        else if (HasMatch && !AreRefused)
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

    private void NoteMatch(Pattern pattern, bool isMatch)
    {
        if (!isMatch || pattern.HasMatched || AreRefused)
        {
            return;
        }

        pattern.HasMatched = true;
        if (Array.TrueForAll(_patterns, one => one.HasMatched))
        {
            Settle();
        }
    }

    private void Settle()
    {
        _areSettled = true;
        foreach (JobRange gap in _gaps)
        {
            changes.Finish(gap);
        }

        Clear();
    }

    private sealed class Pattern(string text)
    {
        public string Name { get; } = SubjectClaim.NameOf(text);

        public SubjectFilter Filter { get; } = new(text);

        public bool HasMatched { get; set; }
    }
}
