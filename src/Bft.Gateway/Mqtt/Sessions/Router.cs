using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Finds the queues whose filters match a message. Callers must hold the state's lock.</summary>
internal sealed class Router(NameMap names, UndeliveredMessages undelivered, BftClient client)
{
    private readonly NameTree<Dictionary<DeliveryQueue, Filter>> _filters = new(); // bound: the limit on subscriptions
    private readonly List<Dictionary<DeliveryQueue, Filter>> _matched = [];
    private long _routed;

    public void Add(DeliveryQueue queue, Filter filter) => (_filters[filter.Pattern] ??= [])[queue] = filter;

    public void Remove(DeliveryQueue queue, Filter filter)
    {
        if (_filters[filter.Pattern] is { } queues && queues.Remove(queue) && queues.Count == 0)
        {
            _filters[filter.Pattern] = null;
        }
    }

    /// <summary>Tells whether a filter can match messages of a topic.</summary>
    public bool Spans(Filter filter, Topic topic) => User.Covers([.. names.SpannedBy(filter.Pattern)], topic.Name);

    /// <summary>Tells the queues that may have wanted messages which retention deleted before the gateway read them.</summary>
    public void OnGap(Topic topic)
    {
        List<Dictionary<DeliveryQueue, Filter>> found = [];
        _filters.MatchStart(topic == names.Root ? [] : topic.Name.Split('/'), found);
        foreach (DeliveryQueue queue in found.Where(queues => Spans(queues.Values.First(), topic)).SelectMany(queues => queues.Keys))
        {
            if (queue.Takes(topic))
            {
                queue.OnGap();
            }
        }
    }

    /// <summary>Offers a new message to each queue that wants it.</summary>
    public void Route(TopicFeed feed, Entry entry)
    {
        Match(entry);
        _routed++;
        bool isRetained = entry.IsRetained;
        foreach (Dictionary<DeliveryQueue, Filter> queues in _matched)
        {
            foreach ((DeliveryQueue queue, Filter filter) in queues)
            {
                if (isRetained)
                {
                    queue.OnRetained(filter, entry);
                }

                if (queue.LastRouted != _routed && queue.Takes(entry.Topic) && Choose(queue, entry, null) is { } outgoing)
                {
                    queue.Offer(feed, outgoing);
                }

                queue.LastRouted = _routed;
            }
        }
    }

    /// <summary>Returns what a queue gets of a message that is read again, if anything.</summary>
    public Outgoing? Select(DeliveryQueue queue, Entry entry, UnreadRange? range)
    {
        Match(entry);
        return Choose(queue, entry, range);
    }

    /// <summary>Returns the filters of a queue that match a message.</summary>
    public Filter[] Matching(DeliveryQueue queue, Entry entry)
    {
        Match(entry);
        return [.. _matched.Select(queues => queues.GetValueOrDefault(queue)).OfType<Filter>()];
    }

    private void Match(Entry entry)
    {
        _matched.Clear();

        // A message that has expired is matched too, so that the log can name who missed it. So is one that cannot be read.
        if ((entry.Error is null && !entry.IsPart ? entry.Name : names.NameOf(entry.Topic, entry.Message.Subject)) is { } name)
        {
            _filters.Match(name, _matched);
        }
    }

    /// <summary>Filters that overlap give one message, with the highest QoS and all identifiers.</summary>
    private Outgoing? Choose(DeliveryQueue queue, Entry entry, UnreadRange? range)
    {
        // Only users who may read all dead letters can join a shared group that gets any.
        if (!queue.IsShared && entry.IsWithheldFrom(queue.Read))
        {
            return null;
        }

        Outgoing? outgoing = null;
        foreach (Dictionary<DeliveryQueue, Filter> queues in _matched)
        {
            if (queues.TryGetValue(queue, out Filter? present) && (range is null ? present : range.FilterAt(present, entry)) is { } filter
                && !(filter.NoLocal && IsOwn(queue, entry)))
            {
                (outgoing ??= new Outgoing(queue, entry)).Apply(filter);
            }
        }

        if (entry.Name is not null)
        {
            return outgoing;
        }

        if (outgoing is not null && queue.IsSaved)
        {
            undelivered.Keep(queue.Key, entry, entry.Error ?? Entry.TooLarge);
        }

        return null;
    }

    private bool IsOwn(DeliveryQueue queue, Entry entry) =>
        entry.Header(MessageMap.OriginHeader).Span.SequenceEqual(queue.Origin) && client.IsOwn(entry.Publisher);
}
