using Bft.Client;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>P5: does for the client's own <see cref="HandOverDelay"/> what the publisher's loop does in a process.</summary>
internal sealed class DelayedHandOvers(SimulatedCluster cluster, Party publisher)
{
    /// <summary>The longest wait of a certificate that the manual names.</summary>
    private static readonly TimeSpan DelayMax = TimeSpan.FromMilliseconds(16);

    private readonly HandOverDelay _delay = new(cluster.Plan.WindowSlots);
    private readonly QueuedCall?[] _queues = new QueuedCall?[cluster.Plan.AllWitnesses];
    private TimeSpan _submittedAt;
    private TimeSpan? _waitsSince;

    private TimeSpan Now => TimeSpan.FromTicks(cluster.Simulation.Now / TimeSpan.NanosecondsPerTick);

    public void OnCall(int witness, Connection call) => _queues[witness] = new QueuedCall(cluster, call);

    public void Send(int witness, IPublishRequest frame, Slot slot) => _queues[witness]!.Send(frame, slot, _delay);

    public void OnCertificate(bool hasMessages)
    {
        _waitsSince ??= Now;
        _delay.OnCertificate(Now, Now - _submittedAt, hasMessages);
        AwaitDeadline();
    }

    public void OnBatch()
    {
        _submittedAt = Now;
        _delay.OnBatch(Now);
        AwaitDeadline();
    }

    private void AwaitDeadline()
    {
        if (_delay.Deadline is not { } deadline)
        {
            return;
        }

        if (deadline > Now && deadline - _waitsSince > DelayMax)
        {
            throw new InvalidOperationException($"A certificate is held back for {deadline - _waitsSince} (P5).");
        }

        publisher.After(Math.Max(0, (deadline - Now).Ticks * TimeSpan.NanosecondsPerTick), FlushIfDue);
    }

    private void FlushIfDue()
    {
        if (_delay.Deadline <= Now)
        {
            _delay.OnHandedOver();
            _waitsSince = null;
            foreach (QueuedCall? queue in _queues)
            {
                queue?.Flush();
            }
        }
    }
}
