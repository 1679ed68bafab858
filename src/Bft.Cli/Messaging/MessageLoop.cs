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
        "Give up when no message arrives for this long. Default: never. Until a witness has answered, it is 60s, "
        + "or 10s if none accepts a connection.");

    /// <remarks>A loop that only prints also ends when nobody reads its output any more.</remarks>
    public static async Task RunAsync(
        Session session, Connection connection, bool onlyPrints, Func<CancellationToken, IAsyncEnumerable<ReceivedMessage>> read,
        Func<ReceivedMessage, Task> handle)
    {
        long handled = 0;
        bool isBusy = false;
        await using IdleTimeout idleTimeout = new(
            connection.Watch, session.Get(Timeout), null, () => !Volatile.Read(ref isBusy), "no message arrived", session.Interrupted)
        {
            IsUnwanted = () => onlyPrints && !Volatile.Read(ref isBusy) && StandardOutput.IsUnread,
        };
        await idleTimeout.ExplainingAsync(LoopAsync(), () => $"Handled {Counted.Messages(handled)} so far.");

        async Task LoopAsync()
        {
            await foreach (ReceivedMessage message in read(idleTimeout.Token))
            {
                Volatile.Write(ref isBusy, true);
                await handle(message);
                idleTimeout.OnProgress();
                Volatile.Write(ref isBusy, false);
                if (++handled == session.Get(Count))
                {
                    break;
                }
            }
        }
    }

    private static Option<long?> CountOption()
    {
        Option<long?> count = new("--count", "-n") { HelpName = "N", Description = "Exit after this many messages. Default: keep going." };
        Options.Demand(count, value => value is null or >= 1, "--count must be at least 1.");
        return count;
    }
}
