using System.CommandLine;
using System.Globalization;
using System.Threading.Channels;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Cli.Subscribing;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Cli.Publishing;

/// <summary>`bft publish`: sends messages, and returns when a quorum has certified each of them.</summary>
internal static class PublishCommand
{
    private static readonly TimeSpan WithoutProgress = TimeSpan.FromSeconds(60);

    /// <summary>After a signal, what is in flight gets this long to be certified.</summary>
    private static readonly TimeSpan LastMoment = TimeSpan.FromSeconds(2);

    public static Command Create() => new Subcommand(
        "publish", "Publish messages and wait until a quorum of witnesses has certified them.", RunAsync)
    {
        Takes =
        [
            PublishOptions.Topic, PublishOptions.Text, Options.Cluster, Options.Identity, PublishOptions.Lines,
            PublishOptions.Encoding, PublishOptions.Message, PublishOptions.OneFile, PublishOptions.Receipt, Timestamps.Option,
            PublishOptions.Ordered, PublishOptions.Compress, PublishOptions.NoJournal, PublishOptions.Timeout, MessageOptions.Id,
            .. MessageOptions.All, .. PatternOptions.All, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft publish news hello --cluster cluster/cluster.yaml
              bft publish rates --cluster cluster/cluster.yaml --lines rates.log --receipt rates.receipt
              bft publish rates --message 1.08 --subject fx/eur/usd --key EURUSD --header source=ecb --id quote-17
              tail -f app.log | bft publish log --lines -
              bft publish orders --lines export.txt --encoding utf-16
              bft publish docs --file big.iso --chunked --encrypt-to bob
              bft publish jobs --lines - --group mill --capacity 8
              bft publish jobs 'send the reminder' --delay 2h

            Without TEXT, --lines, --message or --file, all of standard input is published as one message.

            Successive runs with the same identity and topic append to the same stream; the publisher keeps its
            position in a journal next to identity.key. Concurrent runs each get a stream of their own.
            """,
    };

    private static async Task RunAsync(Session session)
    {
        PublishSource source = new(session);
        source.Check();
        Timestamps.Check(session, PublishOptions.Receipt);
        CommandException.ThrowIf(
            session.Get(PublishOptions.Ordered) && session.Get(PatternOptions.Chunked),
            "--ordered cannot wait for a --chunked message. Publish it without --ordered; it gets its position all the same.");
        if (Wildcards.NoteFor(session.Get(PublishOptions.Topic)) is { } wildcard)
        {
            session.Note(wildcard);
        }

        await using Connection connection = Connection.Open(session);
        Topic topic = connection.WritableTopic(session.Get(PublishOptions.Topic));
        CommandException.ThrowIf(
            session.Get(PatternOptions.Delay) >= connection.Cluster.PolicyFor(topic)?.RetainAge,
            $"--delay must be less than the retainAge of topic '{topic}', or the job would be deleted before it is due.");
        string? receiptPath = session.Get(PublishOptions.Receipt);

        // Opening a named pipe waits for its reader, and cannot be cancelled.
        using ReplacedFile? receipts = receiptPath is null
            ? null
            : await Task.Run(() => new ReplacedFile(receiptPath, "the receipt file", flushesEachWrite: true)).WaitAsync(session.Interrupted);
        try
        {
            await (session.Get(PatternOptions.Chunked)
                ? new ChunkedPublish(session, source).RunAsync(connection, topic, receipts)
                : PublishAsync(session, connection, topic, source, receipts));
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            // A signal is the usual end of `tail -f | bft publish`, not a failure.
            receipts?.Complete();
            throw;
        }
        catch (CommandException failure) when (receipts?.Previous is { } previous)
        {
            throw new CommandException(failure.Code, $"{failure.Message} The earlier receipt file is kept as {previous}.");
        }
    }

    private static async Task PublishAsync(Session session, Connection connection, Topic topic, PublishSource source, ReplacedFile? receipts)
    {
        WitnessWait wait = new(session, connection, session.Get(PublishOptions.Timeout), WithoutProgress);
        await using OrderWatch? order =
            session.Get(PublishOptions.Ordered) ? await wait.AskAsync(stop => WatchAsync(connection.Client, topic, stop)) : null;
        Publisher publisher = await connection.Client.OpenPublisherAsync(
            topic,
            new PublisherOptions
            {
                KeepJournal = !session.Get(PublishOptions.NoJournal),
                KeepBatchReceipts = receipts is not null,
                Compression = session.Get(PublishOptions.Compress) ? BatchCompression.Lz4 : BatchCompression.None,
                DisposeTimeout = TimeSpan.Zero,
                AllowLossOnDispose = true, // The run follows every batch, and says what was not saved.
            },
            session.Interrupted);
        await using PublishRoute route = new(publisher, source.Template, PatternOptions.SendOptionsOf(session), session.Time);
        await route.OpenAsync(session, connection);
        Timestamps timestamps = new(session, connection.Client);
        IdleTimeout? idleTimeout = null;
        await using PublishRun run = new(publisher, route, receipts, session.Time, (batch, position) =>
        {
            Volatile.Read(ref idleTimeout)?.OnProgress();
            Show(session, batch, position);
        })
        {
            Order = order,
            Stamp = timestamps.AddAsync,
            IsWithoutJournal = session.Get(PublishOptions.NoJournal),
        };
        await using IdleTimeout waiting = new(connection.Watch, session.Get(PublishOptions.Timeout), WithoutProgress, () => run.IsWaiting,
            $"no waiting message was {(order is null ? "certified" : "ordered")}", session.Interrupted);
        Volatile.Write(ref idleTimeout, waiting);
        await using (new ProgressLine(session, () => Progress(run), isHidden: source.IsTyped))
        {
            await SendAsync(session, connection, source, run, waiting);
        }

        if (run.Batches == 0)
        {
            // The receipts of an earlier run must not pass for those of this one.
            receipts?.Write([]);
        }

        receipts?.Complete();
        Summarize(session, connection, publisher, run, session.Get(PublishOptions.Receipt));
        timestamps.ThrowIfFailed();
    }

    /// <summary>A watch waits for missing witnesses in silence, so a question comes first whose failure names them.</summary>
    private static async Task<OrderWatch> WatchAsync(BftClient client, Topic topic, CancellationToken cancellationToken)
    {
        await OrderHost.FindAsync(client, topic, cancellationToken);
        return await client.Orders.WatchAsync(topic.Name, cancellationToken);
    }

    private static async Task SendAsync(Session session, Connection connection, PublishSource source, PublishRun run, IdleTimeout idleTimeout)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(idleTimeout.Token, run.Failed);
        try
        {
            string? problem = await source.SendAsync(run, connection.Cluster.Limits.MessageBytesMax, ended.Token);
            await run.CompleteAsync(idleTimeout.Token);
            CommandException.ThrowIfAny(problem, ExitCode.Invalid);
        }
        catch (OperationCanceledException) when (run.Failure is { } cause)
        {
            throw await ExplainedAsync(cause, connection, run);
        }
        catch (OperationCanceledException) when (idleTimeout.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} {await EndAsync(run)}");
        }
        catch (OperationCanceledException) when (session.Interrupted.IsCancellationRequested)
        {
            await run.CompleteAsync(CancellationToken.None).WaitAsync(LastMoment, session.Time)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (run.Failure is { } cause)
            {
                throw await ExplainedAsync(cause, connection, run);
            }

            session.Note($"Interrupted. {await EndAsync(run)}");
            throw;
        }
        catch (ChannelClosedException closed) when (closed.InnerException is { } cause)
        {
            throw await ExplainedAsync(cause, connection, run);
        }
        catch (Exception cause) when (cause is PublishException or CommandException)
        {
            throw await ExplainedAsync(cause, connection, run);
        }
    }

    private static async Task<CommandException> ExplainedAsync(Exception cause, Connection connection, PublishRun run)
    {
        (ExitCode code, string message) = Failures.Of(cause);
        string evidence = cause is JournalLostException { Proof: { Ours: { } ours, Shown: { } shown } }
            ? $" {connection.Evidence.SaveAndDescribe(connection.EvidenceOf(ours, shown))}"
            : "";
        return new CommandException(code, $"{message}{evidence} {await EndAsync(run)}");
    }

    /// <summary>Ends the run, and says what holds, whatever ended it.</summary>
    private static async Task<string> EndAsync(PublishRun run)
    {
        await run.DisposeAsync();
        (long sent, long certified) = (run.Sent, run.Certified);
        if (certified == sent)
        {
            return sent == 0 ? "Nothing was published." : $"Everything sent so far ({Counted.Messages(certified)}) was certified.";
        }

        if (run.WithoutPosition > 0)
        {
            long all = certified + run.WithoutPosition;
            return $"Sent {Counted.Messages(sent)}; {(all == sent ? "all" : $"at least the first {all:N0}")} got certified, "
                + $"but {(certified == 0 ? "none has" : $"only the first {certified:N0} have")} a position yet. "
                + "The orderers give certified messages theirs later, so do not publish those again. "
                + "Their receipts then come from `bft subscribe --receipt`.";
        }

        if (run.WithoutReceipt > 0)
        {
            long all = certified + run.WithoutReceipt;
            return $"Sent {Counted.Messages(sent)}; {(all == sent ? "all" : $"at least the first {all:N0}")} got certified, "
                + $"but {(certified == 0 ? "none has" : $"only the first {certified:N0} have")} a receipt.";
        }

        string known = certified == 0
            ? $"Sent {Counted.Messages(sent)}; none is known to be certified."
            : string.Create(CultureInfo.InvariantCulture, $"Sent {Counted.Messages(sent)}; the first {certified:N0} got certified.");
        return known + run.Kept switch
        {
            null => " The next publish to this topic may still complete the batches that were already signed.",
            _ when run.IsWithoutJournal =>
                " No journal holds the uncertified messages; publish them again. Some may then arrive twice.",
            long kept when kept == sent => " The rest is in the journal, and the next publish to this topic completes it.",
            long kept when kept == certified => " The uncertified messages were not saved; publish them again.",
            long kept => string.Create(
                CultureInfo.InvariantCulture,
                $" The next publish to this topic completes messages up to number {kept:N0}. "
                + $"The later ones were not saved; publish them again."),
        };
    }

    private static string Progress(PublishRun run) => string.Create(
        CultureInfo.InvariantCulture, $"{run.Certified:N0} certified, {run.Sent - run.Certified:N0} in flight, {run.Certified / Math.Max(run.Elapsed.TotalSeconds, 0.001):N0}/s");

    private static void Show(Session session, CertifiedBatch batch, OrderPosition? position)
    {
        try
        {
            session.Event(new CertifiedEvent(
                Stream: batch.Header.Id.ToString(),
                Sequence: batch.Sequence.Value,
                Messages: batch.MessageCount,
                Witnesses: batch.Certificate.WitnessCount,
                OrderPosition: position?.ToString()));
        }
        catch (ClosedOutputException)
        {
            // Who reads the events has seen enough; the messages are to be certified all the same.
        }
    }

    private static void Summarize(Session session, Connection connection, Publisher publisher, PublishRun run, string? receiptPath)
    {
        double seconds = run.Elapsed.TotalSeconds;
        session.Event(new PublishedEvent(
            Messages: run.Certified,
            Bytes: run.Bytes,
            Batches: run.Batches,
            Seconds: Math.Round(seconds, 3),
            Topic: publisher.Topic.Name,
            Stream: publisher.Stream?.Id.ToString(),
            Publisher: connection.Client.Identity.ToString(),
            LastSequence: run.Batches > 0 ? run.LastSequence : null,
            WitnessesMin: run.Batches > 0 ? run.WitnessesMin : null,
            Receipt: receiptPath));
        session.Say(run.Certified == 0
            ? "The input is empty: nothing was published."
            : string.Create(
                CultureInfo.InvariantCulture,
                $"✓ {Counted.Messages(run.Certified)} certified in {seconds:0.###} s, by at least {run.WitnessesMin} of {connection.Cluster.Witnesses.Count} witnesses."));
        if (run.LastPosition is { } last)
        {
            session.Say($"  {(run.Certified == 1 ? "It" : "The last one")} has the position {last} in the topic's order.");
        }

        if (receiptPath is not null && run.Certified > 0)
        {
            string cluster = session.Get(Options.Cluster) is { } named ? $" --cluster {Screen.Quoted(named)}" : "";
            session.Say($"  Saved the receipts to {receiptPath}. Check them with: {Screen.Program} verify {Screen.Quoted(receiptPath)}{cluster}");
        }
    }
}
