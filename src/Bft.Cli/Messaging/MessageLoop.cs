using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>Handles messages one by one until --count is reached, --timeout passes or a signal arrives.</summary>
internal static class MessageLoop
{
    public static Option<long?> Count { get; } = CountOption();

    public static Option<TimeSpan?> Timeout { get; } = Options.Timeout(
        "Give up when no message arrives for this long. Default: never, or 10s if no witness has been reached yet.");

    public static async Task<ExitCode> RunAsync(
        Session session, Connection connection, Func<CancellationToken, IAsyncEnumerable<ReceivedMessage>> read, Func<ReceivedMessage, Task> handle,
        Option<long?>? count = null, Option<TimeSpan?>? timeout = null)
    {
        long handled = 0;
        bool isBusy = false;
        await using Patience patience = new(
            connection.Watch, session.Get(timeout ?? Timeout), null, () => !Volatile.Read(ref isBusy), "no message arrived", session.Interrupted);
        try
        {
            await foreach (ReceivedMessage message in read(patience.Token))
            {
                Volatile.Write(ref isBusy, true);
                await handle(message);
                patience.OnProgress();
                Volatile.Write(ref isBusy, false);
                if (++handled == session.Get(count ?? Count))
                {
                    break;
                }
            }

            return ExitCode.Ok;
        }
        catch (OperationCanceledException) when (patience.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} Handled {Counted.Messages(handled)} so far.");
        }
    }

    private static Option<long?> CountOption()
    {
        Option<long?> count = new("--count", "-n") { HelpName = "N", Description = "Exit after this many messages. Default: keep going." };
        Options.Demand(count, value => value is null or >= 1, "--count must be at least 1.");
        return count;
    }
}
