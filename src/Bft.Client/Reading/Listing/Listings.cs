using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>What the witnesses report about a topic.</summary>
/// <remarks>The figures are claims and not proofs, but each lies between the claims of two correct witnesses.</remarks>
/// <param name="Topic">The topic.</param>
/// <param name="Publishers">The number of keys that have published.</param>
/// <param name="Streams">The number of streams.</param>
/// <param name="Messages">The messages that are kept. Each part of a large message counts as one.</param>
/// <param name="Bytes">The size of the batches that are kept.</param>
/// <param name="LastActivity">When the newest batch was stored, to about a second.</param>
/// <param name="IsEstimate">Whether the witnesses are still counting, so that the number of messages is an estimate.</param>
public sealed record TopicInfo(
    Topic Topic, long Publishers, long Streams, long Messages, long Bytes, DateTimeOffset LastActivity, bool IsEstimate);

/// <summary>A page of topics, in the order of their names.</summary>
/// <param name="Topics">The topics.</param>
/// <param name="Next">What to pass as <c>after</c> to get the next page, or null if this is the last.</param>
public sealed record TopicPage(IReadOnlyList<TopicInfo> Topics, string? Next);

/// <summary>What the witnesses report about the part of a stream that lies ahead of a reader.</summary>
/// <remarks><inheritdoc cref="TopicInfo" path="/remarks"/></remarks>
/// <param name="Stream">The stream.</param>
/// <param name="Publisher">Its publisher.</param>
/// <param name="Start">The first batch that the reader would get.</param>
/// <param name="End">The number of the next batch that will be certified.</param>
/// <param name="Messages">The messages that the reader would get.</param>
/// <param name="Oldest">When the first of them was stored, or null if there is none.</param>
/// <param name="IsEstimate">Whether the witnesses are still counting, so that the number of messages is an estimate.</param>
public sealed record StreamInfo(
    StreamId Stream, PublicKey Publisher, Sequence Start, Sequence End, long Messages, DateTimeOffset? Oldest, bool IsEstimate);

/// <summary>Fewer than n − f witnesses answered a question about topics or streams.</summary>
public sealed class TooFewAnswersException(string message, int answers, bool isRefusal) : BftException(message)
{
    /// <summary>The number of witnesses that answered.</summary>
    public int Answers { get; } = answers;

    /// <summary>Whether f + 1 witnesses refused the key or the topic.</summary>
    public bool IsRefusal { get; } = isRefusal;
}
