using System.Buffers;
using System.CommandLine;
using System.IO.Pipelines;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;

namespace Bft.Cli.Commands;

/// <summary>`bft verify`: does this receipt or this evidence hold? Offline, with nothing but cluster.yaml.</summary>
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

    private static readonly Option<bool> RequireHeads = new("--require-heads")
    {
        Description = "Reject anything but an export that the witnesses' signed heads prove to be complete.",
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
        Takes = [Proof, Options.Cluster, DirectoryExport, Payload, Show, Raw, RequireHeads, OrderReport.Expected],
        Examples = """
            Examples:
              bft verify news.receipt --cluster cluster/cluster.yaml
              bft verify rates.receipt --cluster cluster/cluster.yaml --payload rates.log
              bft verify orders.bft --show
              bft verify 0001.evidence --cluster cluster/cluster.yaml
              zcat news.receipt.gz | bft verify - --cluster cluster/cluster.yaml

            A receipt proves that a quorum of witnesses certified the messages. It does not prove that any subscriber read
            them. An export also proves the order within each stream and between linked ones. With the witnesses' heads, it
            proves that it is the whole topic as of a time, and names what a purge or retention has deleted. The exit
            code is 0 for a valid file, and 10 for an invalid one, also if --show has printed some of its messages.
            """,
    };

    /// <summary>A read of a pipe cannot be cancelled: a signal leaves it behind.</summary>
    private static Task RunAsync(Session session) => Task.Run(() => CheckAsync(session)).WaitAsync(session.Interrupted);

    private static async Task CheckAsync(Session session)
    {
        CommandException.ThrowIf(session.Get(Raw) && !session.Get(Show), "--raw needs --show.");
        OrderReport.CheckOption(session);
        Ed25519.EnsureStrict();
        ClusterFile cluster = ClusterFolder.Of(session).Load();
        cluster = session.Get(DirectoryExport) is { } export ? WithDirectory(cluster, export) : cluster;
        CommandException.ThrowIf(
            session.Get(RequireHeads) && session.Get(DirectoryExport) is not null && cluster.Directory.CompleteAsOf is null,
            "no heads prove that the directory's export is complete, so it may hide that a key is retired.", ExitCode.Invalid);
        string path = session.Get(Proof);
        InputFile input = path == InputFile.StandardInput ? InputFile.OpenStandardInput() : InputFile.Open(path, "the file", ExitCode.Usage);

        // A pipe has no length, and is read once.
        PipeReader file = PipeReader.Create(input, new StreamPipeReaderOptions(bufferSize: 64 * 1024));
        await using Stream receipts = file.AsStream();
        ReadOnlySequence<byte> begin = await ReadBeginningAsync(file, session.Interrupted);
        Evidence? evidence = EvidenceIn(begin, cluster);
        bool isExport = IsExport(begin);
        file.AdvanceTo(begin.Start);
        CommandException.ThrowIf(session.Get(RequireHeads) && !isExport, $"{path}: the file is no export.", ExitCode.Invalid);
        using StandardRecords output = new(isDurable: false);
        using MessageWriter? shown = session.Get(Show) ? new MessageWriter(output, MessagePrinter.FormatOf(session, session.Get(Raw)), cluster) : null;
        try
        {
            if (isExport)
            {
                using PayloadComparison? comparison = session.Get(Payload) is { } payload ? new PayloadComparison(payload) : null;
                ExportCheck check = new(session, cluster) { RequiresHeads = session.Get(RequireHeads) };
                await check.RunAsync(receipts, File.Exists(path) ? new FileInfo(path).Length : 0, shown, comparison);
            }
            else if (evidence is null)
            {
                Verify(session, cluster, receipts, shown);
            }
            else
            {
                Verify(session, cluster, evidence);
            }
        }
        catch (InvalidDataException error)
        {
            throw new CommandException(ExitCode.Invalid, $"{path}: {error.Message}");
        }
        catch (CommandException error) when (error.Code == ExitCode.Invalid)
        {
            throw new CommandException(error.Code, $"{(error.HasLines ? PlainText.Escape(path) : path)}: {error.Message}") { HasLines = error.HasLines };
        }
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

    private static ClusterFile WithDirectory(ClusterFile cluster, string path)
    {
        try
        {
            using FileStream file = File.OpenRead(path);
            ClusterFile read = ClientDirectory.ReadExport(cluster, file);
            if (read.Directory.LacksHistory)
            {
                Session.Warn($"warning: {path} is only a part of the directory, so names and retirements may be missing.");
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
        CommandException.ThrowIf(session.Has(OrderReport.Expected), "the file is evidence, which has no positions.", ExitCode.Invalid);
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

    private static void Verify(Session session, ClusterFile cluster, Stream file, MessageWriter? shown)
    {
        ReceiptReader receipts = new(file, cluster.Committee);
        ReceiptContents contents = new();
        ReceiptSummary summary = new(receipts, contents, new OrderReport(session, cluster));
        using PayloadComparison? comparison = session.Get(Payload) is { } payload ? new PayloadComparison(payload) : null;
        while (receipts.ReadNext() is { } verified)
        {
            session.Interrupted.ThrowIfCancellationRequested();
            summary.Add(verified, comparison);
            foreach (ProvenMessage message in contents.Add(verified))
            {
                shown?.Write(ShownMessage.Of(verified, message));
            }

            shown?.Flush();
        }

        CommandException.ThrowIf(receipts.Batches == 0, "the file is empty.", ExitCode.Invalid);
        comparison?.Complete();
        summary.Show(session, cluster, shown is null ? session.Say : session.Note);
    }
}
