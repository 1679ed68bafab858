using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>One witness's claim to store batches beyond the end that f + 1 witnesses confirm.</summary>
public sealed class UnconfirmedTip
{
    internal UnconfirmedTip(WitnessIndex witness, StreamId stream, Sequence first, Sequence last) =>
        (Witness, Stream, First, Last) = (witness, stream, first, last);

    /// <summary>The witness that showed the certificate.</summary>
    public WitnessIndex Witness { get; }

    /// <summary>The stream. A faulty witness may name one of another topic.</summary>
    public StreamId Stream { get; }

    /// <summary>The first batch that lies beyond the end.</summary>
    public Sequence First { get; }

    /// <summary>The last batch that the witness claims to store.</summary>
    public Sequence Last { get; }
}

/// <summary>A topic may go on beyond the end that the client has found. The witnesses that say so are faulty or too slow.</summary>
public sealed record EndUnconfirmed : ClientNotice
{
    internal EndUnconfirmed(Topic topic, IReadOnlyList<UnconfirmedTip> tips) => (Topic, Tips) = (topic, tips);

    /// <summary>The topic.</summary>
    public Topic Topic { get; }

    /// <summary>The claims. There is at least one.</summary>
    public IReadOnlyList<UnconfirmedTip> Tips { get; }

    /// <summary>Sentences for people.</summary>
    public string Description =>
        $"Reading of topic '{Topic}' may be incomplete. Witness {Tips[0].Witness} claims to store the batches {Tips[0].First} to "
        + $"{Tips[0].Last} of stream {Tips[0].Stream}, but it did not deliver them in time, and too few others confirm them. "
        + (Tips.Count > 1 ? $"There are {Tips.Count} such claims in all. " : "")
        + "Try again. If this message stays, that witness is faulty or the others cannot copy from it.";
}

/// <summary>The topic provably goes on beyond what f + 1 witnesses store, and the others do not take the missing batches.</summary>
public sealed class EndNotReachedException : SubscriptionException
{
    internal EndNotReachedException(Topic topic, Slot batch)
        : base($"The end of topic '{topic}' cannot be reached. Batch {batch.Sequence} of stream {batch.Stream} is certified, but too few "
            + "witnesses store it, and the others did not accept a copy. Check `bft status`, and try again.")
    {
    }
}
