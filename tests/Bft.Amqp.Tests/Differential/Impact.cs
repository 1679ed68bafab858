namespace Bft.Amqp.Tests.Differential;

/// <summary>Finds the queues that a step can change, and whether its outcome is a race in RabbitMQ.</summary>
/// <remarks>
/// Each channel and each queue of RabbitMQ is a process, and only the messages between two processes keep their order.
/// The outcome is therefore certain if each queue hears from one sender. The senders are the step and the queues that
/// dead-letter.
/// </remarks>
internal sealed class Impact
{
    private readonly World _world;
    private readonly Step _step;
    private readonly Ending _ending;
    private readonly KnownChannel _channel;
    private readonly Dictionary<string, HashSet<string>> _senders = [];

    /// <summary>The queues that can gain messages.</summary>
    private readonly HashSet<string> _filled = [];
    private readonly HashSet<string> _deadLettering = [];
    private int _events;
    private bool _isRace;

    public Impact(World world, Step step, Ending ending)
    {
        (_world, _step, _ending, _channel) = (world, step, ending, world[step.Channel]);
        Array.ForEach(step.Commands, Add);
        foreach (KnownChannel channel in world.EndedBy(step, ending))
        {
            foreach (string queue in channel.Consumers.Select(one => one.Queue).Union(channel.Held.Select(one => one.Queue)))
            {
                Begin(queue, $"close {channel.Id}", fills: channel.Held.Any(delivery => delivery.Queue == queue));
            }
        }
    }

    public bool IsRace => _isRace || HasTwoSenders || CompetesForGlobalLimit

        // The channels of a connection end at the same time as its exclusive queues.
        || (_ending >= Ending.Connection && _deadLettering.Count > 0);

    /// <summary>One event may come back to its queue as a dead letter, because the queue has finished with it by then.</summary>
    private bool HasTwoSenders => _senders.Values.Any(senders =>
        (_events == 1 ? senders.Count(_deadLettering.Contains) : senders.Count) > 1);

    /// <summary>Queues with messages race for the free places under a channel's limit.</summary>
    private bool CompetesForGlobalLimit => _world.Channels
        .Where(channel => channel.HasGlobalLimit || (channel == _channel && Last?.Arguments.Is("global") == true))
        .Select(channel => channel.Consumers.Select(consumer => consumer.Queue)
            .Union(channel == _channel && _step.Consumer != "" ? [_step.Queue] : []).ToList())
        .Any(queues => queues.Exists(_senders.ContainsKey)
            && queues.Count(queue => _filled.Contains(queue) || _world.Queues.GetValueOrDefault(queue)?.Ready > 0) > 1);

    private Command? Last => _step.Commands.LastOrDefault();

    public Probe ToProbe()
    {
        bool IsOwnerGone(KnownQueue queue) => queue.Owner is { } owner
            && (_ending == Ending.Broker || (_ending >= Ending.Connection && owner == _step.Channel.Connection));

        bool mayUnbind = _ending != Ending.Nothing
            || Last?.Name is "queue.unbind" or "exchange.unbind" or "queue.delete" or "exchange.delete" or "basic.cancel";
        return new Probe(
            [.. _world.Queues
                .Where(queue => _ending == Ending.Broker || _senders.ContainsKey(queue.Key) || IsOwnerGone(queue.Value))
                .Select(queue => (queue.Key, IsOwnerGone(queue.Value) ? null : queue.Value.Owner))],
            [.. _world.Exchanges
                .Where(exchange => _ending == Ending.Broker || (mayUnbind && exchange.Value.Is("auto-delete"))
                    || (Last?.Name == "exchange.delete" && Last.Arguments.Text("exchange") == exchange.Key))
                .Select(exchange => exchange.Key)],

            // A passive declaration overtakes what waits in the mailbox of RabbitMQ's queue, so one may come too early.
            Rounds: 2 + _deadLettering.Count + (_ending == Ending.Nothing ? 0 : 1),
            MayDeadLetter: _deadLettering.Count > 0);
    }

