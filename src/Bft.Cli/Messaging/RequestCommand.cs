using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Publishing;
using Bft.Cli.Subscribing;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Messaging;

/// <summary>`bft request`: sends a request and prints the answer.</summary>
internal static class RequestCommand
{
    private static readonly TimeSpan TimeoutDefault = TimeSpan.FromSeconds(30);

    private static readonly Argument<string[]> Responders = new("RESPONDER")
    {
        Arity = ArgumentArity.OneOrMore,
        Description = "The client whose answer counts, and then the request's text. With --topic, all words are responders.",
    };

    private static readonly Option<string?> Topic = new("--topic")
    {
        HelpName = "TOPIC",
        Description = "Send the request to this topic instead of the responder's inbox.",
    };

    private static readonly Option<int?> Matching = new("--matching")
    {
        HelpName = "K",
        Description = "Wait until this many responders have given the same answer. Default: 1.",
    };

    private static readonly Option<bool> All = new("--all") { Description = "Print every responder's answer, each on a line with its name." };

    private static readonly Option<TimeSpan?> Timeout = Options.Timeout("Give up after this long. The request expires then. Default: 30s.");

    public static Command Create() => new Subcommand(
        "request", "Send a request and print the answer.", BusConnection.Running(RunAsync))
    {
        Takes =
        [
            Responders, Options.Cluster, Options.Identity, OneMessage.Text, OneMessage.File, Topic, Matching, All,
            OneMessage.Encrypt, Timeout, .. MessageOptions.All, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft request bob ping --timeout 5s
              bft request bob carol dave --topic quotes --matching 2 --message EURUSD

            The responders run `bft reply`. Answers from any other client are ignored.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string[] words = session.Get(Responders);
        bool hasText = words.Length == 2 && !session.Has(Topic) && !session.Has(OneMessage.Text) && !session.Has(OneMessage.File);
        string[] responders = hasText ? words[..1] : [.. words.Distinct(StringComparer.Ordinal)];
        (string? topic, int matching, bool isAll) = (session.Get(Topic), session.Get(Matching) ?? 1, session.Get(All));
        string? problem = topic is null && (responders.Length > 1 || isAll)
                ? "several responders and --all need --topic. Put quotes around a text that contains spaces."
            : isAll && session.Has(Matching) ? "use only one of --all and --matching."
            : matching < 1 || matching > responders.Length ? $"--matching must be from 1 to the number of responders, which is {responders.Length}."
            : null;
        CommandException.ThrowIfAny(problem);
        Service? service = topic is null ? null : new Service(connection.Topic(topic).Name, responders) { Matching = matching };
        Message request = await OneMessage.ReadAsync(session, connection, hasText ? words[1] : null);
        TimeSpan timeout = session.Get(Timeout) ?? TimeoutDefault;
        using MessagePrinter printer = new(MessagePrinter.FormatOf(session, isRaw: !isAll && !session.IsJson), isDurable: false);
        if (isAll)
        {
            List<string> silent = await BusConnection.AnswerAsync(
                connection, timeout, PrintAllAsync(session, bus, service!, request, timeout, printer));
            CommandException.ThrowIf(
                silent.Count > 0,
                $"no answer came in time from {string.Join(", ", silent)}. If such a responder is running, compare the clocks: "
                + "it skips a request that has expired by its own clock.",
                ExitCode.Timeout);
            return;
        }

        ReceivedMessage answer = await BusConnection.AnswerAsync(connection, timeout, service is null
            ? bus.RequestAsync(responders[0], request, timeout, OptionsOf(session), session.Interrupted)
            : bus.RequestAsync(service, request, timeout, OptionsOf(session), session.Interrupted));
        if (answer.Envelope.IsFailure)
        {
            throw new CommandException(
                ExitCode.Invalid, $"{MessagePrinter.SenderOf(answer)} could not handle the request: {PayloadText.AsLine(answer.Payload.Span)}");
        }

        printer.Print("reply", answer);
    }

    private static SendOptions OptionsOf(Session session) => new() { Encrypt = session.Get(OneMessage.Encrypt) };

    /// <summary>Returns the responders that did not answer.</summary>
    private static async Task<List<string>> PrintAllAsync(
        Session session, MessageBus bus, Service service, Message request, TimeSpan timeout, MessagePrinter printer)
    {
        List<string> silent = [.. service.Responders];
        await foreach (ReceivedMessage answer in bus.RequestManyAsync(service, request, timeout, OptionsOf(session), session.Interrupted))
        {
            printer.Print("reply", answer);
            silent.Remove(answer.SenderName!);
        }

        return silent;
    }
}
