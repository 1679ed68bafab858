using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Messaging;

/// <summary>Runs the workers of `bft consume`, each of which prints a job or passes it to the command.</summary>
internal sealed class ConsumeRun(Session session, ConsumeOptions options, string? exec, MessagePrinter printer)
{
    private readonly Lock _reporting = new();
    private long _claimed;
    private long _acknowledged;
    private int _busy;

    public async Task<ExitCode> RunAsync(Connection connection, MessageBus bus, Topic topic)
    {
        await using Patience patience = new(
            connection.Watch, session.Get(MessageLoop.Timeout), null, () => Volatile.Read(ref _busy) == 0, "no job arrived", session.Interrupted);
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(patience.Token);

        // The command is killed when its time is over, so the consumer's own timer must not deliver the job a second time.
        await using Consumer consumer = await bus.OpenConsumerAsync(
            topic.Name, options with { AckWait = TimeSpan.FromDays(1), OnDeadLetter = ReportDeadLetter });
        try
        {
            await Task.WhenAll(Enumerable.Range(0, options.Concurrency).Select(_ => Task.Run(() => WorkAsync(consumer, patience, ended))));
            return ExitCode.Ok;
        }
        catch (OperationCanceledException) when (patience.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} Acknowledged {Counted.Messages(_acknowledged)} so far.");
        }
    }

    private async Task WorkAsync(Consumer consumer, Patience patience, CancellationTokenSource ended)
    {
        try
        {
            while (Interlocked.Increment(ref _claimed) <= (session.Get(MessageLoop.Count) ?? long.MaxValue))
            {
                Job job = (await consumer.FetchAsync(1, ended.Token))[0];
                Interlocked.Increment(ref _busy);
                await (job.Error is { } error ? job.TermAsync(error.Description) : HandleAsync(job, ended.Token));
                patience.OnProgress();
                Interlocked.Decrement(ref _busy);
            }
        }
        catch
        {
            await ended.CancelAsync();
            throw;
        }
    }

    private async Task HandleAsync(Job job, CancellationToken cancellationToken)
    {
        string? failure = null;
        if (exec is null)
        {
            lock (_reporting)
            {
                printer.Print("job", job);
            }
        }
        else
        {
            failure = await RunCommandAsync(exec, job, cancellationToken);
        }

        await (failure is null ? job.AckAsync(CancellationToken.None) : job.NakAsync(options.RetryDelay, failure));
        Interlocked.Add(ref _acknowledged, failure is null ? 1 : 0);
        if (exec is not null)
        {
            Report(failure is null ? "acked" : "failed", job.Position, job.DeliveryCount, failure, $"Delivery {job.DeliveryCount} of a job failed.");
        }
    }

    private async Task<string?> RunCommandAsync(string command, Job job, CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(options.AckWait);
        try
        {
            return await Handler.WorkAsync(command, job, writesToError: session.IsJson, limit.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return "The command took too long and was killed.";
        }
    }

    private void ReportDeadLetter(MessagePosition job, string reason)
    {
        try
        {
            Report("dead", job, null, reason, $"A job was moved to {options.DeadLetterTopic}.");
        }
        catch (Exception error) when (error is ClosedOutputException or CommandException)
        {
            // The consumer must go on. A worker ends the command with its next write.
        }
    }

    private void Report(string kind, MessagePosition job, int? deliveries, string? reason, string sentence)
    {
        lock (_reporting)
        {
            if (reason is not null)
            {
                session.Note($"{sentence} {reason}");
            }

            if (!session.IsJson)
            {
                return;
            }

            session.Json.Write(kind, fields =>
            {
                fields.WriteString("stream", job.Stream.ToString());
                fields.WriteNumber("sequence", job.Sequence.Value);
                fields.WriteNumber("position", job.Index);
                if (deliveries is { } count)
                {
                    fields.WriteNumber("deliveries", count);
                }

                if (reason is not null)
                {
                    fields.WriteString("reason", reason);
                }
            });
        }
    }
}
