using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;

namespace Bft.Configuration;

// O1, O9: the orderers of a topic.
public sealed partial class DirectoryEdit
{
    internal const string OrdererName = "orderer";

    /// <summary>No clock is this far ahead, and a serial that is this far ahead of the clock still has successors.</summary>
    private const long SerialLeadMax = (long)(Sequence.MaxValue / 2);

    /// <summary>Signs an order's first charter.</summary>
    internal ISigner? Signer { get; init; }

    /// <summary>The time at which the edit began. It tells two orders of one topic apart.</summary>
    internal long ClockMs { get; init; }

    /// <summary>Whether a file also changes the orderers of present orders, and resumes ended ones. Only the admin knows which are right.</summary>
    internal bool ReplacesOrders { get; set; }

    /// <summary>Whether the edit retires the key of an orderer, so that its admin should confirm it.</summary>
    internal bool RetiresOrderer { get; private set; }

    /// <summary>Gives a topic one order for all readers, or asks its orderers to hand over to others.</summary>
    /// <remarks>The topic needs an entry of its own. Its orderers may read it. To name those of other organisations, refresh the directory first.</remarks>
    /// <param name="topic">The topic's name.</param>
    /// <param name="orderers">
    /// From 1 to 16 clients. Null keeps the present ones. A new order then gets the client <c>orderer</c> of each
    /// organisation, or, if there is only one organisation, all clients whose names begin with that word.
    /// </param>
    public void SetOrderers(string topic, IEnumerable<string>? orderers = null)
    {
        Refuse(FindTopic(topic) is null ? $"The topic '{topic}' needs an entry of its own first." : Ownership.WhyNoOrder(topic));
        Refuse(Cluster.Limits.MessageBytesMax >= OrderRecord.LengthMax ? null
            : "An ordered topic needs a cluster whose messageBytesMax is at least 512 KiB.");
        TopicOrder? before = FindOrder(topic);
        PublicKey[] keys = orderers is null && before is not null ? [.. before.Wanted.Orderers] : KeysOf(orderers ?? DefaultOrderers());
        Refuse(Cluster.Directory.Promises.OrderOf(topic) is { } promised && promised != before?.OrderId
            ? $"The topic '{topic}' is append-only, and has had another order."
            : null);
        if (before?.Wanted.Orderers.SequenceEqual(keys) != true)
        {
            SetCharter(topic, before, keys);
        }

        PromiseOrderIfAppendOnly(topic);
    }

    private void SetCharter(string topic, TopicOrder? before, PublicKey[] keys)
    {
        // The clock puts the serial above those that the directory has lost. A forged one must not use up all numbers.
        long now = (long)BaseVersion(ClockMs);
        long lead = Math.Clamp((before?.Wanted.Serial ?? 0) - now, 0, SerialLeadMax);
        bool isFirst = before is null && Cluster.Directory.OrderHistory.Of(topic).IsEmpty;
        Charter charter = new(isFirst ? FirstSerial() : now + lead + 1, keys);
        PublicKey[] former = [.. before?.Keys.Except(keys) ?? []];
        if (former.Length > TopicOrder.FormerMax)
        {
            // A refusal would be final, because a list can be finished only when it names the present orderers.
            former = former[..TopicOrder.FormerMax];
            Note($"'{topic}' has too many former orderers, so the oldest lose their rights. If the order then stalls, name those again.");
        }

        OrderGenesis genesis = before?.Genesis ?? OrderGenesis.Sign(Cluster.Committee.Cluster, new Topic(topic), charter, Signer!);
        SetOrder(before, new TopicOrder(topic, genesis, charter, former));
        NoteUnaccepted(keys.Except(before?.Keys ?? []));
        if (keys.Length < 4)
        {
            Note($"'{topic}' has fewer than four orderers, so its readers must trust each of them.");
        }
    }

