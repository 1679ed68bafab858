using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Messaging;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli.Subscribing;

/// <summary>`bft subscribe`: writes the messages of a topic, each verified here.</summary>
internal static class SubscribeCommand
{
    public static Command Create() => new Subcommand(
        "subscribe", "Print a topic's messages after verifying that a quorum certified them.", RunAsync)
    {
        Takes =
        [
            SubscribeOptions.Topic, Options.Cluster, Options.Identity, StartOptions.Ordered, StartOptions.NoOrder, .. StartOptions.All,
            SubscribeOptions.UntilEnd, SubscribeOptions.Cursor, MessageLoop.Count, SubscribeOptions.Subject, SubscribeOptions.Raw,
            SubscribeOptions.Output, MessageLoop.Timeout, SubscribeOptions.Dedupe, SubscribeOptions.LastPerKey,
            SubscribeOptions.Receipt, SubscribeOptions.RevealNeighbours, SubscribeOptions.AllowGaps, LargeOutput.SpoolBytes,
            .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft subscribe news --cluster cluster/cluster.yaml
              bft subscribe rates --from earliest --count 12000 --raw > rates.log
              bft subscribe rates --tail 10
              bft subscribe rates --since 1h --until-end
              bft subscribe orders --cursor ledger --json | ledger
              bft subscribe rates --subject 'fx/+/usd' --subject 'bond/#'
              bft subscribe bids --from 120

            Each line starts with the publisher, the batch number and the position in the batch, such as "client 4:17".
            An ordered topic is read in its order, and the batch number is then that of the order.
            Control characters are escaped (\x1b), and payloads that are not UTF-8 are shown in hex. Use --raw to get the
            exact bytes in a pipe or a file. Messages that are encrypted for this client are decrypted, and large
            messages are assembled from their parts.

            --since turns a date into an age with this machine's clock, and the witnesses say how old a message is at least.
            Neither their wrong clocks nor f lying witnesses can make it skip a message. It may start about a second early.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        MessageFormat format = MessagePrinter.FormatOf(session, session.Get(SubscribeOptions.Raw));
        string? cursor = session.Get(SubscribeOptions.Cursor);
        long? count = session.Get(MessageLoop.Count);
        string? problem = cursor is { Length: 0 or > 255 } ? "--cursor needs a name of 1 to 255 characters."
            : session.Get(SubscribeOptions.LastPerKey) && session.Has(SubscribeOptions.Receipt) ? "--last-per-key saves no receipts."
            : LastValues.ConflictIn(session) is { } other ? $"--last-per-key cannot be used with {other.Name}."
            : null;
        SubscriptionOptions options = StartOptions.Of(session) with
        {
            UntilEnd = session.Get(SubscribeOptions.UntilEnd),
            CursorName = cursor,
            AllowGaps = session.Get(SubscribeOptions.AllowGaps),
            Subjects = SubscribeOptions.SubjectsOf(session),
        };
        CommandException.ThrowIfAny(problem ?? options.WhyIllegal());
        if (Wildcards.NoteFor(session.Get(SubscribeOptions.Topic)) is { } wildcard)
        {
            session.Note(wildcard);
        }

        await using Connection connection = Connection.OpenToRead(session);
        Topic topic = connection.TopicToRead(session.Get(SubscribeOptions.Topic));
        options = await StartOptions.WithPositionsAsync(session, connection, topic, options);
        await using MissingTopic missing = new(session, connection, topic);
        if (session.Get(SubscribeOptions.LastPerKey))
        {
            await LastValues.PrintAsync(session, connection, topic, options.Subjects, format);
            return;
        }

        SavedReceipts? receipts = session.Get(SubscribeOptions.Receipt) is { } path
            ? await SavedReceipts.OpenAsync(
                path, connection.Cluster.Committee, session.Get(SubscribeOptions.RevealNeighbours), session.Interrupted)
            : null;
        using IRecordOutput output = await MessageOutput.OpenAsync(session, format);
        using MessageWriter writer = new(output, format, connection.Cluster) { Cluster = () => connection.Cluster };
        connection.Watch.OnSkipped = writer.Skip;

        // A slow reader of the output is no silent topic.
        await using IdleTimeout idleTimeout = new(
            connection.Watch, session.Get(MessageLoop.Timeout), null, () => !writer.IsBusy, "no message arrived", session.Interrupted)
        {
            IsUnwanted = () => output is StandardRecords && StandardOutput.IsUnread,
        };
        bool hasAll;
        try
        {
            hasAll = await new SubscribeRun(session, writer, idleTimeout, receipts).ReadAsync(connection, topic, options, count ?? long.MaxValue);
            if (hasAll && output is ReplacedFile { IsWritten: false })
            {
                output.Write([]); // All payloads were empty.
            }

            // Losing the witnesses may have cut the output short, so the earlier file is then kept.
            if (hasAll || idleTimeout.Failure is null or { Code: ExitCode.Timeout })
            {
                (output as ReplacedFile)?.Complete();
            }
        }
        catch (Exception error) when (error is not ClosedOutputException)
        {
            (ExitCode code, string message) = Explain(error, connection, writer, cursor);
            throw new CommandException(code, message + MessageOutput.Restore(output));
        }

        if (hasAll)
        {
            await (writer.Count == 0 ? missing.WaitAsync() : Task.CompletedTask);
            Summarize(session, writer);
            return;
        }

        if (idleTimeout.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} {Delivered(writer)}{MessageOutput.WhereIsPrevious(output)}");
        }

        session.Note($"Interrupted. {Delivered(writer)}");
        throw new OperationCanceledException(session.Interrupted);
    }

    private static (ExitCode Code, string Message) Explain(Exception error, Connection connection, MessageWriter writer, string? cursor)
    {
        (ExitCode code, string message) = Failures.Of(error);
        return (code, error switch
        {
            ForkException { Evidence: [_, ..] } fork => $"{message} {connection.Evidence.SaveAndDescribe(fork.Evidence)} {Delivered(writer)}",
            ForkException => $"{message} {Delivered(writer)}",
            DiskException or JournalPoisonedException => $"the cursor '{cursor}' was not saved: {message}",
            JournalDamageException damage =>
                $"the cursor '{cursor}' is damaged, so its position is lost. Start again with another --cursor name. "
                + $"The damage is at byte {damage.Offset} of its file {damage.File}: {damage.Reason}",
            JournalMismatchException => $"the cursor '{cursor}' cannot be read. Start again with another --cursor name. {message}",
            _ => message,
        });
    }

    private static string Delivered(MessageWriter writer) => $"Received {Counted.Messages(writer.Count)} so far.";

    private static void Summarize(Session session, MessageWriter writer)
    {
        if (!session.IsJson)
        {
            session.Note($"✓ Received and verified {Counted.Messages(writer.Count)} ({Counted.Bytes(writer.Bytes)}). SHA-256 {writer.Sha256}");
            return;
        }

        session.Event(new EndEvent(writer.Count, writer.Unreadable, writer.Bytes, writer.Sha256));
    }
}
