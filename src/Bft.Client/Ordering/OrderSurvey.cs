using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Makes an <see cref="OrderStatus"/> of the orderers' last records and the topic's end.</summary>
internal sealed class OrderSurvey(BftClient client, Topic topic)
{
    /// <summary>This is enough to replace a failed leader.</summary>
    private const long WaitMaxMs = 2 * Orderer.TimeoutMs;

    private readonly Dictionary<PublicKey, OrderRecord> _latest = []; // bound: the keys that have written
    private readonly Dictionary<PublicKey, OrderVotes> _approvals = []; // bound: the same

    /// <param name="client">The client that reads.</param>
    /// <param name="topic">The ordered topic.</param>
    /// <param name="hasWaited">Whether the caller knows that the order is stalled, and asks only why.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static async Task<OrderStatus> TakeAsync(BftClient client, Topic topic, bool hasWaited, CancellationToken cancellationToken)
    {
        OrderGenesis order = await OrderHost.FindAsync(client, topic, cancellationToken).ConfigureAwait(false);
        OrderHost host = new(client, order, SubscriptionOptions.Default, cancellationToken);
        OrderSurvey survey = new(client, topic);
        TopicOrder entry = client.Cluster.Directory.OrderOf(topic.Name)!;
        CutReader reader = new(host, host.Chain) { OnRecord = (sender, record) => survey.Add(sender, record, entry.Wanted) };
        await using (reader.ConfigureAwait(false))
        {
            TopicEnd? head = client.Cluster.MayRead(topic, client.Identity) ? await host.GetHeadAsync(topic).ConfigureAwait(false) : null;
            await reader.OpenAsync(null).ConfigureAwait(false);
            CutFinder cuts = reader.Cuts;
            long height = cuts.Height;
            ulong purgedUpTo = client.LastPurgeOf(topic)?.Counter ?? 0;
            FrontierSummary ordered = cuts.Top?.Cut is { } top && top.PurgedUpTo >= purgedUpTo ? top.Frontier : default;
            head = head?.WithoutPurged(cuts.Top?.Cut.PurgedUpTo ?? 0);
            long? waiting = head is null ? null : WaitingIn(head, isClosed: false) + WaitingIn(head, isClosed: true);
            bool hasWork = waiting > 0 || cuts.Top?.Cut.Replacement is not null || (hasWaited && waiting is null);
            for (long untilMs = host.NowMs + WaitMaxMs; hasWork && !hasWaited && cuts.Height == height && host.NowMs < untilMs;)
            {
                await reader.NextAsync(100).ConfigureAwait(false);
            }

            Dictionary<PublicKey, DateTimeOffset?> times = await survey.FindTimesAsync(cancellationToken).ConfigureAwait(false);
            return survey.StatusOf(cuts, entry, waiting, isStalled: hasWork && cuts.Height == height, times);

            long WaitingIn(TopicEnd end, bool isClosed) => Math.Max(0, end.SlotsIn(isClosed) - ordered.SlotsIn(isClosed, host.ClosedUpTo));
        }
    }

    private static (int, long, long) RankOf(OrderRecord record) => (record.Replacements.Count, HeightOf(record), record.Call);

    private static long HeightOf(OrderRecord? record) => (record?.Commit ?? record?.Final)?.Cut.Height ?? 0;

    private void Add(PublicKey sender, OrderRecord record, Charter wanted)
    {
        if (!_latest.TryGetValue(sender, out OrderRecord? known) || RankOf(record).CompareTo(RankOf(known)) >= 0)
        {
            _latest[sender] = record;
        }

        if (record.Approvals is { } approvals && approvals.Vote.Subject == wanted.Digest)
        {
            _approvals[sender] = approvals;
        }
    }

    private async Task<Dictionary<PublicKey, DateTimeOffset?>> FindTimesAsync(CancellationToken cancellationToken)
    {
        Cursor last = new(CutReader.TopicOf(topic));
        foreach (StreamInfo stream in await client.GetStreamsAsync(last.Topic, null, cancellationToken).ConfigureAwait(false))
        {
            last.Set(stream.Stream, new CursorPosition(stream.End.IsFirst ? stream.End : stream.End.Preceding));
        }

        return (await client.GetStreamsAsync(last.Topic, last, cancellationToken).ConfigureAwait(false))
            .GroupBy(stream => stream.Publisher).ToDictionary(streams => streams.Key, streams => streams.Max(stream => stream.Oldest));
    }