    /// <summary>O12: this reads no clock, so the retry of a failed command signs the same order, and not a second one.</summary>
    /// <remarks>An orderer that lacks room prefers the low serials, so a new order's lies above those of the owner's others.</remarks>
    private long FirstSerial()
    {
        IEnumerable<TopicOrder> own = Cluster.Directory.Orders.Where(order => Cluster.Directory.OwnerOf(order.Genesis.Topic)?.Name == Organisation.Name);
        return Math.Min(own.Select(order => order.Genesis.Charter.Serial).DefaultIfEmpty().Max(), SerialLeadMax) + 1;
    }

    private void NoteUnaccepted(IEnumerable<PublicKey> keys)
    {
        string[] others = [.. keys.Where(key => Cluster.Rules.OrdersFor(key, Organisation.Name) != true)
            .Select(Cluster.Directory.OrganisationOf).OfType<string>().Distinct(StringComparer.Ordinal)];
        if (others is not [])
        {
            Note($"The orderers of {string.Join(", ", others)} take part once their admin has run `bft order accept {Organisation.Name}`.");
        }
    }

    /// <summary>Lets the organisation's orderers order the topics of another organisation that name them.</summary>
    /// <remarks>Their records count towards this organisation's rates.</remarks>
    public void AcceptOrdersOf(string owner) => Decide(owner, isAccepted: true);

    /// <summary>Stops the organisation's orderers in all topics of another organisation. They keep their votes.</summary>
    public void RefuseOrdersOf(string owner) => Decide(owner, isAccepted: false);

    private void Decide(string owner, bool isAccepted)
    {
        Refuse(Cluster.Directory.Ownership.Named(owner) is null
            ? $"There is no organisation '{owner}'. The cluster has {string.Join(", ", Cluster.Directory.Organisations.Select(one => one.Name))}."
            : null);
        if (owner == Organisation.Name)
        {
            Refuse(isAccepted ? null : $"The orderers of {owner} always order its own topics. `bft topic edit --orderers` names others.");
            return;
        }

        Put(new OwnerAcceptance(OwnerAcceptance.NameOf(owner, Organisation.Name), isAccepted));
        _replay.Add(later => later.Decide(owner, isAccepted));
    }

    /// <summary>Takes away the rights of a topic's former orderers. Call it when the new ones have ordered something.</summary>
    public void DropFormerOrderers(string topic)
    {
        TopicOrder before = FindOrder(topic) ?? throw new DirectoryException($"The topic '{topic}' is not ordered.");
        SetOrder(before, before with { Former = [] });
    }

    /// <summary>Ends a topic's order, and deletes its records unless they are append-only. The messages stay.</summary>
    /// <remarks>The topic can get another order only after a purge, and its exports are partial from now on.</remarks>
    public void EndOrder(string topic)
    {
        if (FindOrder(topic) is { } before)
        {
            SetOrder(before, new Removal(EntryKind.Order, topic));
        }
    }

    /// <summary>Publishes a file's order if the directory has no record of one, or lacks the promised one.</summary>
    /// <remarks>It compares no times, because a restore or a voided key leaves none that can be trusted.</remarks>
    private void ContinueOrder(TopicOrder order)
    {
        string topic = order.Name;
        Refuse(FindTopic(topic) is null ? $"The topic '{topic}' needs an entry of its own before its order." : null);
        Refuse(order.Genesis.Cluster == Cluster.Committee.Cluster && order.Genesis.IsSigned(Scheme) ? null
            : $"The order of '{topic}' is damaged, or belongs to another cluster. Remove its line. `bft topic edit --ordered` begins a new one.");
        TopicOrder? before = FindOrder(topic);
        Digest? promised = Cluster.Directory.Promises.OrderOf(topic);
        bool isMissing = promised is null ? Find(order.Id) is null : before?.OrderId != promised;
        if (promised is not null && promised != order.OrderId)
        {
            Note($"The file's order of '{topic}' is left out, because the topic is append-only with another.");
        }
        else if (before is not null && before.OrderId != order.OrderId && promised is null)
        {
            Refuse(ReplacesOrders ? $"The topic '{topic}' has another order than the file. A topic keeps its order until it is purged." : null);
            Note($"The file's order of '{topic}' is left out, because the directory has another order.");
        }
        else if (isMissing || ReplacesOrders)
        {
            SetOrder(before, order);
            if (promised is null)
            {
                PromiseOrderIfAppendOnly(topic);
            }
        }
        else if (before?.OrderId != order.OrderId || !order.Orderers.SequenceEqual(before.Orderers))
        {
            string present = before is null ? "an ended order" : "other orderers";
            Note($"The file's order of '{topic}' is left out, because the directory has {present}. "
                + "To replace that, pass --replace-orders.");
        }
    }

