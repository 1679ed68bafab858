using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Proofs;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's evidence, and its check of files that the user drops.</summary>
internal sealed class ProofViews(BftClient client)
{
    private const int MessagesShown = 20;

    private ClusterFile Cluster => client.Cluster;

    public async Task<EvidenceAnswer> EvidenceAsync(CancellationToken cancellationToken)
    {
        WitnessEvidence[] answers = await client.GetEvidenceAsync(cancellationToken);
        VerifiedEvidence[] pieces = [.. answers.SelectMany(answer => answer.Evidence)];
        return new EvidenceAnswer(
            Answering: answers.Count(answer => answer.Problem is null),
            FaultyClients: pieces.Select(piece => Cluster.ClientOf(piece.Offender)?.Name).OfType<string>()
                .Distinct(StringComparer.Ordinal).Select(PlainText.Escape),
            Evidence: pieces.DistinctBy(piece => (piece.Offender, piece.Slot)).Select(ViewOf));
    }

    public async Task<Answer> VerifyAsync(Stream upload, CancellationToken cancellationToken)
    {
        using MemoryStream file = new(); // bound: the server's limit on a request
        await upload.CopyToAsync(file, cancellationToken);
        ReadOnlySpan<byte> bytes = file.GetBuffer().AsSpan(0, (int)file.Length);
        file.Position = 0;
        return Evidence.TryParse(Cluster.Genesis.Cluster, bytes, out Evidence? evidence) ? VerifyEvidence(evidence) : VerifyProof(file);
    }

    private ProofVerdictAnswer VerifyProof(Stream file)
    {
        List<MessageRow> shown = []; // bound: MessagesShown
        ReceiptContents contents = new();
        long messages = 0;
        ProofVerdict verdict = new ProofVerifier(Cluster)
        {
            OnBatch = batch => messages += batch.Count,
            OnReceipt = receipt => shown.AddRange(contents.Add(receipt).Take(MessagesShown - shown.Count)
                .Select(message => MessageView.Of(ShownMessage.Of(receipt, message), receipt.Certificate, Cluster)).ToArray()),
        }.Verify(file);
        IEnumerable<string> details = verdict.Export is { } export
            ? DetailsOf(export, messages)
            : verdict.Problems.Skip(1).Take(4).Select(problem => problem.Description);
        return new ProofVerdictAnswer(
            Verdict: ExportSummary.NameOf(verdict.Kind),
            Text: verdict.Summary,
            Evidence: null,
            Details: details.Select(PlainText.Escape),
            Messages: verdict.Kind == VerdictKind.Valid ? shown : null);
    }

    private IEnumerable<string> DetailsOf(ExportReader export, long messages)
    {
        Authors authors = new(Cluster);
        ExportedSpan[] spans = [.. export.Spans];
        string[] names = [.. spans.Select(span => span.Header.Publisher).Distinct().Select(key => authors.Describe(key) ?? key.ToString())];
        string from = names is [] ? "" : $" of {string.Join(", ", names.Take(MessagesShown))}{(names.Length > MessagesShown ? " and others" : "")}";
        IEnumerable<string> heads = export.Completeness is null ? [] : new HeadReport(export.Completeness, spans, Cluster).Describe();
        string?[] all = [$"It has {Output.Counted.Messages(messages)}{from}.", .. heads, new RestoreReport(export.Restores).Sentence];
        return all.OfType<string>();
    }

    private EvidenceVerdictAnswer VerifyEvidence(Evidence evidence) =>
        new EvidenceVerifier(Cluster.Committee, Ed25519.Instance).TryVerify(evidence, out VerifiedEvidence? verified, out RejectReason reason)
            ? new(ExportSummary.NameOf(VerdictKind.Valid), "The file is valid evidence, and proves a fault.", ViewOf(verified))
            : new(ExportSummary.NameOf(VerdictKind.Invalid), $"The evidence is invalid: {RejectSentence.Of(reason)}.", Evidence: null);

    private EvidenceRow ViewOf(VerifiedEvidence verified)
    {
        EvidenceReport report = EvidenceReport.Of(verified, Cluster);
        Dictionary<string, string>[] sides = verified.Evidence switch
        {
            PublisherEquivocation publisher => [SideOf(publisher.First), SideOf(publisher.Second)],
            WitnessEquivocation witness => [SideOf(witness.First, report.First), SideOf(witness.Second, report.Second)],
            _ => [],
        };
        return new EvidenceRow(
            Sentence: PlainText.Escape(char.ToUpperInvariant(report.Sentence[0]) + report.Sentence[1..]),
            Witness: report.Witness,
            IsKeyRetired: report.IsKeyRetired,
            Offender: report.Offender.ToString(),
            Rows: sides[0].Select(row => new[] { row.Key, row.Value, sides[1][row.Key] }));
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

    private static Dictionary<string, string> SideOf(AckWithChain side, Digest acked) => new(StringComparer.Ordinal)
    {
        ["Stream"] = side.Ack.Leaves[0].Statement.Batch.Stream.ToString(),
        ["Acknowledged batch"] = side.Ack.Leaves[0].Statement.Batch.Sequence.ToString(),
        ["Digest in the disputed slot"] = acked.ToString(),
        ["Signature"] = side.Ack.Signature.ToString(),
    };
}
