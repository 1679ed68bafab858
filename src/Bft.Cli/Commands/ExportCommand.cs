using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Commands;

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
        "Give up when no batch arrives for this long. Default: 60s, or 10s if no witness has been reached yet.");

    public static Command Create(Interruption interruption)
    {
        Command command = new("export", "Save a topic's messages with their proofs, for an audit with `bft verify`.")
        {
            TopicName, Out, Options.Cluster, Options.Identity, Timeout,
        };
        StartOptions.AddTo(command);
        HelpWithExamples.Add(command, """
            Examples:
              bft export orders --out orders.bft
              bft export orders --since 2026-12-01 --out - | gzip > december.bft.gz
              bft verify orders.bft --show

            The export ends at the topic's present end. It holds whole batches, so it can start a few messages early.
            Encrypted messages stay encrypted.
            """);
        HostOptions.AddToClient(command);
        Session.Bind(command, interruption, RunAsync);
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        string path = session.Get(Out);
        bool isPiped = path is "-";
        SubscriptionOptions options = StartOptions.Of(session) with { UntilEnd = true };
        string? problem = session.Get(StartOptions.From) is StartOptions.AtCursor or StartOptions.Latest ? "--from must be earliest or a position."
            : isPiped && session.IsJson ? "--out - and --json both need standard output."
            : isPiped && !Console.IsOutputRedirected ? "an export is binary, so it is not written to a terminal. Use a pipe or a file."
            : null;
        ReadWindow.WidenForSingleReader();
        await using Connection connection = problem is null ? Connection.Open(session) : throw new CommandException(ExitCode.Usage, problem);
        Topic topic = connection.ReadableTopic(session.Get(TopicName));
        options = await StartOptions.WithPositionsAsync(session, connection, topic, options);
        ExportRun run = new(session, connection, session.Get(Timeout));
        try
        {
            // Opening a named pipe waits for its reader, and cannot be cancelled.
            using PendingFile? file = isPiped ? null : await Task.Run(() => new PendingFile(path)).WaitAsync(session.Interrupted);
            await run.WriteAsync(topic, options, file?.Stream ?? new BufferedStream(StandardOutput.Open(), 64 * 1024));
            file?.Complete();
        }
        catch (Exception error) when (error is not ClosedOutputException && FileProblem.Is(error))
        {
            throw FileProblem.Of("write the export", path, error);
        }

        string done = $"✓ Exported {Counted.Messages(run.Messages)} in {Counted.Batches(run.Batches)} ({Amounts.Size(run.Bytes)}).";
        if (isPiped)
        {
            session.Note(done);
            return ExitCode.Ok;
        }

        string cluster = session.Get(Options.Cluster) is { } named ? $" --cluster {Screen.Quoted(named)}" : "";
        session.Say($"{done} Check the file with: {Screen.Program} verify {Screen.Quoted(path)}{cluster}");
        session.Event("exported", fields =>
        {
            fields.WriteString("topic", topic.Name);
            fields.WriteString("file", path);
            fields.WriteNumber("messages", run.Messages);
            fields.WriteNumber("batches", run.Batches);
            fields.WriteNumber("bytes", run.Bytes);
        });
        return ExitCode.Ok;
    }
}
