using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Commands;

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

    public static Command Create(Interruption interruption)
    {
        Command command = new("reply", "Answer requests with the output of a command.")
        {
            Exec, Options.Cluster, Options.Identity, Topic, ExecTimeout, MessageLoop.Count, MessageLoop.Timeout,
        };
        HostOptions.AddToClient(command);
        HelpWithExamples.Add(command, """
            Examples:
              bft reply --identity bob --exec 'tr a-z A-Z'
              bft reply --identity bob --topic quotes --exec ./quote.sh

            Requests are handled one at a time. The command finds BFT_SENDER, BFT_SUBJECT, BFT_KEY, BFT_ID and
            BFT_REDELIVERY in its environment. If it exits with another code than 0, the requester is told that it
            failed. A crash or a signal before the answer is certified makes the next run handle the request again.
            """);
        Session.Bind(command, interruption, session => BusConnection.RunAsync(session, (connection, bus) => RunAsync(session, connection, bus)));
        return command;
    }

    private static Task<ExitCode> RunAsync(Session session, Connection connection, MessageBus bus)
    {
        string? topic = session.Get(Topic) is { } name ? connection.Topic(name).Name : null;
        return MessageLoop.RunAsync(session, connection, token => bus.ServeAsync(topic, cancellationToken: token), async request =>
        {
            HandlerResult result = await HandleAsync(session, request, OneMessage.PayloadBytesMax(connection));
            await (result.Failure is { } failure
                ? request.ReplyWithFailureAsync(failure, session.Interrupted)
                : request.ReplyAsync(new Message(result.Output), session.Interrupted));
            session.Say($"Answered {MessagePrinter.SenderOf(request)}.{(result.Failure is null ? "" : " " + result.Failure)}");
            if (session.IsJson)
            {
                session.Json.Write("answered", fields =>
                {
                    fields.WriteString("name", request.SenderName);
                    fields.WriteString("id", request.Envelope.Id);
                    fields.WriteBoolean("failed", result.Failure is not null);
                });
            }
        });
    }

    private static async Task<HandlerResult> HandleAsync(Session session, ReceivedMessage request, int answerBytesMax)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        limit.CancelAfter(session.Get(ExecTimeout) ?? ExecTimeoutDefault);
        try
        {
            return request.Error is { } error
                ? new HandlerResult([], error.Description)
                : await Handler.RunAsync(session.Get(Exec), request, answerBytesMax, limit.Token);
        }
        catch (OperationCanceledException) when (!session.Interrupted.IsCancellationRequested)
        {
            return new HandlerResult([], "The command took too long and was killed.");
        }
    }
}
