namespace Bft.Gateway.Amqp;

/// <summary>Knows the queues whose dead letters are being fetched, so that the count of their next queue can wait.</summary>
/// <remarks>RabbitMQ counts a dead letter at once. The gateway needs the letter's content to know where it goes.</remarks>
internal sealed class LetterFetches(VirtualHost host)
{
    /// <summary>A long flood of letters is waited for only at its beginning.</summary>
    public const int WaitMs = 2000;

    /// <summary>The search for the routes runs under the lock. Beyond this effort, it assumes that there is one.</summary>
    private const int EffortMax = 4096;

    private readonly Dictionary<MessageQueue, long> _beganAt = []; // bound: the queues

    public void OnBegun(MessageQueue source) => _beganAt.TryAdd(source, host.Now);

    /// <summary>Notes that a queue has no dead letter left.</summary>
    public void OnEnded(MessageQueue source) => _beganAt.Remove(source);

    /// <summary>Returns a test that is true when no fetch may add to a queue, or when the wait has been too long.</summary>
    public Func<bool> WatchFor(MessageQueue? target)
    {
        (long since, MessageQueue? awaited) = (host.Now, null);
        return () => target is null || !IsRecent(since) || (!IsFetching(awaited) && (awaited = FindSourceOf(target)) is null);
    }

    private bool IsRecent(long time) => Math.Abs(host.Now - time) < WaitMs;

    private bool IsFetching(MessageQueue? source) =>
        source is not null && _beganAt.TryGetValue(source, out long began) && IsRecent(began);

    private MessageQueue? FindSourceOf(MessageQueue target)
    {
        int effort = 0;
        return _beganAt.Keys.FirstOrDefault(source => IsFetching(source) && MayLeadTo(source, target, ref effort));
    }

    private bool MayLeadTo(MessageQueue source, MessageQueue target, ref int effort)
    {
        HashSet<Declaration> seen = [source];
        for (Queue<Declaration> unvisited = new(seen); unvisited.TryDequeue(out Declaration? from);)
        {
            foreach (Declaration next in NextOf(from, target).OfType<Declaration>())
            {
                if (next == target || ++effort > EffortMax)
                {
                    return true;
                }

                if ((next is not MessageQueue queue || DeadLetterRouter.PassesOn(queue)) && seen.Add(next))
                {
                    unvisited.Enqueue(next);
                }
            }
        }

        return false;
    }

    /// <summary>Without the content, any binding may match, and the default exchange may lead to any queue.</summary>
    private IEnumerable<Declaration?> NextOf(Declaration from, MessageQueue target) => from switch
    {
        MessageQueue { Settings: { DeadLetterExchange: "", DeadLetterKey: var key } } =>
            [key is null ? target : host.Topology.FindQueue(key)],
        MessageQueue { Settings.DeadLetterExchange: { } name } => [host.Topology.FindExchange(name)],
        Exchange exchange => exchange.Outgoing.Select(binding => binding.Destination)
            .Append(exchange.Settings.Alternate is { } alternate ? host.Topology.FindExchange(alternate) : null),
        _ => [],
    };
}
