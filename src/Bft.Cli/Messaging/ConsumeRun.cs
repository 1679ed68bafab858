using System.CommandLine;
using System.Diagnostics;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Messaging;

/// <summary>Handles the jobs of `bft consume`: prints each, or passes it to the command.</summary>
internal sealed class ConsumeRun(Session session, ConsumeOptions options, string? exec, TimeSpan drain, MessagePrinter printer)
{
    /// <summary>So many printed jobs share one flush of a file.</summary>
    private const int JobsPerFlushMax = 256;

    private readonly Lock _reporting = new();
    private readonly HashSet<MessagePosition> _failed = []; // under _reporting; bound: --count, and the dead letters meanwhile
    private long _acknowledged;
    private int _busy;

    public static Option<TimeSpan?> TimeoutOption { get; } = Options.Timeout(
        "Give up when no job arrives for this long. Default: never. Until a witness has answered, it is 60s, "
        + "or 10s if none accepts a connection.");

    public async Task RunAsync(Connection connection, MessageBus bus, Topic topic)
    {
        await using IdleTimeout idleTimeout = new(
            connection.Watch, session.Get(TimeoutOption), null, () => Volatile.Read(ref _busy) == 0, "no job arrived", session.Interrupted)
        {
            IsUnwanted = () => exec is null && Volatile.Read(ref _busy) == 0 && StandardOutput.IsUnread,
        };
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(idleTimeout.Token);

        // The command is killed when its time is over, so the consumer needs no timer of its own.
        ConsumeOptions consuming = options with
        {
            AckWait = Timeout.InfiniteTimeSpan,
            StopAfter = session.Get(MessageLoop.Count),
            OnLed = isLed => connection.Watch.IsLed = isLed,
            OnDeadLetter = (job, reason) =>
            {
                idleTimeout.OnProgress();
                ReportDeadLetter(
                    job, reason, options.DeadLetterTopic ?? $"dead/{connection.Cluster.GroupNamed(options.Group!, connection.Client.Identity)}");
            },
        };
        Task working = exec is null
            ? Task.Run(() => PrintJobsAsync(bus, topic, consuming, idleTimeout))
            : bus.ConsumeAsync(topic.Name, (job, _) => WorkAsync(exec, job, idleTimeout, ended), consuming, ended.Token);
        await idleTimeout.ExplainingAsync(working, () => $"Acknowledged {Counted.Messages(_acknowledged)} so far.");
        CommandException.ThrowIf(_failed.Count > 0, $"{Counted.Jobs(_failed.Count)} failed.", ExitCode.WorkFailed);
    }

    private async Task PrintJobsAsync(MessageBus bus, Topic topic, ConsumeOptions consuming, IdleTimeout idleTimeout)
    {
        await using Consumer consumer = await bus.OpenConsumerAsync(topic.Name, consuming, idleTimeout.Token);

        // A pipe's reader may take more than it handles, so it gets one job at a time. A failed write counts against all its
        // jobs, so a file gets many only after it has taken some.
        int countMax = StandardOutput.IsFile ? JobsPerFlushMax : 1;
        long left = consuming.StopAfter ?? long.MaxValue;
        for (int count = 1; left > 0; count = Math.Min(2 * count, countMax))
        {
            IReadOnlyList<Job> jobs = await consumer.FetchAsync((int)Math.Min(count, left), idleTimeout.Token);
            left -= jobs.Count;
            Interlocked.Increment(ref _busy);
            for (int done = 0; done < jobs.Count;)
            {
                Job[] small = [.. jobs.Skip(done).TakeWhile(job => job is { IsLarge: false, Error: null })];
                Job[] together = small is [] ? [jobs[done]] : small;
                await PrintAsync(together);
                done += together.Length;
            }

            idleTimeout.OnProgress();
            Interlocked.Decrement(ref _busy);
        }
    }

    /// <summary>Prints and acknowledges some small jobs, or one of another kind.</summary>
    private async Task PrintAsync(Job[] jobs)
    {
        if (jobs is [{ Error: { } error } unreadable])
        {
            await unreadable.TermAsync(error.Description);
            return;
        }

        lock (_reporting)
        {
            if (jobs is [var only])
            {
                printer.Print("job", only);
            }
            else
            {
                printer.PrintAll("job", jobs);
            }
        }

        foreach (Job job in jobs)
        {
            using Activity? span = job.StartProcessing();
            await job.AckAsync(CancellationToken.None);
        }

        Interlocked.Add(ref _acknowledged, jobs.Length);
    }

