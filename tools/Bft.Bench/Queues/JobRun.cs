using Bft.Bench.Load;
using Bft.Bench.Measuring;

namespace Bft.Bench.Queues;

/// <summary>Sends numbered jobs through a work queue, and checks that each runs once with the right bytes.</summary>
internal sealed class JobRun(IJobQueue queue, Payloads payloads)
{
    public const int Workers = 3;

    /// <summary>The most jobs that are published and not yet done.</summary>
    private const int Window = 20_000;

    private static readonly TimeSpan StallMax = TimeSpan.FromMinutes(1);

    private readonly HashSet<long> _early = []; // done before a lower number; bound: the jobs that are published
    private readonly Lock _lock = new();
    private readonly byte[] _payload = new byte[payloads.Size];
    private bool[] _hasWorked = []; // for each of the present workers
    private long _sent;
    private long _done;
    private long _firstOpen;
    private long _lastDoneAt;
    private volatile string? _problem;

    private long Done => Interlocked.Read(ref _done);

    /// <summary>Returns the jobs per second that workers with empty handlers acknowledge while the publisher keeps them supplied.</summary>
    public Task<double> RateAsync(int workers, TimeSpan warmUp, TimeSpan time, CancellationToken cancellationToken) =>
        WithWorkersAsync(workers, areJobsUneven: false, _ => Task.CompletedTask, async token =>
        {
            await UntilAllWorkAsync(async () =>
            {
                await PublishAsync(workers, token);
                await WhenOpenAsync(0, token);
                await Task.Delay(TimeSpan.FromMilliseconds(100), Monotonic.Time, token);
            });
            await SupplyAsync(warmUp, token);
            long before = Done;
            long begun = Monotonic.Now;
            await SupplyAsync(time, token);
            double rate = (Done - before) / Monotonic.SecondsSince(begun);
            await WhenOpenAsync(0, token);
            return rate;
        }, cancellationToken);

    /// <summary>Returns the seconds from publishing jobs of these lengths until three idle workers have done them all.</summary>
    public Task<double> FinishAsync(IReadOnlyList<TimeSpan> lengths, CancellationToken cancellationToken)
    {
        long first = long.MaxValue;
        return WithWorkersAsync(Workers, areJobsUneven: true, WorkAsync, async token =>
        {
            await UntilAllWorkAsync(async () =>
            {
                await PublishAsync(4 * Workers, token);
                await WhenOpenAsync(0, token);
            });
            Volatile.Write(ref first, _sent);
            long begun = Monotonic.Now;
            await PublishAsync(lengths.Count, token);
            await WhenOpenAsync(0, token);
            return (_lastDoneAt - begun) / 1e9;
        }, cancellationToken);

        Task WorkAsync(long job)
        {
            long index = job - Volatile.Read(ref first);
            return Task.Delay(index >= 0 ? lengths[(int)index] : TimeSpan.FromMilliseconds(20), Monotonic.Time, CancellationToken.None);
        }
    }

    /// <summary>Keeps workers busy with jobs of a second, and returns their rate and the processor time for a job.</summary>
    public Task<(double PerSecond, double CpuMs)> CrowdAsync(
        int workers, TimeSpan warmUp, TimeSpan time, Func<double> cpuSeconds, CancellationToken cancellationToken)
    {
        return WithWorkersAsync(workers, areJobsUneven: true, WorkAsync, async token =>
        {
            await UntilAllWorkAsync(() => KeepBusyAsync(TimeSpan.FromSeconds(1), token));
            await KeepBusyAsync(warmUp, token);
            long before = Done;
            double cpu = cpuSeconds();
            long measured = Monotonic.Now;
            await KeepBusyAsync(time, token);
            long jobs = Math.Max(1, Done - before);
            (double, double) result = (jobs / Monotonic.SecondsSince(measured), 1000 * (cpuSeconds() - cpu) / jobs);
            await WhenOpenAsync(0, token);
            return result;
        }, cancellationToken);

        static Task WorkAsync(long job) => Task.Delay(TimeSpan.FromSeconds(1), Monotonic.Time, CancellationToken.None);

        async Task KeepBusyAsync(TimeSpan length, CancellationToken token)
        {
            for (long end = Monotonic.In(length); Monotonic.Now < end; await Task.Delay(TimeSpan.FromMilliseconds(100), Monotonic.Time, token))
            {
                await PublishAsync(_sent - Done < 3 * workers ? workers : 0, token);
            }
        }
    }

    /// <summary>A worker that has done a job has joined, so the time to connect is not measured.</summary>
    private async Task UntilAllWorkAsync(Func<Task> supply)
    {
        for (long begun = Monotonic.Now; _hasWorked.Contains(false); await supply())
        {
            if (Monotonic.Since(begun) > 3 * StallMax)
            {
                throw new LoadFailedException($"After three minutes, {_hasWorked.Count(false)} of {_hasWorked.Length} workers have had no job.");
            }
        }
    }

    private async Task<T> WithWorkersAsync<T>(
        int count, bool areJobsUneven, Func<long, Task> work, Func<CancellationToken, Task<T>> measure, CancellationToken cancellationToken)
    {
        _hasWorked = new bool[count];
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task[] workers = [.. Enumerable.Range(0, count).Select(worker =>
            Task.Run(() => queue.WorkAsync(worker, areJobsUneven, job => HandleAsync(worker, job), stop.Token), stop.Token))];
        Task<T> measuring = Task.Run(() => measure(stop.Token), stop.Token);
        try
        {
            await await Task.WhenAny([measuring, queue.Failed, .. workers]);
            return await measuring;
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll([measuring, .. workers]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        async Task HandleAsync(int worker, ReadOnlyMemory<byte> job)
        {
            long number = Payloads.NumberOf(job.Span);
            if (!payloads.IsWhole(job.Span))
            {
                _problem ??= $"Job {number} was changed.";
                return;
            }

            _hasWorked[worker] = true;
            await work(number);
            OnDone(number);
        }
    }

    private void OnDone(long number)
    {
        lock (_lock)
        {
            if (number < _firstOpen || !_early.Add(number))
            {
                _problem ??= $"Job {number} ran twice.";
                return;
            }

            while (_early.Remove(_firstOpen))
            {
                _firstOpen++;
            }

            _lastDoneAt = Monotonic.Now;
            Interlocked.Increment(ref _done);
        }
    }

    private async Task SupplyAsync(TimeSpan time, CancellationToken cancellationToken)
    {
        const int Step = 250;
        for (long end = Monotonic.In(time); Monotonic.Now < end;)
        {
            await PublishAsync(Step, cancellationToken);
            await WhenOpenAsync(Window - Step, cancellationToken);
        }
    }

    private async Task PublishAsync(int count, CancellationToken cancellationToken)
    {
        for (int i = 0; i < count; i++)
        {
            payloads.Write(_sent++, _payload);
            await queue.PublishAsync(_payload, cancellationToken);
        }
    }

    /// <summary>Waits until at most so many jobs are not done.</summary>
    private async Task WhenOpenAsync(int most, CancellationToken cancellationToken)
    {
        long begun = Monotonic.Now;
        while (_problem is null && _sent - Done > most)
        {
            if (Monotonic.Since(Math.Max(begun, Volatile.Read(ref _lastDoneAt))) > StallMax)
            {
                throw new LoadFailedException($"No job was done for a minute, although {_sent - Done} are open.");
            }

            await Task.Delay(TimeSpan.FromMilliseconds(1), Monotonic.Time, cancellationToken);
        }

        if (_problem is { } problem)
        {
            throw new LoadFailedException(problem);
        }
    }
}
