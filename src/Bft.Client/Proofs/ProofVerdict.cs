namespace Bft.Client;

/// <summary>What a file proves.</summary>
public enum VerdictKind
{
    /// <summary>Something in it is forged or damaged, or is not what the caller expects.</summary>
    Invalid,

    /// <summary>All in the export is genuine, but it is not known to be the whole topic.</summary>
    Partial,

    /// <summary>The export is the whole topic as of a time.</summary>
    Whole,

    /// <summary>The receipts are genuine. A receipt says nothing about the rest of its topic, so it is never whole.</summary>
    Valid,
}

/// <summary>The verdict on an export or a file of receipts.</summary>
public sealed class ProofVerdict
{
    internal ProofVerdict(VerdictKind kind, string summary)
    {
        Kind = kind;
        Summary = summary;
    }

    /// <summary>The verdict itself.</summary>
    public VerdictKind Kind { get; }

    /// <summary>One line for an auditor: which topic it is, as of when, and what may be missing.</summary>
    public string Summary { get; }

    /// <summary>Why an export is partial. It is empty for any other verdict.</summary>
    public IReadOnlyList<PartialReason> Reasons { get; internal init; } = [];

    /// <summary>Why the file is invalid. It is empty for any other verdict.</summary>
    public IReadOnlyList<ExportProblem> Problems { get; private init; } = [];

    /// <summary>The time of an export's heads, or null without them. An old export stays whole, so check this.</summary>
    public DateTimeOffset? AsOf { get; internal init; }

    /// <summary>The finished reader of a whole or partial export that was verified, with its streams, heads and order.</summary>
    public ExportReader? Export { get; internal set; }

    /// <inheritdoc/>
    public override string ToString() => Summary;

    internal static ProofVerdict Of(IReadOnlyList<ExportProblem> problems) =>
        new(VerdictKind.Invalid, $"The file is invalid. {problems[0].Description}") { Problems = problems };
}
