namespace Bft.Messaging;

/// <summary>A topic on which requests are answered, and the clients whose answers count.</summary>
/// <remarks>Every reader of a request could answer it, so the responders are always named.</remarks>
/// <param name="Topic">The topic that the responders serve.</param>
/// <param name="Responders">Their names in cluster.yaml.</param>
public sealed record Service(string Topic, params IReadOnlyList<string> Responders)
{
    /// <summary>How many responders must give the same answer. With k of them, up to k − 1 may lie.</summary>
    /// <value>From 1 to the number of responders. The default is 1, which takes the first answer.</value>
    public int Matching { get; init; } = 1;
}
