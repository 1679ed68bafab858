namespace Bft.Amqp.Tests.Differential;

internal sealed record KnownConsumer(string Tag, string Queue, bool IsNoAck)
{
    /// <summary>The script's name for the address of a consumer of direct replies.</summary>
    public string ReplyAddress => Tag.Replace("$reply-consumer", "$reply", StringComparison.Ordinal);
}

/// <summary>A delivery that needs an ack.</summary>
/// <param name="Tag">Its delivery tag.</param>
/// <param name="Queue">The queue that it came from.</param>
/// <param name="Consumer">Its consumer, or null after a get.</param>
/// <param name="HasRaced">Another queue delivered to the channel in the same step, so the real order is unknown.</param>
internal sealed record KnownDelivery(long Tag, string Queue, string? Consumer, bool HasRaced);

/// <summary>An ack, a reject or a requeue of one delivery.</summary>
internal sealed record Settlement(KnownDelivery Delivery, bool IsAck, bool IsRequeue);

/// <summary>What a script knows of an open channel.</summary>
internal sealed class KnownChannel(ChannelId id)
{
    public ChannelId Id => id;

    public List<KnownConsumer> Consumers { get; } = [];

    public List<KnownDelivery> Unacked { get; } = [];

    /// <summary>The settlements that wait for a commit.</summary>
    public List<Settlement> Uncommitted { get; } = [];

    public IEnumerable<KnownDelivery> Held => Unacked.Concat(Uncommitted.Select(settlement => settlement.Delivery));

    public long LastTag { get; private set; }

    public string? LastQueue { get; set; }

    public bool IsConfirming { get; private set; }

    public bool IsTransactional { get; private set; }

    public bool HasGlobalLimit { get; private set; }

    public KnownConsumer? ReplyConsumer => Consumers.Find(consumer => consumer.Queue == World.ReplyQueue);

    /// <summary>The addresses of all the consumers of direct replies that it has had.</summary>
    public HashSet<string> ReplyAddresses { get; } = [];

    public bool IsIdle => Consumers.Count == 0 && !Held.Any();

    /// <summary>Returns what the command settles, now or at the commit.</summary>
    public List<Settlement> Covered(Command command)
    {
        (long tag, bool isMultiple) = (command.Arguments.Number("delivery-tag"), command.Arguments.Is("multiple"));
        IEnumerable<KnownDelivery> covered = command.Name switch
        {
            "basic.recover" or "basic.recover-async" => Unacked,
            "basic.ack" or "basic.nack" or "basic.reject" =>
                Unacked.Where(one => one.Tag == tag || (isMultiple && (tag == 0 || one.Tag < tag))),
            _ => [],
        };
        return [.. covered.Select(one => new Settlement(one, command.Name == "basic.ack", command.Arguments.Is("requeue")))];
    }

    /// <summary>A recover is no part of a transaction.</summary>
    public bool Defers(Command command) => IsTransactional && command.Arguments.Has("delivery-tag");

    public void Apply(Step step, Command command)
    {
        List<Settlement> covered = Covered(command);
        covered.ForEach(settlement => Unacked.Remove(settlement.Delivery));
        Uncommitted.AddRange(Defers(command) ? covered : []);
        switch (command.Name)
        {
            case "basic.consume":
                Consumers.Add(new(step.Consumer, step.Queue, command.Arguments.Is("no-ack")));
                ReplyAddresses.UnionWith(step.Queue == World.ReplyQueue ? [ReplyConsumer!.ReplyAddress] : []);
                break;
            case "basic.cancel":
                Consumers.RemoveAll(consumer => consumer.Tag == command.Arguments.Text("consumer-tag"));
                break;
            case "basic.qos":
                HasGlobalLimit = command.Arguments.Is("global") && command.Arguments.Number("prefetch-count") > 0;
                break;
            case "confirm.select":
                IsConfirming = true;
                break;
            case "tx.select":
                IsTransactional = true;
                break;
            case "tx.commit" or "tx.rollback":
                Unacked.AddRange(command.Name == "tx.commit" ? [] : Uncommitted.Select(settlement => settlement.Delivery));
                Uncommitted.Clear();
                break;
        }
    }

    public void Receive(Step step, Command[] commands)
    {
        bool hasRaced = commands.Where(command => command.Name == "basic.deliver")
            .Select(command => ConsumerOf(command)?.Queue).Distinct().Count() > 1;
        foreach (Command command in commands)
        {
            long tag = command.Arguments.Number("delivery-tag");
            LastTag = command.HasContent ? Math.Max(LastTag, tag) : LastTag;
            switch (command.Name)
            {
                case "basic.deliver" when ConsumerOf(command) is { IsNoAck: false } consumer:
                    Unacked.Add(new(tag, consumer.Queue, consumer.Tag, hasRaced));
                    break;
                case "basic.get-ok" when !step.Commands[^1].Arguments.Is("no-ack"):
                    Unacked.Add(new(tag, step.Queue, null, HasRaced: false));
                    break;
                case "basic.cancel":
                    Consumers.Remove(ConsumerOf(command)!);
                    break;
            }
        }
    }

    private KnownConsumer? ConsumerOf(Command command) =>
        Consumers.Find(consumer => consumer.Tag == command.Arguments.Text("consumer-tag"));
}
