using Bft.Crypto;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>Names messages by their content, so that a batch is recognised when a new incarnation repeats it.</summary>
internal static class PayloadKeys
{
    /// <summary>A key for each message and its publisher. A message that does not decode is named by its body.</summary>
    public static List<UInt128> Of(RunFacts facts, VerifiedBatch batch)
    {
        if (facts.Sightings.Statement(batch.Statement.Statement.Bytes.Span) is not { } statement)
        {
            return [];
        }

        Span<byte> key = stackalloc byte[PublicKey.Length];
        statement.Publisher.CopyTo(key);
        ulong publisher = FastHash.Of(key);
        return [.. OwnBody.Messages(statement, batch.Body.Span)
            .Select(message => new UInt128(publisher, message ?? FastHash.Of(batch.Body.Span)))];
    }
}
