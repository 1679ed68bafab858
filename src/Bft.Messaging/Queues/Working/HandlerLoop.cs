using System.Diagnostics;
using System.Globalization;

namespace Bft.Messaging;

/// <summary>Passes a consumer's jobs to a handler, on as many tasks as the options say.</summary>
internal sealed class HandlerLoop(Consumer consumer, ConsumeOptions options, Func<Job, CancellationToken, Task> handler)
{
    /// <summary>A handler that hangs has waited already, so its job's delay is at most this many times AckWait.</summary>
    private const int OverrunDelayFactor = 4;

    private long _taken;

    public async Task RunAsync(CancellationToken cancellationToken)
    {
        // When one task fails, the others finish their jobs and take no more.
        using CancellationTokenSource fetching = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        await Task.WhenAll(Enumerable.Range(0, options.Concurrency).Select(_ => Task.Run(WorkAsync, cancellationToken))).ConfigureAwait(false);

        async Task WorkAsync()
        {
            try
            {
                while (!(Interlocked.Increment(ref _taken) > options.StopAfter))
                {
                    await HandleAsync((await consumer.FetchAsync(1, fetching.Token).ConfigureAwait(false))[0], cancellationToken).ConfigureAwait(false);
                }
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                throw new OperationCanceledException(cancellationToken);
            }
            catch
            {
                await fetching.CancelAsync().ConfigureAwait(false);
                throw;
            }
        }
    }

    private async Task HandleAsync(Job job, CancellationToken stop)
    {
        using Activity? span = job.StartProcessing();
        using CancellationTokenRegistration stopping = stop.UnsafeRegister(static one => ((Job)one!).Cancel(), job);
        try
        {
            await (job.Error is { } error ? job.TermAsync(error.Description) : handler(job, job.CancellationToken)).ConfigureAwait(false);
            await job.AckAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (WorkerSetupException)
        {
            consumer.Release(job);
            throw;
        }
        catch (Exception error) when (!stop.IsCancellationRequested)
        {
            // A consumer that has failed cancels its handlers, which must not make their jobs dead letters.
            consumer.ThrowIfFailed();
            TimeSpan delay = options.RetryDelayAfter(job.DeliveryCount), afterOverrun = options.AckWait * OverrunDelayFactor;
            await (job.Delivery.HasOverrun && error is OperationCanceledException
                ? job.NakAsync(delay < afterOverrun ? delay : afterOverrun, string.Create(
                    CultureInfo.InvariantCulture, $"The handler did not finish within {options.AckWait.TotalSeconds:0.###} s."))
                : job.NakAsync(delay, $"{error.GetType().Name}: {error.Message}")).ConfigureAwait(false);
        }
    }
}