    private async Task WorkAsync(string command, Job job, IdleTimeout idleTimeout, CancellationTokenSource ended)
    {
        try
        {
            Interlocked.Increment(ref _busy);
            await HandleAsync(command, job, job.CancellationToken);
            idleTimeout.OnProgress();
            Interlocked.Decrement(ref _busy);
        }
        catch (Exception error) when (error is not WorkerSetupException && !job.CancellationToken.IsCancellationRequested)
        {
            // An output or a shell that fails is not the job's fault, so the command ends and the job is not given back.
            await ended.CancelAsync();
            throw;
        }
    }

    private async Task HandleAsync(string command, Job job, CancellationToken cancellationToken)
    {
        string? failure = await RunCommandAsync(command, job, cancellationToken);
        TimeSpan delay = options.RetryDelayAfter(job.DeliveryCount);
        await (failure is null ? job.AckAsync(CancellationToken.None) : job.NakAsync(delay, failure));
        Interlocked.Add(ref _acknowledged, failure is null ? 1 : 0);
        double? retry = failure is not null && job.DeliveryCount < options.MaxDeliver ? Math.Round(delay.TotalSeconds, 3) : null;
        string again = retry is null ? "" : FormattableString.Invariant($", and it comes again in {retry} s");
        Report(
            failure is null ? "acked" : "failed", job.Position, job.DeliveryCount, failure,
            $"Delivery {job.DeliveryCount} of the job {NameOf(job)} failed{again}.", retry);
    }

    /// <summary>`bft subscribe --from` takes this form.</summary>
    private static string NameOf(MessagePosition job) => FormattableString.Invariant($"{job.Stream.ToString()[..8]}:{job.Sequence.Value}:{job.Index}");

    /// <summary>The payload may be a secret, so a log gets only what its sender has chosen as a name.</summary>
    private static string NameOf(Job job) =>
        $"{NameOf(job.Position)} from {MessagePrinter.SenderOf(job)}{(job.Envelope.Id is { } id ? $" with the id '{id}'" : "")}";

    /// <summary>Returns why the job has failed, or null.</summary>
    private async Task<string?> RunCommandAsync(string command, Job job, CancellationToken stop)
    {
        using CancellationTokenSource kill = session.Time.StartTimeout(Timeout.InfiniteTimeSpan, CancellationToken.None);
        await using CancellationTokenRegistration draining = stop.Register(() => kill.CancelAfter(drain));
        HandlerResult result = await (session.IsJson
            ? Handler.RunToErrorAsync(command, job, options.AckWait, session, kill.Token)
            : Handler.RunAsync(command, job, options.AckWait, session, read: null, kill.Token));
        if (result.Failure is not null)
        {
            // The signal or the closed output may have made the command fail, and that is not the job's fault.
            stop.ThrowIfCancellationRequested();
            return StandardOutput.IsUnread ? throw new ClosedOutputException() : result.Failure;
        }

        return null;
    }

    private void ReportDeadLetter(MessagePosition job, string reason, string topic)
    {
        try
        {
            Report("dead", job, null, reason, $"The job {NameOf(job)} was moved to {topic}.");
        }
        catch (Exception error) when (error is ClosedOutputException or CommandException)
        {
            // The consumer must go on. A worker ends the command with its next write.
        }
    }

    private void Report(string kind, MessagePosition job, int? deliveries, string? reason, string sentence, double? retrySeconds = null)
    {
        lock (_reporting)
        {
            // A job that succeeds in a later delivery has not failed.
            if (reason is null)
            {
                _failed.Remove(job);
            }
            else if (session.Has(MessageLoop.Count))
            {
                _failed.Add(job);
            }

            if (reason is not null)
            {
                session.Note($"{sentence} {reason}");
            }

            session.Event(new JobOutcomeEvent(
                kind, job.Stream.ToString(), job.Sequence.Value, job.Index, deliveries, reason, retrySeconds));
        }
    }
}
