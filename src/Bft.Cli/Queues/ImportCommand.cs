using System.CommandLine;
using System.Text.Json;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>`bft queues import`: declares at a gateway what RabbitMQ has exported.</summary>
internal static class ImportCommand
{
    private const int FileBytesMax = 256 << 20;

    private static readonly Argument<string> FileName =
        new("FILE") { Description = "RabbitMQ's definitions.json, or - for standard input." };
    private static readonly Option<bool> DryRun = new("--dry-run") { Description = "Only check the file. This needs no gateway." };

    public static Command Create() => new Subcommand(
        "import", "Declare the exchanges, queues and bindings of RabbitMQ's definitions.json at a gateway.", RunAsync)
    {
        Takes = [FileName, AmqpCaller.Url, DryRun, AmqpCaller.Timeout],
        Examples = """
            Examples:
              rabbitmqctl export_definitions "$PWD/definitions.json"
              bft queues import definitions.json --dry-run
              bft queues import definitions.json --url amqps://admin:secret@gateway.example.org

            Each entry goes to the virtual host that it names, or else to that of the URL. Queues and exchanges get what
            their policies say. If that is not possible, the import changes nothing and exits with 10. Otherwise it names
            all that it leaves out, such as users, and exits with 10 if that is an exchange, a queue or a binding. It
            deletes nothing, and can be repeated.
            """,
    };

    private static async Task<ExitCode> RunAsync(Session session)
    {
        string usual = AmqpCaller.VhostOf(session);
        List<Definition> all = await ReadAsync(session, usual);
        IGrouping<string, Definition>[] vhosts = session.Get(DryRun) ? []
            : [.. all.Where(one => !one.Declaration.IsEmpty || one.Veto is not null).GroupBy(one => one.Vhost ?? usual, StringComparer.Ordinal)];
        foreach (IGrouping<string, Definition> vhost in vhosts)
        {
            await GatewayImport.CheckAsync(session, vhost);
        }

        ThrowIfVetoed(session, all);
        await DeclareAsync(session, vhosts, all.Count(one => one is { Obstacle: null, Declaration.IsEmpty: false }));
        foreach (Definition one in all)
        {
            Report(session, one);
        }

        ReportSums(session, all);
        return all.Exists(one => one is { Declaration.IsEmpty: false, Obstacle: not null }) ? ExitCode.Invalid : ExitCode.Ok;
    }

    private static async Task<List<Definition>> ReadAsync(Session session, string usualVhost)
    {
        string path = session.Get(FileName);
        CommandException.ThrowIf(
            path.Contains("://", StringComparison.Ordinal), "FILE must be a file, and not a URL. Name the gateway with --url.");
        await using InputFile file =
            path == InputFile.StandardInput ? InputFile.OpenStandardInput() : InputFile.Open(path, "the definitions", ExitCode.Usage);
        try
        {
            return DefinitionsFile.Parse(
                await InputFile.ReadAllAsync(file, FileBytesMax, session.Interrupted)
                    ?? throw new JsonException("It is larger than 256 MiB."),
                usualVhost);
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            throw new CommandException(ExitCode.Invalid, $"{path} is no export of RabbitMQ's definitions. {error.Message}");
        }
    }

    private static void ThrowIfVetoed(Session session, List<Definition> all)
    {
        List<Definition> vetoed = all.FindAll(one => one.Veto is not null);
        foreach (Definition one in vetoed)
        {
            session.Answer($"The {one} stops the import. {one.Veto}");
            session.Event(DefinitionEvent.Of("refused", one) with { Reason = one.Veto });
        }

        CommandException.ThrowIf(
            vetoed.Count > 0,
            $"nothing {(session.Get(DryRun) ? "would be" : "was")} imported, because {Counted.Of(vetoed.Count, "entry", "entries")} "
            + "would not work as at RabbitMQ.",
            ExitCode.Invalid);
    }

    private static async Task DeclareAsync(Session session, IGrouping<string, Definition>[] vhosts, int count)
    {
        int done = 0;
        await using ProgressLine progress = new(
            session, () => $"{Amounts.Number(done)} of {Amounts.Number(count)} declared", isHidden: vhosts is []);
        foreach (IGrouping<string, Definition> vhost in vhosts)
        {
            await GatewayImport.DeclareAsync(session, vhost, () => done++);
        }
    }

    private static void Report(Session session, Definition one)
    {
        if (one.Obstacle is { } reason)
        {
            session.Answer($"The {one} is left out. {reason}");
            session.Event(DefinitionEvent.Of("left-out", one) with { Reason = reason });
            return;
        }

        foreach ((string argument, FieldValue value) in one.Policy.Entries)
        {
            string text = WireText.ToUnicode(value.ToString());
            session.Say($"The {one} gets {argument} '{text}', as at RabbitMQ.");
            session.Event(DefinitionEvent.Of("policy", one) with { Argument = argument, Value = text });
        }

        foreach (string argument in one.Ignored)
        {
            session.Answer($"The argument {argument} of the {one} has no effect.");
            session.Event(DefinitionEvent.Of("no-effect", one) with { Argument = argument });
        }
    }

    private static void ReportSums(Session session, List<Definition> all)
    {
        int CountOf(string kind) => all.Count(one => one.Kind == kind && one.Obstacle is null);
        (int exchanges, int queues, int bindings) = (CountOf("exchange"), CountOf("queue"), CountOf("binding"));
        (int leftOut, bool isDryRun) = (all.Count(one => one.Obstacle is not null), session.Get(DryRun));
        session.Say(
            $"The import {(isDryRun ? "would declare" : "has declared")} {Counted.Of(exchanges, "exchange", "exchanges")}, "
            + $"{Counted.Of(queues, "queue", "queues")} and {Counted.Of(bindings, "binding", "bindings")}, "
            + $"and leaves out {Counted.Of(leftOut, "entry", "entries")}.");
        if (all.Exists(one => one is { Obstacle: null, Declaration.IsEmpty: true }))
        {
            session.Say("Policies apply only to these. A program that creates other queues or exchanges must give them arguments.");
        }

        session.Event(new ImportedEvent(exchanges, queues, bindings, leftOut, isDryRun));
    }
}
