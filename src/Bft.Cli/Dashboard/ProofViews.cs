using System.Text.Json.Nodes;
using Bft.Cli.Proofs;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's evidence, and its check of files that the user drops.</summary>
internal sealed class ProofViews(BftClient client)
{
    private const int MessagesShown = 20;

    private ClusterFile Cluster => client.Cluster;

    public async Task<JsonObject> EvidenceAsync(CancellationToken cancellationToken)
    {
        WitnessEvidence[] answers = await client.GetEvidenceAsync(cancellationToken);
        return new JsonObject
        {
            ["answering"] = answers.Count(answer => answer.Problem is null),
            ["faultyClients"] = answers.SelectMany(answer => answer.Evidence)
                .Select(piece => Cluster.ClientOf(piece.Offender)?.Name).OfType<string>()
                .Distinct(StringComparer.Ordinal).Select(PlainText.Escape).ToJson(),
            ["evidence"] = answers.SelectMany(answer => answer.Evidence).DistinctBy(piece => (piece.Offender, piece.Slot))
                .Select(ViewOf).ToJson(),
        };
    }

    public async Task<JsonObject> VerifyAsync(Stream upload, CancellationToken cancellationToken)
    {
        using MemoryStream file = new(); // bound: the server's limit on a request
        await upload.CopyToAsync(file, cancellationToken);
        ReadOnlySpan<byte> bytes = file.GetBuffer().AsSpan(0, (int)file.Length);
        file.Position = 0;
        try
        {
            return ExportReader.IsExport(bytes) ? VerifyExport(file)
                : Evidence.TryParse(Cluster.Genesis.Cluster, bytes, out Evidence? evidence) ? VerifyEvidence(evidence)
                : VerifyReceipts(file);
        }
        catch (Exception invalid) when (invalid is CommandException or InvalidDataException)
        {
            return Verdict(isValid: false, char.ToUpperInvariant(invalid.Message[0]) + invalid.Message[1..]);
        }
    }

    private JsonObject VerifyReceipts(Stream file)
    {
        ReceiptReader receipts = new(file, Cluster.Committee);
        List<JsonObject> shown = []; // bound: MessagesShown
        long count = 0;
        ReceiptContents contents = new();
        while (receipts.ReadNext() is { } verified)
        {
            List<ProvenMessage> held = contents.Add(verified);
            count += held.Count;
            shown.AddRange(held.Take(MessagesShown - shown.Count).Select(message =>
                MessageView.Of(ShownMessage.Of(verified, message), verified.Certificate, Cluster)).ToArray());
        }

        return count == 0
            ? Verdict(isValid: false, "The file is empty.")
            : Verdict(isValid: true, $"A quorum of witnesses certified {Output.Counted.Messages(count)}.", shown.ToJson());
    }

    private JsonObject VerifyExport(Stream file)
    {
        ExportReader reader = new(file, Cluster.Committee);
        long count = 0;
        while (reader.ReadNext() is { } batch)
        {
            count += batch.Count;
        }

        string extent = reader.Completeness is { } heads
            ? PlainText.Escape(string.Join(' ', new HeadReport(heads, [.. reader.Spans], Cluster).Describe()))
            : "It has no heads, so the topic may have other streams or later batches.";
        return reader.Problems.Count > 0
            ? Verdict(isValid: false, string.Join(' ', reader.Problems.Take(5).Select(problem => problem.Description)))
            : Verdict(
                isValid: true,
                $"The export has {Output.Counted.Messages(count)} of topic {PlainText.Escape(reader.Topic!.Value.Name)}. "
                + $"Each stream has no gap and is in order. {extent} {new RestoreReport(reader.Restores).Sentence}".TrimEnd());
    }

    private JsonObject VerifyEvidence(Evidence evidence) =>
        new EvidenceVerifier(Cluster.Committee, Ed25519.Instance).TryVerify(evidence, out VerifiedEvidence? verified, out RejectReason reason)
            ? Verdict(isValid: true, "The file proves a fault.", evidence: ViewOf(verified))
            : Verdict(isValid: false, $"The evidence is invalid: {RejectSentence.Of(reason)}.");

    private JsonObject ViewOf(VerifiedEvidence verified)
    {
        EvidenceReport report = EvidenceReport.Of(verified, Cluster);
        Dictionary<string, string>[] sides = verified.Evidence switch
        {
            PublisherEquivocation publisher => [SideOf(publisher.First), SideOf(publisher.Second)],
            WitnessEquivocation witness => [SideOf(witness.First, report.First), SideOf(witness.Second, report.Second)],
            _ => [],
        };
        return new JsonObject
        {
            ["sentence"] = PlainText.Escape(char.ToUpperInvariant(report.Sentence[0]) + report.Sentence[1..]),
            ["witness"] = report.Witness,
            ["isKeyRetired"] = report.IsKeyRetired,
            ["offender"] = report.Offender.ToString(),
            ["rows"] = sides[0].Select(row => new JsonArray(row.Key, row.Value, sides[1][row.Key])).ToJson(),
        };
    }

    private Dictionary<string, string> SideOf(SignedStatement signed) =>
        !BatchStatement.TryParse(Cluster.Genesis.Cluster, signed.Bytes.Span, out BatchStatement? statement, out _) ? [] : new(StringComparer.Ordinal)
        {
            ["Topic"] = PlainText.Escape(statement.Header.Topic.Name),
            ["Stream"] = statement.Header.Id.ToString(),
            ["Batch"] = statement.Sequence.ToString(),
            ["Content"] = $"{Output.Counted.Messages(statement.Body.MessageCount)}, {Output.Counted.Bytes(statement.Body.Length)}",
            ["Content hash"] = statement.Body.Root.ToString(),
            ["Batch digest"] = statement.Digest.ToString(),
            ["Signature"] = signed.Signature.ToString(),
        };

    private static Dictionary<string, string> SideOf(AckWithChain side, Digest claim) => new(StringComparer.Ordinal)
    {
        ["Stream"] = side.Ack.Leaves[0].Statement.Batch.Stream.ToString(),
        ["Acknowledged batch"] = side.Ack.Leaves[0].Statement.Batch.Sequence.ToString(),
        ["Digest in the disputed slot"] = claim.ToString(),
        ["Signature"] = side.Ack.Signature.ToString(),
    };

    private static JsonObject Verdict(bool isValid, string text, JsonArray? messages = null, JsonObject? evidence = null) =>
        new() { ["isValid"] = isValid, ["text"] = text, ["messages"] = messages, ["evidence"] = evidence };
}
