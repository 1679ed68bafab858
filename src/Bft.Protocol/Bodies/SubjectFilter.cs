using System.Text;
using Bft.Protocol.Model;

namespace Bft.Protocol.Bodies;

/// <summary>Selects messages by subject, with the wildcards of MQTT. A subject matches if any pattern does.</summary>
/// <remarks>
/// Levels are separated by <c>/</c>. The level <c>+</c> matches exactly one level. A last level <c>#</c> matches the
/// rest, which may be nothing: <c>fx/#</c> matches <c>fx</c> and <c>fx/eur/usd</c>. A message without a subject has one
/// empty level.
/// </remarks>
internal sealed class SubjectFilter
{
    /// <summary>The maximum number of patterns in a filter.</summary>
    public const int PatternsMax = 64;

    private readonly string[] _patterns;

    /// <exception cref="ArgumentException">There is no pattern, there are too many, or one is invalid.</exception>
    public SubjectFilter(params IReadOnlyList<string> patterns)
    {
        if (WhyIllegal(patterns) is { } reason)
        {
            throw new ArgumentException(reason, nameof(patterns));
        }

        _patterns = [.. patterns];
    }

    /// <summary>The patterns, as they were given.</summary>
    public IReadOnlyList<string> Patterns => _patterns;

    /// <summary>The patterns, sorted and without duplicates. They identify the filter of a cursor.</summary>
    public IEnumerable<string> SortedPatterns => _patterns.Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal);

    /// <summary>Returns a sentence that says why these patterns make no filter, or null if they do.</summary>
    public static string? WhyIllegal(IReadOnlyList<string> patterns)
    {
        ArgumentNullException.ThrowIfNull(patterns);
        return patterns.Count is 0 or > PatternsMax
            ? $"A subject filter must have 1 to {PatternsMax} patterns."
            : patterns.Select(WhyIllegalPattern).FirstOrDefault(reason => reason is not null);
    }

    /// <summary>Tells whether any pattern matches the subject.</summary>
    public bool Matches(string subject)
    {
        ArgumentNullException.ThrowIfNull(subject);
        foreach (string pattern in _patterns)
        {
            if (Matches(pattern, subject))
            {
                return true;
            }
        }

        return false;
    }

    private static string? WhyIllegalPattern(string? pattern)
    {
        if (string.IsNullOrEmpty(pattern) || Encoding.UTF8.GetByteCount(pattern) > FormatLimits.SubjectBytesMax
            || !MessageRecord.IsUnicode(pattern))
        {
            return $"A subject pattern must be 1 to {FormatLimits.SubjectBytesMax} bytes of UTF-8.";
        }

        // A witness checks patterns from the wire, so this allocates nothing.
        bool isMisplaced = pattern.AsSpan(..^1).Contains('#');
        foreach (Range level in pattern.AsSpan().Split('/'))
        {
            isMisplaced |= pattern.AsSpan(level) is { Length: > 1 } text && text.ContainsAny('+', '#');
        }

        return isMisplaced
            ? $"The subject pattern '{PlainText.Escape(pattern)}' is invalid. A wildcard must be a whole level between "
                + "slashes, and # must be the last level, as in fx/+/usd or fx/#."
            : null;
    }

    private static bool Matches(ReadOnlySpan<char> pattern, ReadOnlySpan<char> subject)
    {
        MemoryExtensions.SpanSplitEnumerator<char> levels = subject.Split('/');
        foreach (Range wanted in pattern.Split('/'))
        {
            if (pattern[wanted] is "#")
            {
                return true;
            }

            if (!levels.MoveNext() || (pattern[wanted] is not "+" && !pattern[wanted].SequenceEqual(subject[levels.Current])))
            {
                return false;
            }
        }

#if PLANTED
        if (Crypto.Planted.Is("filter-matches-prefix"))
        {
            return true;
        }
#endif
        return !levels.MoveNext();
    }
}
