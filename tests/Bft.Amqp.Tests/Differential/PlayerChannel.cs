namespace Bft.Amqp.Tests.Differential;

/// <summary>Collects what one channel receives in a step, and puts it in an order that does not depend on timing.</summary>
/// <remarks>
/// The deliveries of two queues can arrive in either order. So the channel checks that the broker's tags count up, sorts
/// a step's deliveries by their queue, and numbers them again. A broken rule shows as a line that begins with "wrong".
/// </remarks>
internal sealed class PlayerChannel
{
    /// <summary>The broker's tag for each of the script's tags.</summary>
    private readonly List<long> _tags = [];
    private readonly Dictionary<string, string> _queueOfConsumer = [];
    private readonly SortedDictionary<long, Command> _unconfirmed = [];
    private readonly List<(string Queue, Command Command)> _deliveries = [];
    private readonly List<Command> _replies = [];
    private readonly List<Command> _confirms = [];
    private readonly List<Command> _cancels = [];
    private long _lastTag;
    private long _directReplies;
    private long? _published;
    private int _barriers;
    private bool _awaitsReply;

    /// <summary>A method without effect. Its reply follows all that the channel has had to send before.</summary>
    public static Command Barrier { get; } = new("exchange.declare", ("exchange", "amq.direct"), ("passive", true));

    public bool IsClosed { get; set; }

    public bool IsWaiting => !IsClosed && (_awaitsReply || _barriers > 0 || _unconfirmed.Count > 0);

    /// <summary>Counts what the channel has received in this step.</summary>
    public int Count => _deliveries.Count + _replies.Count + _confirms.Count + _cancels.Count;

    public bool Consumes(Func<string, bool> queue) => !IsClosed && _queueOfConsumer.Values.Any(queue);

    /// <summary>Notes a command that is about to be sent, and returns it with the broker's delivery tag.</summary>
    public Command Send(Step step, Command command)
    {
        if (ReferenceEquals(command, Barrier))
        {
            _barriers++;
            return command;
        }

        _awaitsReply |= command.HasReply;
        switch (command.Name)
        {
            case "confirm.select":
                _published ??= 0;
                break;
            case "basic.publish" when _published is not null:
                _unconfirmed.Add((++_published).Value, command);
                break;
            case "basic.consume" when !command.HasReply:
                _queueOfConsumer.TryAdd(step.Consumer, step.Queue);
                break;
            case "basic.cancel" when !command.HasReply:
                _queueOfConsumer.Remove(command.Arguments.Text("consumer-tag"));
                break;
        }

        long tag = command.Arguments.Number("delivery-tag");
        return tag > 0 && tag <= _tags.Count ? command.With("delivery-tag", _tags[(int)tag - 1]) : command;
    }

    public void Receive(Step step, Command command)
    {
        string consumer = command.Arguments.Text("consumer-tag");
        switch (command.Name)
        {
            case "exchange.declare-ok" when _barriers > 0:
                _barriers--;
                break;
            case "basic.ack" or "basic.nack":
                Confirm(command);
                break;
            case "basic.return":
                Check(_published is null || _unconfirmed.Values.Any(one => one.Body.SequenceEqual(command.Body)), "late return");
                _replies.Add(command);
                break;
            case "basic.cancel":
                _queueOfConsumer.Remove(consumer);
                _cancels.Add(command);
                break;
            case "basic.deliver":
                Check(_queueOfConsumer.TryGetValue(consumer, out string? queue), "consumer");
                Deliver(queue ?? "", command);
                break;
            case "basic.get-ok":
                _awaitsReply = false;
                Deliver("", command);
                break;
            default:
                _awaitsReply = false;
                _replies.Add(command);
                if (command.Name == "basic.consume-ok")
                {
                    _queueOfConsumer[consumer] = step.Queue;
                }
                else if (command.Name == "basic.cancel-ok")
                {
                    _queueOfConsumer.Remove(consumer);
                }

                break;
        }
    }

    public IEnumerable<Command> Describe()
    {
        long tag = _tags.Count;
        return
        [
            .. _replies,
            .. _confirms.OrderBy(confirm => confirm.Arguments.Number("delivery-tag")),
            .. Sorted().Select(one => one.Command.With("delivery-tag", Differences.HasOwnTag(one.Queue) ? ++tag : 0)),
            .. _cancels.OrderBy(cancel => cancel.Arguments.Text("consumer-tag"), StringComparer.Ordinal),
        ];
    }

    public void EndStep()
    {
        _tags.AddRange(Sorted().Where(one => Differences.HasOwnTag(one.Queue))
            .Select(one => one.Command.Arguments.Number("delivery-tag")));
        _deliveries.Clear();
        _replies.Clear();
        _confirms.Clear();
        _cancels.Clear();
    }

    private IEnumerable<(string Queue, Command Command)> Sorted() =>
        _deliveries.OrderBy(one => one.Queue, StringComparer.Ordinal);

    private void Deliver(string queue, Command command)
    {
        long tag = command.Arguments.Number("delivery-tag");
        Check(tag > _lastTag && tag <= _lastTag + _directReplies + 1, $"delivery tag {tag}");
        (_lastTag, _directReplies) = Differences.HasOwnTag(queue) ? (tag, 0) : (_lastTag, _directReplies + 1);
        _deliveries.Add((queue, command));
    }

    /// <summary>Makes one confirm for each message, because a broker is free to join them.</summary>
    private void Confirm(Command command)
    {
        long last = command.Arguments.Number("delivery-tag");
        Check(_unconfirmed.ContainsKey(last), $"confirm {last}");
        foreach (long tag in _unconfirmed.Keys.Where(tag => tag == last || (tag < last && command.Arguments.Is("multiple")))
            .ToList())
        {
            _unconfirmed.Remove(tag);
            _confirms.Add(new Command(command.Name, ("delivery-tag", tag)));
        }
    }

    private void Check(bool condition, string what) => _replies.AddRange(condition ? [] : [new Command($"wrong {what}")]);
}