    private void Add(Command command)
    {
        switch (command.Name)
        {
            case "basic.publish" when Last!.Name != "tx.rollback":
                bool expires = command.Properties.Text("expiration") == "0";
                _world.Reach(command).ToList().ForEach(queue => Begin(queue, "channel", fills: true, drops: expires));
                break;
            case "basic.get" or "basic.consume" or "queue.purge" or "queue.delete" when _ending == Ending.Nothing:
                Begin(_step.Queue, "channel");
                break;
            case "basic.cancel":
                _channel.Consumers.FindAll(consumer => consumer.Tag == command.Arguments.Text("consumer-tag"))
                    .ForEach(consumer => Begin(consumer.Queue, "channel"));
                break;
            case "basic.qos":
                Resume([]);
                break;
            case "tx.commit":
                Settle(_channel.Uncommitted);
                break;
            case var _ when _ending == Ending.Nothing && !_channel.Defers(command):
                Settle(_channel.Covered(command));
                break;
        }
    }

    private void Settle(List<Settlement> settlements)
    {
        foreach (IGrouping<string, Settlement> group in settlements.GroupBy(settlement => settlement.Delivery.Queue))
        {
            if (!_world.Queues.TryGetValue(group.Key, out KnownQueue? queue))
            {
                continue;
            }

            // The channel sends a queue one list for each consumer and each get. The queue delivers after each list, and
            // acks overtake the other lists. Only a queue that neither delivers nor drops can take them in any order.
            bool isPassive = !_world.ConsumersOf(group.Key).Any() && !queue.MayDrop
                && (!queue.Arguments.Has("x-dead-letter-exchange") || group.All(one => one.IsAck || one.IsRequeue));
            int lists = group.Where(one => !one.IsAck || one.Delivery.Consumer is not null)
                .DistinctBy(one => (one.Delivery.Consumer ?? $"{one.Delivery.Tag}", one.IsAck, one.IsRequeue)).Count();
            _isRace |= !isPassive && (lists > 1 || (_channel.IsTransactional && group.Count(one => !one.IsAck) > 1));

            // The queue learns of the requeue and of the free place under the channel's limit from two processes. If it
            // learns of the place first, it fills it with the next ready message.
            bool mayBeOvertaken = queue.Ready > 0 && group.Any(one => one.IsRequeue);
            _isRace |= _channel.HasGlobalLimit && group.Any(one => !one.IsAck)
                && (queue.MayDrop || _world.ConsumersOf(group.Key).Any(channel => channel != _channel || mayBeOvertaken));
            _events += group.Count() > 1 && lists != 1 || _channel.HasGlobalLimit ? 1 : 0;
            Begin(group.Key, "settlement", group.Any(one => one.IsRequeue), group.Any(one => !one.IsAck && !one.IsRequeue));
        }

        if (settlements.Count > 0 && _channel.HasGlobalLimit)
        {
            Resume(settlements.Select(settlement => settlement.Delivery.Queue));
        }
    }

    private void Resume(IEnumerable<string> except) => _channel.Consumers.Select(consumer => consumer.Queue).Except(except)
        .ToList().ForEach(queue => Begin(queue, "limiter"));

    private void Begin(string queue, string sender, bool fills = false, bool drops = false)
    {
        _events += _world.Queues.ContainsKey(queue) ? 1 : 0;
        Send(queue, sender, fills, drops);
    }

    private void Send(string name, string sender, bool fills, bool drops)
    {
        if (!_world.Queues.TryGetValue(name, out KnownQueue? queue))
        {
            return;
        }

        _senders.TryAdd(name, []);
        _senders[name].Add(sender);
        _filled.UnionWith(fills ? [name] : []);
        if ((drops || queue.MayHoldExpired || (fills && queue.MayDrop))
            && queue.Arguments["x-dead-letter-exchange"] is string exchange && _deadLettering.Add(name))
        {
            string[]? keys = queue.Arguments["x-dead-letter-routing-key"] is string key ? [key] : null;
            _world.Reach(exchange, keys).ToList().ForEach(target => Send(target, name, fills: true, drops: false));
        }
    }
}