    private OrderStatus StatusOf(CutFinder cuts, TopicOrder entry, long? waiting, bool isStalled, Dictionary<PublicKey, DateTimeOffset?> times)
    {
        Charter charter = cuts.Chain.Charter;
        OrderVote? approval = cuts.Chain.ApprovalOf(entry.Wanted);
        HashSet<int> approvers = [.. _approvals.Values.Where(votes => votes.Vote == approval && cuts.Chain.AreSigned(votes))
            .SelectMany(votes => votes.Signatures, (_, one) => one.Orderer)];
        OrdererInfo[] orderers = [.. charter.Orderers.Select((key, index) => new OrdererInfo
        {
            Key = key,
            LastRecord = times.GetValueOrDefault(key),
            Height = HeightOf(_latest.GetValueOrDefault(key)),
            HasApproved = approvers.Contains(index),
        })];
        long term = charter.Orderers.Select(key => _latest.GetValueOrDefault(key))
            .Select(record => record?.Replacements.Count == cuts.Chain.Number ? record.Term : 0).OrderDescending().ElementAt(charter.OneCorrect - 1);
        Replacement? handover = cuts.Top?.Cut.Replacement ?? CommittedHandover(cuts.Chain);
        bool isReplacing = approval is not null || handover is not null;
        Dictionary<PublicKey, string> absent = FindAbsent(entry, charter.Orderers.Union(entry.Orderers));
        return new OrderStatus
        {
            Id = entry.OrderId,
            Chain = cuts.Chain,
            Orderers = orderers,
            Quorum = charter.Quorum,
            Leader = charter.LeaderOf(term),
            Term = term,
            Height = cuts.Height,
            OrderedBatches = cuts.End,
            WaitingBatches = waiting,
            WhyStalled = isStalled ? Explain(orderers, charter.Quorum, absent) : null,
            AbsentOrderers = absent,
            Successors = handover?.Charter.Orderers ?? [],
            NextOrderers = isReplacing ? entry.Orderers : [],
            FormerOrderers = isReplacing ? entry.Former : [.. entry.Former.Except(charter.Orderers)],
        };
    }

    private Dictionary<PublicKey, string> FindAbsent(TopicOrder entry, IEnumerable<PublicKey> keys)
    {
        ClusterFile cluster = client.Cluster;
        Dictionary<PublicKey, string> absent = [];
        foreach (PublicKey key in keys)
        {
            string? reason = cluster.MayPublish(CutReader.TopicOf(topic), key)
                ? new OrdererDuty(cluster, key).WhyAbsent(entry, hasBegun: () => _latest.ContainsKey(key))
                : $"{cluster.LabelOf(key)} takes no part, because its key is retired or has lost its rights.";
            if (reason is not null)
            {
                absent[key] = PlainText.Escape(reason);
            }
        }

        return absent;
    }

    /// <summary>O9: a handover that an orderer has committed to can become final, whatever the owner asks for meanwhile.</summary>
    private Replacement? CommittedHandover(CharterChain chain) => chain.Charter.Orderers
        .Select(key => _latest.GetValueOrDefault(key)?.Commit?.Cut.Replacement).OfType<Replacement>()
        .FirstOrDefault(next => chain.ApprovalOf(next.Charter) == next.Approvals.Vote && chain.IsQuorum(next.Approvals));

    /// <summary>Records cannot show for sure who is down, so this says only who has been silent for how long.</summary>
    private string Explain(OrdererInfo[] orderers, int quorum, Dictionary<PublicKey, string> absent)
    {
        Topic records = CutReader.TopicOf(topic);
        PublicKey[] barred = [.. orderers.Select(one => one.Key).Where(key => !client.Cluster.MayPublish(records, key))];
        if (orderers.Length - barred.Length < quorum)
        {
            return PlainText.Escape($"It needs {quorum} of its {orderers.Length} orderers, but these keys are retired or have lost "
                + $"their rights: {NamesOf(barred)}. Keys that are not retired get them back with `bft topic edit --orderers`. "
                + "If the keys are gone for good, the order cannot go on, and `--orderers none` ends it.");
        }

        string[] reasons = [.. orderers.Select(one => absent.GetValueOrDefault(one.Key)).OfType<string>()];
        if (orderers.Length - reasons.Length < quorum)
        {
            return $"It needs {quorum} of its {orderers.Length} orderers. {string.Join(' ', reasons)}";
        }

        // Without a quorum at least so many are missing, and O6 makes the others repeat their records.
        OrdererInfo[] willing = [.. orderers.Where(one => !absent.ContainsKey(one.Key)).OrderBy(one => one.LastRecord)];
        string names = NamesOf(willing.Take(willing.Length - quorum + 1).Select(one => one.Key));
        string reason = $"It needs {quorum} of its {orderers.Length} orderers. Start `bft order run` for {names}, "
            + $"or read the logs there. {string.Join(' ', willing.Select(AgeOf))}";
        TopicRules rules = client.Cluster.RulesOf(records);
        bool hasShare = (rules.EnforcedPromise is not null || rules.Holders is not []) && rules.Owner?.RetainBytes is not null;
        return PlainText.Escape(hasShare ? $"{reason} They also wait while their records fill the owner's retainBytes." : reason);

        string NamesOf(IEnumerable<PublicKey> keys) => string.Join(", ", keys.Select(client.Cluster.LabelOf));
    }

    private string AgeOf(OrdererInfo orderer)
    {
        string name = client.Cluster.LabelOf(orderer.Key);
        return client.Time.GetUtcNow() - orderer.LastRecord is { } age
            ? FormattableString.Invariant($"The last record of {name} is {Math.Max(0, age.TotalSeconds):0} s old.")
            : $"There is no record of {name}.";
    }
}
