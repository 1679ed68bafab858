using Bft.Storage;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Whether the process is to stop, and why.</summary>
internal sealed class NodeLifetime(ILogger log, TimeProvider time) : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private volatile CancellationTokenSource _calls = new();
    private volatile string _whyEnded = "";

    /// <summary>Fires when the process begins to stop.</summary>
    public CancellationToken Stopping => _stopping.Token;

    /// <summary>Is told the status of each call that a service refuses or ends with an error.</summary>
    public Action<StatusCode>? OnCallFailed { get; init; }

    /// <summary>Runs a call; one that ends because the process stops, or because who may call was replaced, ends with a status that says so.</summary>
    public async Task RunCallAsync(Func<CancellationToken, Task> call, CancellationToken over)
    {
        CancellationToken replaced = _calls.Token;
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(over, Stopping, replaced);
        try
        {
            await call(either.Token);
        }
        catch (OperationCanceledException) when (Stopping.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.Unavailable,
                "The witness is shutting down. Use another witness."));
        }
        catch (OperationCanceledException) when (replaced.IsCancellationRequested)
        {
            throw new RpcException(new Status(StatusCode.Unavailable,
                _whyEnded));
        }
        catch (RpcException failure)
        {
            OnCallFailed?.Invoke(failure.StatusCode);
            throw;
        }
        catch (Exception failure) when (failure is ObjectStoreException or StoreDamageException { Reading.Status: JournalReadStatus.Unavailable })
        {
            OnCallFailed?.Invoke(StatusCode.Unavailable);
            throw new RpcException(new Status(StatusCode.Unavailable, "This witness cannot read its object store right now. Use another witness."));
        }
        catch (StoreDamageException deleted) when (deleted.Reading.Status == JournalReadStatus.Dropped)
        {
            OnCallFailed?.Invoke(StatusCode.Unavailable);
            throw new RpcException(new Status(StatusCode.Unavailable, "Retention deleted a record while it was being read. Open the call again."));
        }
        catch (StoreDamageException damage)
        {
            log.DamageRead(damage.Message);
            throw new RpcException(new Status(StatusCode.DataLoss,
                "A stored record is damaged on this witness. Use another witness."));
        }
#pragma warning disable CA1031 // A defect that one call runs into ends that call, and is seen.
        catch (Exception defect) when (defect is not OperationCanceledException)
        {
            log.CallDefect(defect);
            throw new RpcException(new Status(StatusCode.Internal,
                "The call failed because of an internal error in the witness. Its log has the details."));
        }
#pragma warning restore CA1031
    }

    /// <summary>What runs beside the calls while the witness does. A defect that ends it is seen: without it the witness limps.</summary>
    public async Task SeenAsync(Task running)
    {
        try
        {
            await running;
        }
#pragma warning disable CA1031 // Whatever it is, calls are answered on.
        catch (Exception defect) when (defect is not OperationCanceledException and not NodeFailure && !Stopping.IsCancellationRequested)
        {
            log.TaskDefect(defect);
        }
#pragma warning restore CA1031
    }

    /// <summary>Until the process begins to stop.</summary>
    /// <param name="look">Gets the time. Unit: milliseconds, as <c>MonotonicMs</c> counts them.</param>
    public async Task EverySecondAsync(Action<long> look)
    {
        while (!Stopping.IsCancellationRequested)
        {
            await time.PauseAboutAsync(TimeSpan.FromSeconds(1), Stopping);
            look(time.MonotonicMs);
        }
    }

    /// <summary>Ends the calls that are open: each opens again under what holds now, or is refused.</summary>
    public void EndCalls(string why = "The witness reloaded cluster.yaml. Open the call again.")
    {
        _whyEnded = why;
        _ = Interlocked.Exchange(ref _calls, new CancellationTokenSource()).CancelAsync();
    }

    public Task StopAsync() => _stopping.CancelAsync();

    public void Dispose()
    {
        _stopping.Dispose();
        _calls.Dispose();
    }
}
