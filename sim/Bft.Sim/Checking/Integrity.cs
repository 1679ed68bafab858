using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>A receiver delivers only what its publisher signed, byte for byte, in the topic that it reads.</summary>
internal sealed class Integrity : Checker
{
    private readonly Dictionary<BatchRef, ulong> _made = [];
    private readonly HashSet<(int Publisher, ulong Messages)> _submitted = [];

    public override string Name => "integrity";

    public override void OnBroadcast(int publisher, VerifiedBatch batch)
    {
        Facts.Sightings.Statement(batch.Statement.Statement.Bytes.Span);
        _made[batch.Reference] = FastHash.Of(batch.Body.Span);
    }

    public override void OnDelivered(int receiver, ReceivedBatch delivery, bool isPossibleRepeat)
    {
        BatchRef batch = delivery.Batch.Reference;
        ReadOnlySpan<byte> body = delivery.Batch.Body.Span;
        ulong hash = FastHash.Of(body);
#if PLANTED
        hash ^= Crypto.Planted.Is("canary-integrity") ? 1UL : 0;
#endif
        if (Facts.Sightings.Statement(delivery.Batch.Statement.Statement.Bytes.Span) is not { } statement || statement.Batch != batch)
        {
            Fail($"{NameOf(receiver)} delivered {batch}, which is not what its statement says.", receiver);
            return;
        }

        int publisher = Facts.PartyOf(statement.Publisher);
        if (statement.Topic != Facts.TopicOf(receiver))
        {
            Fail($"{NameOf(receiver)} delivered {batch} of topic '{statement.Topic.Name}'.", receiver);
        }
        else if (publisher < 0)
        {
            Fail($"{NameOf(receiver)} delivered {batch} of a publisher that there is not.", receiver);
        }
        else if (_made.TryGetValue(batch, out ulong made) ? made != hash : Facts.IsCorrect(publisher))
        {
            Fail($"{NameOf(receiver)} delivered {batch}, which {NameOf(publisher)} did not make so.", receiver, publisher);
        }
        else if (Facts.Verify.Body(statement, body) is { } wrong)
        {
            Fail($"{NameOf(receiver)} delivered {wrong}.", receiver);
        }
    }

    public override void OnSubmitted(int publisher, IReadOnlyList<Message> messages) =>
        _submitted.Add((publisher, Together(messages.Select(message => (ulong?)OwnBody.Fingerprint(message)))));

    /// <summary>R1: the application gets the messages that were submitted, and an error exactly where none decodes.</summary>
    public override void OnDecoded(int receiver, VerifiedBatch batch, IReadOnlyList<DecodedMessage> messages)
    {
        if (Facts.Sightings.Statement(batch.Statement.Statement.Bytes.Span) is not { } statement)
        {
            return;
        }

        ulong?[] decoded =
            [.. messages.Select(one => one.Error == DecodeError.None ? OwnBody.Fingerprint(one.Message) : (ulong?)null)];
        int publisher = Facts.PartyOf(statement.Publisher);
        if (!decoded.SequenceEqual(OwnBody.Messages(statement, batch.Body.Span)))
        {
            Fail($"{NameOf(receiver)} decoded other messages than {batch.Reference} holds.", receiver);
        }
        else if (Facts.IsCorrect(publisher) && !_submitted.Contains((publisher, Together(decoded))))
        {
            Fail($"{NameOf(receiver)} got messages in {batch.Reference} that {NameOf(publisher)} never submitted.",
                receiver, publisher);
        }
    }

    private static ulong Together(IEnumerable<ulong?> messages) =>
        messages.Aggregate(0UL, (hash, message) => FastHash.Of(BitConverter.GetBytes(message ?? 0), hash));
}
