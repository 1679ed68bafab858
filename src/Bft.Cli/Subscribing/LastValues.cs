using System.CommandLine;
using System.Runtime.CompilerServices;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>`bft subscribe --last-per-key`: prints a topic as a table, and then its changes.</summary>
internal static class LastValues
{
    /// <summary>Returns an option that was given but makes no sense for a table, or null.</summary>
    public static Option? ConflictIn(Session session) => session.Get(SubscribeOptions.LastPerKey)
        ? Array.Find<Option>(
            [SubscribeOptions.Cursor, SubscribeOptions.Output, SubscribeOptions.Dedupe, StartOptions.NoOrder], session.Has)
            ?? StartOptions.GivenIn(session)
        : null;

    public static async Task PrintAsync(Session session, Connection connection, Topic topic, IReadOnlyList<string>? subjects, MessageFormat format)
    {
        await using MessageBus bus = connection.CreateBus();
        using MessagePrinter printer = new(format, isDurable: false) { ShowsKeys = true };
        await MessageLoop.RunAsync(session, connection, onlyPrints: true, token => WatchAsync(session, bus, topic, subjects, token), message =>
        {
            printer.Print("message", message);
            return Task.CompletedTask;
        });
    }

    private static async IAsyncEnumerable<ReceivedMessage> WatchAsync(
        Session session, MessageBus bus, Topic topic, IReadOnlyList<string>? subjects,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (session.Get(StartOptions.Ordered))
        {
            await OrderHost.AwaitAsync(bus.Client, topic, cancellationToken);
        }

        await using LastValueTable table = await bus.OpenFilteredTableAsync(topic.Name, subjects, cancellationToken);
        if (!table.IsComplete)
        {
            Session.Warn("Keys may be missing, because retention has deleted messages or a publisher's values exceed 64 MiB.");
        }

        IAsyncEnumerable<ReceivedMessage> values =
            session.Get(SubscribeOptions.UntilEnd) ? table.Entries.ToAsyncEnumerable() : table.WatchAsync(cancellationToken);
        await foreach (ReceivedMessage message in values.WithCancellation(cancellationToken))
        {
            yield return message;
        }
    }
}
