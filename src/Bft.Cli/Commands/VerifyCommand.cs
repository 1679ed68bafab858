using System.Buffers;
using System.CommandLine;
using System.IO.Pipelines;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Proofs;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Cli.Commands;

/// <summary>`bft verify`: does this receipt or this evidence hold? Offline, with nothing but cluster.yaml.</summary>
internal static class VerifyCommand
{
    private static readonly Argument<string> Proof = new("FILE")
    {
        Description = "A receipt file from `bft publish --receipt`, or an evidence file. Use - for standard input.",
    };

    private static readonly Option<string?> Payload = new("--payload", "-p")
    {
        HelpName = "FILE",
        Description = "Also check that the concatenated messages equal this file, byte for byte.",
    };

    public static Command Create(Interruption interruption)
    {
        Command command = new("verify", "Verify a receipt or evidence offline, using only cluster.yaml.") { Proof, Options.Cluster, Payload };
        HelpWithExamples.Add(command, """
            Examples:
              bft verify news.receipt --cluster cluster/cluster.yaml
              bft verify rates.receipt --cluster cluster/cluster.yaml --payload rates.log
              bft verify 0001.evidence --cluster cluster/cluster.yaml
              zcat news.receipt.gz | bft verify - --cluster cluster/cluster.yaml

            A receipt proves that a quorum of witnesses certified the messages. It does not prove that any
            subscriber read them. The exit code is 0 for a valid receipt or valid evidence, and 10 if invalid.
            """);
        Session.Bind(command, interruption, RunAsync);
        return command;
    }

    /// <summary>A read of a pipe cannot be cancelled: a signal leaves it behind.</summary>
    private static Task<ExitCode> RunAsync(Session session) => Task.Run(() => CheckAsync(session)).WaitAsync(session.Interrupted);

    private static async Task<ExitCode> CheckAsync(Session session)
    {
        Ed25519.EnsureStrict();
        ClusterFile cluster = ClusterFolder.Of(session).Load();
        string path = session.Get(Proof);
        InputFile input = path == InputFile.StandardInput ? InputFile.OpenStandardInput() : InputFile.Open(path, "the file", ExitCode.Usage);

        // A pipe has no length, and is read once.
        PipeReader file = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 * 1024));
        await using Stream receipts = file.AsStream();
        ReadResult begin = await file.ReadAtLeastAsync(Evidence.LengthMax + 1, session.Interrupted);
        Evidence? evidence = EvidenceIn(begin.Buffer, cluster);
        file.AdvanceTo(begin.Buffer.Start);
        try
        {
            return evidence is null ? Verify(session, cluster, receipts) : Verify(session, cluster, evidence);
        }
        catch (CommandException error) when (error.Code == ExitCode.Invalid)
        {
            throw new CommandException(error.Code, $"{path}: {error.Message}");
        }
    }

    /// <summary>The file as evidence; null when it is none. A receipt's first byte is its length's lowest, so the whole file decides.</summary>
    private static Evidence? EvidenceIn(ReadOnlySequence<byte> file, ClusterFile cluster) =>
        file.Length <= Evidence.LengthMax && Evidence.TryParse(cluster.Genesis.Cluster, file.ToArray(), out Evidence? evidence) ? evidence : null;

    private static ExitCode Verify(Session session, ClusterFile cluster, Evidence evidence)
    {
        if (session.Get(Payload) is not null)
        {
            throw new CommandException(ExitCode.Usage, "this file is evidence, which has no payload. Remove --payload.");
        }

        EvidenceVerifier verifier = new(cluster.Committee, Ed25519.Instance);
        if (!verifier.TryVerify(evidence, out VerifiedEvidence? verified, out RejectReason reason))
        {
            throw new CommandException(ExitCode.Invalid, $"the evidence is invalid: {RejectSentence.Of(reason)}.");
        }

        EvidenceReport.Of(verified, cluster).Show(session, "verified", heldBy: []);
        return ExitCode.Ok;
    }

    private static ExitCode Verify(Session session, ClusterFile cluster, Stream file)
    {
        ReceiptFileReader receipts = new(file);
        ReceiptVerifier verifier = new(cluster.Committee, Ed25519.Instance);
        ReceiptSummary summary = new();
        using PayloadComparison? comparison = session.Get(Payload) is { } payload ? new PayloadComparison(payload) : null;
        while (receipts.Next() is { } receipt)
        {
            session.Interrupted.ThrowIfCancellationRequested();
            if (!verifier.TryVerify(receipt, out VerifiedReceipt? verified, out RejectReason reason))
            {
                throw new CommandException(ExitCode.Invalid, $"receipt {receipts.Count} (at byte {receipts.Offset}) is invalid: {RejectSentence.Of(reason)}.");
            }

            if (summary.Add(verified, comparison) is { } repeated)
            {
                throw new CommandException(
                    ExitCode.Invalid,
                    $"receipt {receipts.Count} (at byte {receipts.Offset}) repeats message {repeated} of its batch. "
                    + "A receipt file may contain each message only once.");
            }
        }

        if (receipts.Count == 0)
        {
            throw new CommandException(ExitCode.Invalid, "the file is empty.");
        }

        comparison?.Complete();
        summary.Show(session, cluster);
        return ExitCode.Ok;
    }
}