    internal TopicOrder? FindOrder(string topic) => Find(new(EntryKind.Order, topic)) as TopicOrder;

    private void SetOrder(TopicOrder? before, DirectoryEntry after)
    {
        DirectoryEntry? present = FindOrder(after.Name);
        bool isUntouched = before is null ? present is null : DirectoryCodec.AreEqual(before, present);
        if (!isUntouched && !DirectoryCodec.AreEqual(after, Find(after.Id)))
        {
            throw EntryMerge.ConflictIn(after);
        }

        Put(after);
        _replay.Add(later => later.SetOrder(before, after));
        if (after is Removal && Cluster.Directory.Promises.OrderOf(after.Name) is null)
        {
            _purges.Add(new PurgeRequest(BuiltInTopics.Order + after.Name, _ => true));
        }
    }

    private void PromiseOrderIfAppendOnly(string topic)
    {
        AppendOnlyPromise? promise =
            _promises.Find(one => one.Name == topic)?.Promise ?? Cluster.Directory.Promises.Made.GetValueOrDefault(new Topic(topic));
        if (promise is not null)
        {
            PromiseOrder(topic, promise.Age);
        }

        _replay.Add(later => later.PromiseOrderIfAppendOnly(topic));
    }

    /// <summary>O1: this comes before the topic's own promise, from which on no other order counts.</summary>
    private void PromiseOrder(string topic, TimeSpan? age)
    {
        if (FindOrder(topic) is { } order)
        {
            string records = BuiltInTopics.Order + topic;
            _promises.RemoveAll(one => one.Name == records);
            _promises.Insert(0, new TopicPromise(records, new AppendOnlyPromise(AppendOnlyPromise.Unconfirmed, age)) { Order = order.OrderId });
        }
    }

    /// <summary>A retired key cannot vote any more, not even for its own replacement.</summary>
    private void NoteRetiredOrderer(RetiredKey retired, string advice)
    {
        foreach (TopicOrder order in Cluster.Directory.Orders.Concat(_changes.Values.OfType<TopicOrder>())
            .Where(order => order.Keys.Contains(retired.Key)))
        {
            Note($"This key of {retired.Name} is an orderer of '{order.Name}'. {advice} An order that loses its quorum cannot be continued.");

            // Any organisation can name any key, and must not hold up the removal of an ordinary client by that.
            RetiresOrderer |= Cluster.Directory.OwnerOf(order.Genesis.Topic)?.Name == Organisation.Name
                || retired.Name.StartsWith(OrdererName, StringComparison.Ordinal);
        }
    }

    /// <summary>An organisation must not get more of the votes by adding clients.</summary>
    private IEnumerable<string> DefaultOrderers() => Cluster.Directory.Organisations.Count > 1
        ? Cluster.Directory.Organisations.Select(one => $"{OrdererName}@{one.Name}")
        : Cluster.AllClients.Select(client => client.Name).Where(name => name.StartsWith(OrdererName, StringComparison.Ordinal))
            .DefaultIfEmpty(OrdererName);

    private PublicKey[] KeysOf(IEnumerable<string> names)
    {
        PublicKey[] keys = [.. names.Select(ListName).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal).Select(KeyOf)];
        Refuse(keys.Length is > 0 and <= Charter.OrderersMax ? null : $"A topic needs from 1 to {Charter.OrderersMax} orderers.");
        return keys;

        PublicKey KeyOf(string name) => FindClient(name)?.Key ?? Cluster.Rules.Clients.ClientWithName(name)?.Key ?? throw new DirectoryException(
            $"There is no client '{name}' to order the topic. Its organisation adds it with `bft client add`, or --orderers names others.");
    }
}
