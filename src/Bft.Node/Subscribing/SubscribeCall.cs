using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Serves one subscription: what its feed has, then waits for the topic's signal.</summary>
internal sealed class SubscribeCall(SubscriptionFeed feed, Signal signal, TimeSpan heartbeat, RangeWriter<ISubscribeReply> writer, TimeProvider time)
{
    /// <summary>
    /// Serves until the first token fires, then says so. The second fires with it, or when the reader loses its right.
    /// </summary>
    public async Task RunAsync(CancellationToken stopping, CancellationToken barred = default)
    {
        // A heartbeat follows as soon as the first tips are complete, because a reader that starts at the latest message waits for it.
        bool isFirstAwaited = feed.IsTipsOnly;
        long dueMs = NextHeartbeatMs();
        while (!stopping.IsCancellationRequested)
        {
            barred.ThrowIfCancellationRequested();

            // Taken before the store is looked at, so that nothing falls between history and live.
            Task changed = signal.Next;
            bool served = await writer.WriteAsync(feed.NextRound(), CancellationToken.None);
            if (feed.IsOver)
            {
                return;
            }

            TimeSpan left = TimeSpan.FromMilliseconds(dueMs - time.MonotonicMs);
            if (left <= TimeSpan.Zero || (isFirstAwaited && !changed.IsCompleted))
            {
                // Also in a busy topic, for what it says about the tips (R4).
                await writer.WriteAsync(feed.ToHeartbeat());
                dueMs = NextHeartbeatMs();
                isFirstAwaited = false;
            }
            else if (!served)
            {
                await changed.WaitAsync(left, time, barred.CanBeCanceled ? barred : stopping)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            }
        }

        await writer.WriteAsync(new EndFrame(EndReason.ShuttingDown,
            "The witness is stopping, or has reloaded its settings."));
    }

    private long NextHeartbeatMs() => time.MonotonicMs + (long)Polling.PauseFor(heartbeat, time).TotalMilliseconds;
}
