using System.Globalization;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>Evidence that holds, told to people and to programs: who is guilty, where, and the two originals.</summary>
/// <param name="Offender">The guilty key.</param>
/// <param name="Witness">The guilty witness's index; null for a publisher.</param>
/// <param name="Name">What cluster.yaml calls a guilty publisher; null when it does not know the key.</param>
/// <param name="Slot">Where two things were signed.</param>
/// <param name="Topic">The slot's topic, where the originals tell it.</param>
/// <param name="First">Digest of the first batch.</param>
/// <param name="Second">Digest of the second.</param>
internal sealed record EvidenceReport(PublicKey Offender, int? Witness, string? Name, Slot Slot, string? Topic, Digest First, Digest Second)
{
    /// <summary>The key belonged to a witness in an earlier epoch, so it says nothing about the present committee.</summary>
    public bool IsKeyRetired { get; private init; }

    private string Who => Witness is { } index ? string.Create(CultureInfo.InvariantCulture, $"witness {index}{(IsKeyRetired ? ", with a key that is now retired," : "")}") : $"publisher {Name ?? "(not in cluster.yaml)"}";

    /// <summary>One sentence.</summary>
    public string Sentence => $"{Who} signed two different batches for one slot.";

    public static EvidenceReport Of(VerifiedEvidence verified, ClusterFile cluster)
    {
        (Digest first, Digest second, string? topic) = verified.Evidence switch
        {
            PublisherEquivocation publisher => (Sha256.Hash(publisher.First.Bytes.Span), Sha256.Hash(publisher.Second.Bytes.Span), TopicOf(publisher.First, cluster)),
            WitnessEquivocation witness => (AckedDigestOf(witness.First, cluster), AckedDigestOf(witness.Second, cluster), null),
            _ => throw new InvalidOperationException($"Evidence of kind {verified.Evidence.Kind} has no report."),
        };
        return new EvidenceReport(verified.Offender, verified.Witness?.Value, cluster.NameOf(verified.Offender),
            verified.Slot, topic, first, second)
        {
            IsKeyRetired = cluster.Committee.IndexOf(verified.Offender) is null && cluster.Committee.IndexEverOf(verified.Offender) is not null,
        };
    }

    /// <param name="session">Where it is shown.</param>
    /// <param name="kind">The event's name in JSON.</param>
    /// <param name="heldBy">The witnesses that hold it; empty when it came from a file.</param>
    /// <param name="file">Where it was written to; null when it was not.</param>
    public void Show(Session session, string kind, IReadOnlyList<int> heldBy, string? file = null)
    {
        session.Event(new EvidenceEvent(
            Event: kind,
            Kind: "evidence",
            Role: Witness is null ? "publisher" : "witness",
            Offender: Offender.ToString(),
            Witness: Witness,
            KeyRetired: Witness is null ? null : IsKeyRetired,
            Name: Name,
            Topic: Topic,
            Stream: Slot.Stream.ToString(),
            Sequence: Slot.Sequence.Value,
            First: First.ToString(),
            Second: Second.ToString(),
            HeldBy: heldBy.Count > 0 ? heldBy : null,
            File: file));
        // A list is what was asked for; `bft verify` answers with its exit code, too.
        Action<TerminalText> tell = heldBy.Count > 0 ? session.Answer : session.Say;
        tell($"""
            ✓ Valid evidence: {Sentence}
              Key     {Offender}
              Slot    sequence {Slot.Sequence} of stream {Slot.Stream}{(Topic is null ? "" : $", topic {Topic}")}
              First   batch {First}
              Second  batch {Second}
              {(heldBy.Count > 0
                ? $"Held by witness {string.Join(", ", heldBy)}{(file is null ? ". Use --out to save it." : $". Saved to {file}")}"
                : "The file contains both signatures, so anyone with cluster.yaml can verify it.")}
            """);
    }

    private static string? TopicOf(SignedStatement statement, ClusterFile cluster) =>
        BatchStatement.TryParse(cluster.Genesis.Cluster, statement.Bytes.Span, out BatchStatement? batch, out _) ? batch.Header.Topic.Name : null;

    /// <summary>What the ack claims in the slot in dispute: its own batch, or what the last statement of its chain follows.</summary>
    private static Digest AckedDigestOf(AckWithChain side, ClusterFile cluster) =>
        side.Chain.Count > 0 && BatchStatement.TryParse(cluster.Genesis.Cluster, side.Chain[^1].Span, out BatchStatement? lowest, out _)
            ? lowest.Ancestor.Digest
            : side.Ack.Leaves[0].Statement.Batch.Digest;
}
