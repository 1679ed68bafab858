using System.Buffers;
using System.CommandLine;
using System.IO.Pipelines;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Messaging;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Cli.Proofs;

/// <summary>`bft verify`: what does this export, receipt or evidence prove? Offline, with nothing but cluster.yaml.</summary>
internal static class VerifyCommand
{
    private static readonly Argument<string> Proof = new("FILE")
    {
        Description = "A receipt file, an export or an evidence file. Use - for standard input.",
    };

    private static readonly Option<string?> Payload = new("--payload", "-p")
    {
        HelpName = "FILE",
        Description = "Also check that the concatenated messages equal this file, byte for byte.",
    };

    private static readonly Option<bool> Show = new("--show")
    {
        Description = "Print all messages that the file holds, each after it is verified. A large message appears as its parts.",
    };

    private static readonly Option<bool> Raw = new("--raw") { Description = "With --show, write only the payloads, byte for byte." };

    private static readonly Option<string?> ExpectedTopic = new("--topic")
    {
        HelpName = "TOPIC",
        Description = "Reject a file of any other topic.",
    };

    private static readonly Option<string[]> ExpectedPublishers = new("--publisher")
    {
        HelpName = "NAME",
        Description = "Reject a file that has messages of anybody else. It takes a client's name or key, and can be repeated.",
    };

    private static readonly Option<bool> AllowPartial = new("--allow-partial")
    {
        Description = "Exit with 0 for a genuine export that may lack messages.",
    };

    private static readonly Option<bool> RequireHeads = new("--require-heads")
    {
        Description = "Accept only an export with heads, so that a script cannot take a valid receipt for a whole topic.",
    };

    private static readonly Option<string?> DirectoryExport = new("--directory")
    {
        HelpName = "FILE",
        Description =
            "An export of the directory, from `bft export '$bft/directory'`. It names the clients that are not in cluster.yaml.",
    };

    public static Command Create() => new Subcommand(
        "verify", "Verify a receipt, an export or evidence offline, using only cluster.yaml.", RunAsync)
    {
        Takes =
        [
            Proof, WhichFirst.SecondFile, Options.Cluster, DirectoryExport, ExpectedTopic, ExpectedPublishers, OrderReport.Expected,
            Payload, Show, Raw, WhichFirst.Messages, AllowPartial, RequireHeads,
        ],
        Examples = """
            Examples:
              bft verify news.receipt --cluster cluster/cluster.yaml
              bft verify rates.receipt --cluster cluster/cluster.yaml --payload rates.log
              bft verify orders.bft --topic orders --show
              bft verify auction.bft --which-first 0:0 2:0
              bft verify bid.receipt closed.receipt --which-first
              bft verify 0001.evidence --cluster cluster/cluster.yaml
              zcat news.receipt.gz | bft verify - --cluster cluster/cluster.yaml

            The first line is the verdict. An export is whole (exit code 0) if it is all of its topic as of the time that the
            line states. It is partial (11) if it is genuine but something may be missing. A valid receipt (0) proves that a
            quorum certified its messages, and nothing about others. An invalid file gives 10, also if --show has printed some
            of its messages. With --which-first, the first line is the answer, and "not proven" gives 11.
            """,
    };

    /// <summary>A read of a pipe cannot be cancelled: a signal leaves it behind.</summary>
    private static Task RunAsync(Session session) => Task.Run(() => CheckAsync(session)).WaitAsync(session.Interrupted);

