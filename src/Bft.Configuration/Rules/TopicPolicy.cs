using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>The access rules and retention for the topics that match a pattern.</summary>
/// <param name="Pattern">A topic name, or a prefix followed by <c>*</c>. A lone <c>*</c> matches every topic.</param>
/// <param name="Publishers">The keys of the clients that may publish.</param>
/// <param name="Readers">The keys of the clients that may subscribe.</param>
public sealed record TopicPolicy(string Pattern, IReadOnlySet<PublicKey> Publishers, IReadOnlySet<PublicKey> Readers)
{
    /// <summary>
    /// The most bytes of certified messages that a witness keeps per topic. It deletes the oldest first.
    /// </summary>
    /// <value>The default, null, means no limit.</value>
    public long? RetainBytes { get; init; }

    /// <summary>How long a witness keeps certified messages.</summary>
    /// <value>The default, null, means forever.</value>
    public TimeSpan? RetainAge { get; init; }

    /// <summary>
    /// How long a witness keeps the signed statements and certificates of batches whose messages it has deleted.
    /// </summary>
    /// <value>At least <see cref="RetainAge"/>. The default, null, means forever.</value>
    public TimeSpan? RetainHistoryAge { get; init; }

    /// <summary>The clients, and the groups as <c>group/NAME</c>, that must be done with a message before it is deleted.</summary>
    public IReadOnlyList<string> UntilDone { get; internal init; } = [];

    /// <summary>The lists as cluster.yaml has them, because they may name clients of the directory.</summary>
    internal IReadOnlyList<string>? PublisherNames { get; init; }

    internal IReadOnlyList<string>? ReaderNames { get; init; }

    /// <summary>How well the pattern fits: longer is better, a whole name best; below 0 when it does not cover the topic.</summary>
    internal int FitOf(Topic topic) =>
        Pattern.EndsWith('*') ? (topic.Name.StartsWith(Pattern.AsSpan(0, Pattern.Length - 1), StringComparison.Ordinal) ? Pattern.Length - 1 : -1)
        : string.Equals(Pattern, topic.Name, StringComparison.Ordinal) ? int.MaxValue
        : -1;
}
