using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using static Bft.Configuration.EditDraft;

namespace Bft.Configuration;

/// <summary>O1, O9: sets the orderers of a topic.</summary>
internal sealed class OrderEdits(DirectoryEdit edit, EditDraft draft)
{
    public const string OrdererName = "orderer";

    /// <summary>No clock is this far ahead, and a serial that is this far ahead of the clock still has successors.</summary>
    private const long SerialLeadMax = (long)(Sequence.MaxValue / 2);

    /// <summary>Whether the edit retires the key of an orderer, so that its admin should confirm it.</summary>
    public bool RetiresOrderer { get; private set; }

    public void SetOrderers(string topic, IEnumerable<string>? orderers)
    {
        Refuse(draft.FindTopic(topic) is null ? $"The topic '{topic}' needs an entry of its own first." : Ownership.WhyNoOrder(topic));
        Refuse(draft.Cluster.Limits.MessageBytesMax >= OrderRecord.LengthMax ? null
            : "An ordered topic needs a cluster whose messageBytesMax is at least 512 KiB.");
        TopicOrder? before = FindOrder(topic);
        PublicKey[] keys = orderers is null && before is not null ? [.. before.Wanted.Orderers] : KeysOf(orderers ?? DefaultOrderers());
        Refuse(draft.Cluster.Directory.Promises.OrderOf(topic) is { } promised && promised != before?.OrderId
            ? $"The topic '{topic}' is append-only, and has had another order."
            : null);
        if (before?.Wanted.Orderers.SequenceEqual(keys) != true)
        {
            SetCharter(topic, before, keys);
        }

        PromiseOrderIfAppendOnly(topic);
    }

    public void Decide(string owner, bool isAccepted)
    {
        Refuse(draft.Cluster.Directory.Ownership.Named(owner) is null
            ? $"There is no organisation '{owner}'. The cluster has {string.Join(", ", draft.Cluster.Directory.Organisations.Select(one => one.Name))}."
            : null);
        if (owner == draft.Organisation.Name)
        {
            Refuse(isAccepted ? null : $"The orderers of {owner} always order its own topics. `bft topic edit --orderers` names others.");
            return;
        }

        draft.Put(new OwnerAcceptance(OwnerAcceptance.NameOf(owner, draft.Organisation.Name), isAccepted));
        draft.Replay.Add(later => later.Orders.Decide(owner, isAccepted));
    }

    public void DropFormerOrderers(string topic)
    {
        TopicOrder before = FindOrder(topic) ?? throw new DirectoryException($"The topic '{topic}' is not ordered.");
        SetOrder(before, before with { Former = [] });
    }

    public void EndOrder(string topic)
    {
        if (FindOrder(topic) is { } before)
        {
            SetOrder(before, new Removal(EntryKind.Order, topic));
        }
    }