    private static async Task CheckAsync(Session session)
    {
        CommandException.ThrowIf(session.Get(Raw) && !session.Get(Show), "--raw needs --show.");
        CommandException.ThrowIf(
            session.Has(WhichFirst.Messages) && (session.Get(Show) || session.Has(Payload)), "--which-first excludes --show and --payload.");
        OrderReport.CheckOption(session);
        WhichFirst.CheckOptions(session, session.Get(Proof));
        Ed25519.EnsureStrict();
        ClusterFile cluster = ClusterFolder.Of(session).Load();
        cluster = session.Get(DirectoryExport) is { } export ? WithDirectory(session, cluster, export) : cluster;
        string path = session.Get(Proof);
        if (session.Has(WhichFirst.Messages))
        {
            WhichFirst.Run(session, VerifierOf(session, cluster, onBatch: null, onReceipt: null), path, session.Get(RequireHeads));
            return;
        }

        InputFile input = path == InputFile.StandardInput ? InputFile.OpenStandardInput() : InputFile.Open(path, "the file", ExitCode.Usage);

        // A pipe has no length, and is read once.
        PipeReader file = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 * 1024));
        await using Stream proof = file.AsStream();
        ReadOnlySequence<byte> begin = await ReadBeginningAsync(file, session.Interrupted);
        Evidence? evidence = EvidenceIn(begin, cluster);
        bool isExport = IsExport(begin);
        file.AdvanceTo(begin.Start);
        CommandException.ThrowIf(session.Get(RequireHeads) && !isExport, $"{path}: the file is no export.", ExitCode.Invalid);
        try
        {
            if (evidence is not null)
            {
                Verify(session, cluster, evidence);
                return;
            }

            using ShownProof shown = new(session, cluster, session.Get(Show) ? MessagePrinter.FormatOf(session, session.Get(Raw)) : null);
            using PayloadComparison? comparison = session.Get(Payload) is { } payload ? new PayloadComparison(payload) : null;
            ExportSummary batches = new(session, cluster, shown, comparison);
            ReceiptSummary receipts = new(session, cluster, shown, comparison);
            ProofVerifier verifier = VerifierOf(session, cluster, batches.Add, receipts.Add);
            ProofVerdict verdict;
            await using (isExport ? batches.ShowProgress(File.Exists(path) ? new FileInfo(path).Length : 0) : null)
            {
                verdict = verifier.Verify(proof);
            }

            ThrowIfInvalid(session, verdict, isExport);
            CommandException.ThrowIf(session.Get(RequireHeads) && verdict.AsOf is null, "the export has no heads.", ExitCode.Invalid);
            comparison?.Complete();
            shown.Report(isExport ? say => batches.Show(verdict, say) : say => receipts.Show(verdict, say));
            CommandException.ThrowIf(
                verdict.Kind == VerdictKind.Partial && !session.Get(AllowPartial),
                $"the export is partial ({string.Join(", ", verdict.Reasons)}). Pass --allow-partial if a part of the topic is enough.",
                ExitCode.Partial);
        }
        catch (CommandException error) when (error.Code is ExitCode.Invalid or ExitCode.Partial)
        {
            throw new CommandException(error.Code, $"{(error.HasLines ? PlainText.Escape(path) : path)}: {error.Message}") { HasLines = error.HasLines };
        }
    }

    private static ProofVerifier VerifierOf(
        Session session, ClusterFile cluster, Action<DeliveredBatch>? onBatch, Action<VerifiedReceipt>? onReceipt) => new(cluster)
        {
            Topic = session.Get(ExpectedTopic),
            Publishers = PublishersOf(session, cluster),
            Order = Digest.TryParse(session.Get(OrderReport.Expected), out Digest order) ? order : null,
            OnBatch = onBatch,
            OnReceipt = onReceipt,
        };

    private static HashSet<PublicKey>? PublishersOf(Session session, ClusterFile cluster)
    {
        if (session.Get(ExpectedPublishers) is not [_, ..] names)
        {
            return null;
        }

        Authors authors = new(cluster);
        HashSet<PublicKey> all = [];
        foreach (string name in names)
        {
            PublicKey[] keys = PublicKey.TryParse(name, out PublicKey key) ? [key] : authors.KeysOf(name);
            CommandException.ThrowIf(keys is [], $"--publisher: no key has the name '{name}'. Give its key, or add --directory.");

            // An admin can give a name to a key of its own, and that looks like a rotation.
            CommandException.ThrowIf(
                keys.Length > 1, $"--publisher: the name '{name}' has had several keys. Give those that you trust: {string.Join(", ", keys)}.");
            all.Add(keys[0]);
        }

        return all;
    }

    private static void ThrowIfInvalid(Session session, ProofVerdict verdict, bool isExport)
    {
        if (verdict.Kind != VerdictKind.Invalid)
        {
            return;
        }

        string first = verdict.Problems[0].Description;
        CommandException.ThrowIf(!isExport, char.ToLowerInvariant(first[0]) + first[1..], ExitCode.Invalid);
        foreach (ExportProblem problem in verdict.Problems)
        {
            session.Event(new ProblemEvent(
                Kind: problem.Kind.ToString().ToLowerInvariant(),
                Offset: problem.Offset,
                Message: problem.Description,
                Stream: problem.Slot?.Stream.ToString(),
                Sequence: problem.Slot?.Sequence.Value));
        }

        IEnumerable<string> lines = verdict.Problems.Select(problem => problem.Description).Prepend("the export is invalid.");
        throw new CommandException(ExitCode.Invalid, string.Join("\n  ", lines)) { HasLines = true };
    }

    /// <summary>Reads no more than it takes to tell the kind of file, because the writer of a pipe may pause.</summary>
    private static async Task<ReadOnlySequence<byte>> ReadBeginningAsync(PipeReader file, CancellationToken cancellationToken)
    {
        while (true)
        {
            ReadResult read = await file.ReadAsync(cancellationToken);
            if (read.IsCompleted || read.Buffer.Length > Evidence.LengthMax || IsExport(read.Buffer) || StartsWithReceipt(read.Buffer))
            {
                return read.Buffer;
            }

            file.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    private static bool IsExport(ReadOnlySequence<byte> file) => ExportReader.IsExport(file.Slice(0, Math.Min(16, file.Length)).ToArray());

    private static bool StartsWithReceipt(ReadOnlySequence<byte> file)
    {
        SequenceReader<byte> reader = new(file);
        return reader.TryReadLittleEndian(out int rest) && rest > 0 && rest <= reader.Remaining
            && Receipt.TryParse(file.Slice(0, Receipt.PrefixLength + rest).ToArray(), out _, out _);
    }

    private static ClusterFile WithDirectory(Session session, ClusterFile cluster, string path)
    {
        try
        {
            using FileStream file = File.OpenRead(path);
            ClusterFile read = ClientDirectory.ReadExport(cluster, file);
            if (read.Directory.CompleteAsOf is null)
            {
                string problem = $"{path} is a partial export of the directory, so names and retirements may be missing.";
                CommandException.ThrowIf(!session.Get(AllowPartial), $"{problem} Export it again, or pass --allow-partial.", ExitCode.Partial);
                Session.Warn($"warning: {problem}");
            }

            return read;
        }
        catch (Exception error) when (FileProblem.Is(error))
        {
            throw FileProblem.Of("read the directory's export", path, error);
        }
    }

    /// <summary>The file as evidence; null when it is none. A receipt's first byte is its length's lowest, so the whole file decides.</summary>
    private static Evidence? EvidenceIn(ReadOnlySequence<byte> file, ClusterFile cluster) =>
        file.Length <= Evidence.LengthMax && Evidence.TryParse(cluster.Genesis.Cluster, file.ToArray(), out Evidence? evidence) ? evidence : null;

    private static void Verify(Session session, ClusterFile cluster, Evidence evidence)
    {
        CommandException.ThrowIf(
            session.Get(Payload) is not null, "this file is evidence, which has no payload. Remove --payload.");
        CommandException.ThrowIf(
            session.Has(OrderReport.Expected) || session.Has(ExpectedTopic) || session.Has(ExpectedPublishers),
            "the file is evidence, and not the export or receipt that you expect.", ExitCode.Invalid);
        EvidenceVerifier verifier = new(cluster.Committee, Ed25519.Instance);
        if (!verifier.TryVerify(evidence, out VerifiedEvidence? verified, out RejectReason reason))
        {
            throw new CommandException(ExitCode.Invalid, $"the evidence is invalid: {RejectSentence.Of(reason)}.");
        }

        Authors authors = new(cluster);
        EvidenceReport report = EvidenceReport.Of(verified, cluster) with { Name = authors.Describe(verified.Offender) };
        report.Show(session, "verified", heldBy: []);
        authors.Explain([verified.Offender], session.Say);
    }
}
