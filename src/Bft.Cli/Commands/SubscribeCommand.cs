using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Commands;

/// <summary>`bft subscribe`: writes the messages of a topic, each verified here.</summary>
internal static class SubscribeCommand
{
    public static Command Create(Interruption interruption)
    {
        Command command = new("subscribe", "Print a topic's messages after verifying that a quorum certified them.")
        {
            SubscribeOptions.Topic, Options.Cluster, Options.Identity, SubscribeOptions.From, SubscribeOptions.Cursor, SubscribeOptions.Count,
            SubscribeOptions.Raw, SubscribeOptions.Output, SubscribeOptions.Timeout,
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft subscribe news --cluster cluster/cluster.yaml
              bft subscribe rates --from earliest --count 12000 --raw > rates.log
              bft subscribe orders --cursor ledger --json | ledger

            Each line starts with the publisher, the batch number and the position in the batch, such as
            "client 4:17". Control characters are escaped (\x1b), and payloads that are not UTF-8 are shown in hex.
            Use --raw to get the exact bytes.
            """);
        HostOptions.AddToClient(command);
        Session.Bind(command, interruption, RunAsync);
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        bool isRaw = session.Get(SubscribeOptions.Raw);
        string? cursor = session.Get(SubscribeOptions.Cursor);
        string from = session.Get(SubscribeOptions.From);
        long? count = session.Get(SubscribeOptions.Count);
        string? problem = isRaw && session.IsJson ? "use only one of --raw and --json."
            : from == SubscribeOptions.AtCursor && cursor is null ? "--from cursor needs --cursor NAME."
            : count < 1 ? "--count must be at least 1."
            : null;
        SubscriptionOptions options = new() { From = from == SubscribeOptions.Latest ? StartFrom.Latest : StartFrom.Earliest, CursorName = cursor };
        if ((problem ?? options.WhyIllegal()) is { } wrong)
        {
            throw new CommandException(ExitCode.Usage, wrong);
        }

        await using Connection connection = Connection.Open(session);
        Topic topic = connection.Topic(session.Get(SubscribeOptions.Topic));
        if (!connection.Cluster.MayRead(topic, connection.Client.Identity))
        {
            throw new CommandException(
                ExitCode.Invalid,
                $"{connection.IdentityName} is not allowed to read topic '{topic}'. Use another --identity, "
                + "or add this client to the topic's 'read' list in every copy of cluster.yaml.");
        }

        await using Stream output = session.Get(SubscribeOptions.Output) is { } path
            ? new FileStream(path, cursor is null ? FileMode.Create : FileMode.Append, FileAccess.Write)
            : StandardOutput.Open();
        using MessageWriter writer = new(output, isRaw ? MessageFormat.Raw : session.IsJson ? MessageFormat.Json : MessageFormat.Text, connection.Cluster, isKept: cursor is not null);
        connection.Watch.OnSkipped = writer.Skip;
        // A slow reader of the output is no silent topic.
        await using Patience patience = new(connection.Watch, session.Get(SubscribeOptions.Timeout), null, () => !writer.IsBusy, "no message arrived", session.Interrupted)
        {
            IsUnwanted = () => output is StandardOutput && StandardOutput.IsUnread,
        };
        try
        {
            await ReadAsync(connection, topic, options, writer, count ?? long.MaxValue, patience);
        }
        catch (OperationCanceledException) when (patience.WasUnwanted)
        {
            throw new ClosedOutputException();
        }
        catch (OperationCanceledException) when (patience.Failure is { } failure)
        {
            writer.Flush(); // what was skipped and has nothing behind it
            throw new CommandException(failure.Code, $"{failure.Message} {Delivered(writer)}");
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            writer.Flush();
            session.Note($"Interrupted. {Delivered(writer)}");
            throw;
        }
        catch (ForkException fork)
        {
            string[] kept = [.. fork.Evidence.Select(connection.Evidence.Save)];
            throw new CommandException(ExitCode.Evidence, $"{fork.Message} The evidence is saved in: {string.Join(", ", kept)}. {Delivered(writer)}");
        }

        Summarize(session, writer);
        return ExitCode.Ok;
    }

    private static async Task ReadAsync(Connection connection, Topic topic, SubscriptionOptions options, MessageWriter writer, long count, Patience patience)
    {
        await using Subscription subscription = await connection.Client.SubscribeAsync(topic, options, patience.Token);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(patience.Token))
        {
            patience.OnProgress();
            int end = batch.FirstPosition + (int)Math.Min(batch.Count - batch.FirstPosition, count - writer.Count);
            for (int position = batch.FirstPosition; position < end; position++)
            {
                writer.Write(batch[position]);
            }

            // R3: first written, then committed. What a crash comes between is delivered again.
            writer.Flush();
            if (end > batch.FirstPosition)
            {
                await subscription.CommitAsync(batch[end - 1], CancellationToken.None);
            }

            if (writer.Count >= count)
            {
                return;
            }
        }
    }

    private static string Delivered(MessageWriter writer) => $"Received {Counted.Messages(writer.Count)} so far.";

    private static void Summarize(Session session, MessageWriter writer)
    {
        if (!session.IsJson)
        {
            session.Note($"✓ Received and verified {Counted.Messages(writer.Count)} ({Counted.Bytes(writer.Bytes)}). SHA-256 {writer.Sha256}");
            return;
        }

        session.Json.Write("end", fields =>
        {
            fields.WriteNumber("messages", writer.Count);
            fields.WriteNumber("unreadable", writer.Unreadable);
            fields.WriteNumber("bytes", writer.Bytes);
            fields.WriteString("sha256", writer.Sha256);
        });
    }
}
