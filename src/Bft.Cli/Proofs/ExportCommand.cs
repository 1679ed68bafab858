using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Proofs;

/// <summary>`bft export`: writes a topic's messages with their proofs to a file that can be verified offline.</summary>
internal static class ExportCommand
{
    private static readonly Argument<string> TopicName = new("TOPIC") { Description = "The topic to export." };

    private static readonly Option<string> Out = new("--out", "-o")
    {
        HelpName = "FILE",
        Description = "The file to write. An existing one is replaced only by a complete export. Use - for standard output.",
        Required = true,
    };

    private static readonly Option<TimeSpan?> Timeout = Options.Timeout(
        "Give up when no batch arrives for this long. Default: 60s, or 10s if no witness accepts a connection.");

    private static readonly Option<bool> NoHeads = new("--no-heads")
    {
        Description = "Leave out the witnesses' signed heads, which prove that the file is complete. "
            + "It implies --no-order. With --ordered, the export of a whole topic ends where its order has stalled.",
    };

    private static readonly Option<bool> NoOrder = new("--no-order")
    {
        Description = "Leave out the proof of an ordered topic's order. A whole export has it by default, unless the order is stalled.",
    };

    public static Command Create() => new Subcommand(
        "export", "Save a topic's messages with their proofs, for an audit with `bft verify`.", RunAsync)
    {
        Takes =
        [
            TopicName, Out, Options.Cluster, Options.Identity, Timeout, NoHeads, StartOptions.Ordered, NoOrder, .. StartOptions.All,
            .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft export orders --out orders.bft
              bft export orders --since 2026-12-01 --out - | gzip > december.bft.gz
              bft verify orders.bft --show

            The export ends at the topic's present end. It holds whole batches, so it can start a few messages early.
            It warns if a witness claims to have more and does not deliver it. Encrypted messages stay encrypted.
            Only an export without a start has heads. The command prints the verdict that `bft verify` will give the file.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        string path = session.Get(Out);
        bool isPiped = path is "-";
        SubscriptionOptions options = StartOptions.Of(session) with { UntilEnd = true, IgnoreOrder = session.Get(NoOrder) };
        string? problem = session.Get(StartOptions.From) is StartOptions.Latest ? "--from must be earliest or a position."
            : options.Ordered && session.Get(NoOrder) ? "use only one of --ordered and --no-order."
            : isPiped && session.IsJson ? "--out - and --json both need standard output."
            : isPiped && !Console.IsOutputRedirected ? "an export is binary, so it is not written to a terminal. Use a pipe or a file."
            : null;
        CommandException.ThrowIfAny(problem);
        await using Connection connection = Connection.OpenToRead(session);
        Topic topic = connection.TopicToRead(session.Get(TopicName));
        await using MissingTopic missing = new(session, connection, topic);
        await missing.WaitAsync();
        WitnessWait wait = new(session, connection, session.Get(Timeout), TimeSpan.FromSeconds(60));
        options = await wait.AskAsync(stop => StartOptions.WithPositionsAsync(session, connection, topic, options).WaitAsync(stop));
        TopicExport run = new(connection.Client) { IncludesHeads = !session.Get(NoHeads) };
        try
        {
            // Opening a named pipe waits for its reader, and cannot be cancelled.
            using PendingFile? file = isPiped ? null : await Task.Run(() => new PendingFile(path)).WaitAsync(session.Interrupted);
            await WriteAsync(session, connection, run, topic, options, file?.Stream ?? new BufferedStream(StandardOutput.Open(), 64 * 1024));
            file?.Complete();
        }
        catch (Exception error) when (error is not ClosedOutputException && FileProblem.Is(error))
        {
            throw FileProblem.Of("write the export", path, error);
        }

        if (run.WhyNoOrder is { } whyNoOrder)
        {
            Session.Warn($"warning: the export does not prove the topic's order. {whyNoOrder}");
        }

        if (run.EndsAtStall)
        {
            Session.Warn("warning: the order is stalled, so the export ends at its last position, and lacks the messages that wait.");
        }

        if (run.WhyNoHeads is { } why)
        {
            Session.Warn($"warning: the export has no heads, so it cannot prove that it is complete. {why}");
        }

        string done = $"Exported {Counted.Messages(run.Messages)} in {Counted.Batches(run.Batches)} ({Amounts.Size(run.Bytes)})";
        bool isComplete = run.Unconfirmed.Count == 0 && !run.EndsAtStall;
        done = isComplete ? $"{done}." : $"{done}, which may not be all.";
        Action<TerminalText> say = isPiped ? session.Note : session.Say;
        say(ExportSummary.FirstLineOf(run.Verdict!));
        if (isPiped)
        {
            say($"  {done}");
            return;
        }

        string cluster = session.Get(Options.Cluster) is { } named ? $" --cluster {Screen.Quoted(named)}" : "";
        say($"  {done} Check the file with: {Screen.Program} verify {Screen.Quoted(path)}{cluster}");
        ProofVerdict verdict = run.Verdict!;
        session.Event(new ExportedEvent(
            Topic: topic.Name,
            File: path,
            Messages: run.Messages,
            Batches: run.Batches,
            Bytes: run.Bytes,
            Ordered: run.IsOrdered,
            Complete: isComplete,
            Verdict: ExportSummary.NameOf(verdict.Kind),
            Reasons: verdict.Reasons.Select(reason => reason.Code),
            CompletenessProven: verdict.Kind == VerdictKind.Whole));
    }

    private static async Task WriteAsync(Session session, Connection connection, TopicExport run, Topic topic, SubscriptionOptions options, Stream output)
    {
        long seen = 0;
        bool IsWaiting() => Interlocked.Exchange(ref seen, run.Batches) == seen && !run.IsWriting;
        await using IdleTimeout idleTimeout = new(
            connection.Watch, session.Get(Timeout), TimeSpan.FromSeconds(60), IsWaiting, "no batch arrived", session.Interrupted);
        await using ProgressLine progress = new(
            session, () => $"{Amounts.Bar(run.Batches, run.BatchesExpected)}{Counted.Messages(run.Messages)}, {Amounts.Size(run.Bytes)}");
        try
        {
            await idleTimeout.ExplainingAsync(run.WriteAsync(topic.Name, output, options, idleTimeout.Token), () => "The export was not completed.");
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            session.Note("Interrupted. The export was not completed.");
            throw;
        }
    }
}
