using Bft.Crypto;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// Verifies everything that is signed with the checkers' own readers, arithmetic and record of signatures. Each method
/// returns a phrase that names the invalid thing, or null if it is valid.
/// </summary>
internal sealed class OwnVerifier(RunFacts facts)
{
    private readonly HashSet<int> _validCertificates = [];
    private readonly HashSet<(Digest Batch, ulong Body)> _validBodies = [];

    public string? Original(SignedStatement original) =>
        facts.Sightings.Statement(original.Bytes.Span) is not { } seen ? "a statement that cannot be read"
        : seen.Cluster != facts.Cluster ? $"the statement of {seen.Batch} from another cluster"
        : !seen.HasLegalAncestor ? $"the statement of {seen.Batch} with an illegal predecessor"
        : seen.MessageCount > facts.Plan.MessageCountMax || seen.BodyLength > facts.Plan.BatchBytesMax
            ? $"the statement of {seen.Batch}, which exceeds the cluster's limits"
        : !facts.Signatures.Verify(seen.Publisher, original.Bytes.Span, original.Signature)
            ? $"an original of {seen.Batch} that its publisher did not sign"
        : null;

    public string? Body(ReadOnlySpan<byte> statement, ReadOnlySpan<byte> body) =>
        facts.Sightings.Statement(statement) is { } seen ? Body(seen, body) : "a statement that cannot be read";

    public string? Body(SeenStatement statement, ReadOnlySpan<byte> body)
    {
        (Digest, ulong) name = (statement.Batch.Digest, FastHash.Of(body));
        if (!_validBodies.Contains(name) && OwnBody.WhyInvalid(statement, body, facts.Plan) is { } why)
        {
            return $"a body for {statement.Batch} that {why}";
        }

        _validBodies.Add(name);
        return null;
    }

    public string? Acks(ReadOnlySpan<byte> bytes) => facts.Sightings.Bundle(bytes) is { } bundle
        ? bundle.Acks.Select(Ack).FirstOrDefault(why => why is not null)
        : "acks that cannot be read";

    public string? Certificate(ReadOnlySpan<byte> bytes)
    {
        if (facts.Sightings.Certificate(bytes) is not { } certificate)
        {
            return "a certificate that cannot be read";
        }

        if (_validCertificates.Contains(certificate.Id))
        {
            return null;
        }

        int signers = certificate.Acks.DistinctBy(ack => ack.Witness).Count();
        int quorum = facts.MembersOf(certificate.Epoch)?.Quorum ?? facts.Plan.Quorum;
        string? why = certificate.Acks.Select(Ack).FirstOrDefault(why => why is not null)
            ?? (signers < certificate.Acks.Length ? "one witness twice"
                : signers < quorum ? $"{signers} acks where {quorum} are needed"
                : null);
        if (why is null)
        {
            _validCertificates.Add(certificate.Id);
        }

        return why is null ? null : $"a certificate of {certificate.Batch} with {why}";
    }

    public string? Evidence(ReadOnlySpan<byte> bytes)
    {
        if (facts.Sightings.Evidence(bytes) is not { } seen || seen.First.Slot != seen.Second.Slot
            || seen.First.Digest == seen.Second.Digest || (seen.Publisher is null && seen.Witness < 0))
        {
            return "evidence that shows no fault";
        }

        ByteReader reader = new(Sightings.WithoutChain(bytes)[1..]);
        string? why = seen.Publisher is null
            ? WitnessSide(ref reader) ?? WitnessSide(ref reader)
            : PublisherSide(ref reader) ?? PublisherSide(ref reader);
        return why is null ? null : $"evidence with {why}";
    }

    public string? Hello(int witness, HelloFrame hello)
    {
        byte[] bytes = [.. "bft.hello\0\0\0\0\0\0\u0001"u8, .. new byte[129]];
        facts.Cluster.Digest.CopyTo(bytes.AsSpan(16));
        hello.Client.CopyTo(bytes.AsSpan(48));
        bytes[80] = (byte)witness;
        Hellos.PinOf(witness).CopyTo(bytes.AsSpan(81));
        Hellos.NonceOf(witness).CopyTo(bytes.AsSpan(113));
        return facts.Signatures.Verify(hello.Client, bytes, hello.Signature)
            ? null
            : "a hello that its client did not sign for this call";
    }

    private string? Ack(SeenAck ack) =>
        facts.MembersOf(ack.Root.Epoch) is not { } members ? $"an ack of epoch {ack.Root.Epoch}"
        : !members.Contains(ack.Witness) ? $"an ack of witness {ack.Witness}, which is not a member"
        : ack.Base > ack.Batch.Sequence.Value || ack.Batch.Sequence.Value - ack.Base >= (ulong)facts.Plan.WindowSlots
            ? $"an ack of {ack.Batch} with the illegal base {ack.Base}"
        : !ack.IsPathSound ? $"an ack of {ack.Batch} whose path does not lead to its root"
        : !facts.Sightings.IsSigned(ack.Root, ack.Signature) ? $"an ack of {ack.Batch} that W{ack.Witness} did not sign"
        : null;

    private string? PublisherSide(ref ByteReader reader) =>
        Original(new SignedStatement(reader.Take(reader.U16()).ToArray(), reader.Signature()));

    private string? WitnessSide(ref ByteReader reader)
    {
        string? why = Acks(reader.Take(reader.U32()));
        for (int links = reader.U16(); links > 0; links--)
        {
            reader.Take(reader.U16());
        }

        return why;
    }
}
