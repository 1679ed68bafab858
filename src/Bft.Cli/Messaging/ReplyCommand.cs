using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Messaging;

/// <summary>`bft reply`: answers requests with the output of a command.</summary>
internal static class ReplyCommand
{
    /// <summary>The requester chooses a request's expiry, so it must not be the only limit on a command that hangs.</summary>
    private static readonly TimeSpan ExecTimeoutDefault = TimeSpan.FromMinutes(1);

    private static readonly Option<string> Exec = new("--exec", "-e")
    {
        HelpName = "COMMAND",
        Required = true,
        Description = "The shell command that answers. It reads the request from standard input and writes the answer.",
    };

    private static readonly Option<string?> Topic = new("--topic")
    {
        HelpName = "TOPIC",
        Description = "Answer the requests in this topic. Default: those in this client's inbox.",
    };

    private static readonly Option<TimeSpan?> ExecTimeout = Options.Time("--exec-timeout", "Kill the command after this long. Default: 1m.");

    public static Command Create() => new Subcommand(
        "reply", "Answer requests with the output of a command.", BusConnection.Running(RunAsync))
    {
        Takes =
        [
            Exec, Options.Cluster, Options.Identity, Topic, SubscribeOptions.Subject, ExecTimeout, MessageLoop.Count,
            MessageLoop.Timeout, LargeOutput.SpoolBytes, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft reply --identity bob --exec 'tr a-z A-Z'
              bft reply --identity bob --topic quotes --exec ./quote.sh

            Requests are handled one at a time. The command finds BFT_SENDER, BFT_SUBJECT, BFT_KEY, BFT_ID and
            BFT_REDELIVERY in its environment. If it exits with another code than 0, the requester is told that it
            failed. A crash or a signal before the answer is certified makes the next run handle the request again.
            If the command's program is missing or not executable, `bft reply` stops and answers nothing.
            With --count, the exit code is 17 if a request has failed or could not be answered.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string? topic = session.Get(Topic) is { } name ? connection.ReadableTopic(name).Name : null;
        ExecCheck.AtStart(session.Get(Exec));
        ReadOptions options = new() { Subjects = SubscribeOptions.SubjectsOf(session) };
        long failed = 0;
        await MessageLoop.RunAsync(session, connection, onlyPrints: false, token => bus.ServeAsync(topic, options, token), async request =>
        {
            HandlerResult result = request.Error is { } error ? new([], error.Description) : await Handler.RunAsync(
                session.Get(Exec), request, session.Get(ExecTimeout) ?? ExecTimeoutDefault, session,
                (output, token) => ReadAnswerAsync(output, OneMessage.PayloadBytesMax(connection), token), session.Interrupted);
            await (result.Failure is { } failure
                ? request.ReplyWithFailureAsync(failure, session.Interrupted)
                : request.ReplyAsync(new Message(result.Output), session.Interrupted));
            if (result.Failure is not null || request.IsUnanswerable)
            {
                failed++;
            }

            if (request.IsUnanswerable)
            {
                return; // The bus has printed the reason.
            }

            session.Say($"Answered {MessagePrinter.SenderOf(request)}.{(result.Failure is null ? "" : " " + result.Failure)}");
            session.Event(new AnsweredEvent(request.SenderName, request.Envelope.Id, Failed: result.Failure is not null));
        });
        CommandException.ThrowIf(failed > 0, $"{Counted.Of(failed, "request", "requests")} failed.", ExitCode.WorkFailed);
    }

    private static async Task<HandlerResult> ReadAnswerAsync(Stream output, int bytesMax, CancellationToken cancellationToken) =>
        await InputFile.ReadAllAsync(output, bytesMax, cancellationToken) is { } answer
            ? new HandlerResult(answer)
            : new HandlerResult([], $"The command wrote more than {bytesMax} bytes.");
}