    /// <summary>Publishes a file's order if the directory has no record of one, or lacks the promised one.</summary>
    /// <remarks>It compares no times, because a restore or a voided key leaves none that can be trusted.</remarks>
    public void ContinueOrder(TopicOrder order)
    {
        string topic = order.Name;
        Refuse(draft.FindTopic(topic) is null ? $"The topic '{topic}' needs an entry of its own before its order." : null);
        Refuse(order.Genesis.Cluster == draft.Cluster.Committee.Cluster && order.Genesis.IsSigned(edit.Scheme) ? null
            : $"The order of '{topic}' is damaged, or belongs to another cluster. Remove its line. `bft topic edit --ordered` begins a new one.");
        TopicOrder? before = FindOrder(topic);
        Digest? promised = draft.Cluster.Directory.Promises.OrderOf(topic);
        bool isMissing = promised is null ? draft.Find(order.Id) is null : before?.OrderId != promised;
        if (promised is not null && promised != order.OrderId)
        {
            draft.Note($"The file's order of '{topic}' is left out, because the topic is append-only with another.");
        }
        else if (before is not null && before.OrderId != order.OrderId && promised is null)
        {
            Refuse(edit.ReplacesOrders ? $"The topic '{topic}' has another order than the file. A topic keeps its order until it is purged." : null);
            draft.Note($"The file's order of '{topic}' is left out, because the directory has another order.");
        }
        else if (isMissing || edit.ReplacesOrders)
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
            draft.Note($"The file's order of '{topic}' is left out, because the directory has {present}. "
                + "To replace that, pass --replace-orders.");
        }
    }

    public TopicOrder? FindOrder(string topic) => draft.Find(new(EntryKind.Order, topic)) as TopicOrder;

    /// <summary>O1: this comes before the topic's own promise, from which on no other order counts.</summary>
    public void PromiseOrder(string topic, TimeSpan? age)
    {
        if (FindOrder(topic) is { } order)
        {
            string records = BuiltInTopics.Order + topic;
            draft.Promises.RemoveAll(one => one.Name == records);
            draft.Promises.Insert(0, new TopicPromise(records, new AppendOnlyPromise(AppendOnlyPromise.Unconfirmed, age)) { Order = order.OrderId });
        }
    }

    /// <summary>A retired key cannot vote any more, not even for its own replacement.</summary>
    public void NoteRetiredOrderer(RetiredKey retired, string advice)
    {
        foreach (TopicOrder order in draft.Cluster.Directory.Orders.Concat(draft.Changed.Values.OfType<TopicOrder>())
            .Where(order => order.Keys.Contains(retired.Key)))
        {
            draft.Note($"This key of {retired.Name} is an orderer of '{order.Name}'. {advice} An order that loses its quorum cannot be continued.");

            // Any organisation can name any key, and must not hold up the removal of an ordinary client by that.
            RetiresOrderer |= draft.Cluster.Directory.OwnerOf(order.Genesis.Topic)?.Name == draft.Organisation.Name
                || retired.Name.StartsWith(OrdererName, StringComparison.Ordinal);
        }
    }

    private void SetCharter(string topic, TopicOrder? before, PublicKey[] keys)
    {
        // The clock puts the serial above those that the directory has lost. A forged one must not use up all numbers.
        long now = (long)draft.BaseVersion(edit.ClockMs);
        long lead = Math.Clamp((before?.Wanted.Serial ?? 0) - now, 0, SerialLeadMax);
        bool isFirst = before is null && draft.Cluster.Directory.OrderHistory.Of(topic).IsEmpty;
        Charter charter = new(isFirst ? FirstSerial() : now + lead + 1, keys);
        PublicKey[] former = [.. before?.Keys.Except(keys) ?? []];
        if (former.Length > TopicOrder.FormerMax)
        {
            // A refusal would be final, because a list can be finished only when it names the present orderers.
            former = former[..TopicOrder.FormerMax];
            draft.Note($"'{topic}' has too many former orderers, so the oldest lose their rights. If the order then stalls, name those again.");
        }

        OrderGenesis genesis = before?.Genesis ?? OrderGenesis.Sign(draft.Cluster.Committee.Cluster, new Topic(topic), charter, edit.Signer!);
        SetOrder(before, new TopicOrder(topic, genesis, charter, former));
        NoteUnaccepted(keys.Except(before?.Keys ?? []));
        if (keys.Length < 4)
        {
            draft.Note($"'{topic}' has fewer than four orderers, so its readers must trust each of them.");
        }
    }

    /// <summary>O12: this reads no clock, so the retry of a failed command signs the same order, and not a second one.</summary>
    /// <remarks>An orderer that lacks room prefers the low serials, so a new order's lies above those of the owner's others.</remarks>
    private long FirstSerial()
    {
        IEnumerable<TopicOrder> own = draft.Cluster.Directory.Orders
            .Where(order => draft.Cluster.Directory.OwnerOf(order.Genesis.Topic)?.Name == draft.Organisation.Name);
        return Math.Min(own.Select(order => order.Genesis.Charter.Serial).DefaultIfEmpty().Max(), SerialLeadMax) + 1;
    }

    private void NoteUnaccepted(IEnumerable<PublicKey> keys)
    {
        string[] others = [.. keys.Where(key => draft.Cluster.Rules.OrdersFor(key, draft.Organisation.Name) != true)
            .Select(draft.Cluster.Directory.OrganisationOf).OfType<string>().Distinct(StringComparer.Ordinal)];
        if (others is not [])
        {
            draft.Note($"The orderers of {string.Join(", ", others)} take part once their admin has run `bft order accept {draft.Organisation.Name}`.");
        }
    }

    public void SetOrder(TopicOrder? before, DirectoryEntry after)
    {
        DirectoryEntry? present = FindOrder(after.Name);
        bool isUntouched = before is null ? present is null : DirectoryCodec.AreEqual(before, present);
        if (!isUntouched && !DirectoryCodec.AreEqual(after, draft.Find(after.Id)))
        {
            throw EntryMerge.ConflictIn(after);
        }

        draft.Put(after);
        draft.Replay.Add(later => later.Orders.SetOrder(before, after));
        if (after is Removal && draft.Cluster.Directory.Promises.OrderOf(after.Name) is null)
        {
            draft.Purges.Add(new PurgeRequest(BuiltInTopics.Order + after.Name, _ => true));
        }
    }

    public void PromiseOrderIfAppendOnly(string topic)
    {
        AppendOnlyPromise? promise =
            draft.Promises.Find(one => one.Name == topic)?.Promise ?? draft.Cluster.Directory.Promises.Made.GetValueOrDefault(new Topic(topic));
        if (promise is not null)
        {
            PromiseOrder(topic, promise.Age);
        }

        draft.Replay.Add(later => later.Orders.PromiseOrderIfAppendOnly(topic));
    }

    /// <summary>An organisation must not get more of the votes by adding clients.</summary>
    private IEnumerable<string> DefaultOrderers() => draft.Cluster.Directory.Organisations.Count > 1
        ? draft.Cluster.Directory.Organisations.Select(OrdererOf)
        : draft.Cluster.AllClients.Select(client => client.Name).Where(name => name.StartsWith(OrdererName, StringComparison.Ordinal))
            .DefaultIfEmpty(draft.Organisation.Orderer is null ? OrdererName : draft.Organisation.OrdererName);

    /// <summary>A client with that name comes first, so an admin can replace its orderer without a change of cluster.yaml.</summary>
    private string OrdererOf(Organisation organisation)
    {
        string added = $"{OrdererName}@{organisation.Name}";
        bool isAdded = draft.FindClient(added) is not null || draft.Cluster.Rules.Clients.ClientWithName(added) is not null;
        return isAdded || organisation.Orderer is null ? added : organisation.OrdererName;
    }

    private PublicKey[] KeysOf(IEnumerable<string> names)
    {
        PublicKey[] keys = [.. names.Select(draft.ListName).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal).Select(KeyOf)];
        Refuse(keys.Length is > 0 and <= Charter.OrderersMax ? null : $"A topic needs from 1 to {Charter.OrderersMax} orderers.");
        return keys;

        PublicKey KeyOf(string name) => draft.FindClient(name)?.Key ?? draft.Cluster.Rules.Clients.ClientWithName(name)?.Key ?? throw new DirectoryException(
            $"There is no client '{name}' to order the topic. Its organisation adds it with `bft client add`, or --orderers names others.");
    }
}
