using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Why a step of a change of committee was not taken.</summary>
public enum CommitteeFailure
{
    /// <summary>The rules or a witness refuse the step.</summary>
    Refused,

    /// <summary>The change that is being built would be invalid.</summary>
    InvalidChange,

    /// <summary>The step is refused now, but would be allowed for an urgent change.</summary>
    NotUrgent,

    /// <summary>The operator's own witness did not answer, or no member did.</summary>
    Unreachable,

    /// <summary>Fewer than a quorum of members answered.</summary>
    NoQuorum,
}

/// <summary>A step of a change of committee was not taken. The message may have several lines.</summary>
public sealed class CommitteeException : BftException
{
    internal CommitteeException(CommitteeFailure failure, params IEnumerable<string> lines)
        : base(string.Join("\n  ", lines.Select(line => PlainText.Escape(line)))) => Failure = failure;

    /// <summary>The kind of cause.</summary>
    public CommitteeFailure Failure { get; }
}
