using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>The readers of a session or shared group, one for each topic.</summary>
/// <param name="hub">The gateway.</param>
/// <param name="wake">Is called on any thread when there may be more to read.</param>
internal sealed class ReaderSet(Hub hub, Action wake)
{
    private readonly List<FeedReader> _readers = []; // bound: Limits.Topics
    private int _turn;

    /// <summary>Whether retention has deleted messages that a reader had not read.</summary>
    public bool HasGap { get; private set; }

    public byte[][] Snapshot() => [.. _readers.Select(reader => reader.Done.Encode())];

    public void Restore(IEnumerable<byte[]> saved)
    {
        foreach (Cursor cursor in saved.Select(Cursors.Parse))
        {
            if (hub.FeedOf(cursor.Topic) is { } feed)
            {
                Add(feed, cursor);
            }
        }
    }

    /// <summary>Reads exactly these topics. A new one is read from now on, and its retained messages from <paramref name="starts"/>.</summary>
    /// <remarks>A new reader is not woken before <see cref="Start"/>.</remarks>
    public void Follow(IEnumerable<string> topics, params Cursor[] starts)
    {
        HashSet<Topic> wanted = [.. topics.Select(name => new Topic(name))];
        foreach (FeedReader unwanted in _readers.FindAll(reader => !wanted.Remove(reader.Topic)))
        {
            unwanted.Stop();
            _readers.Remove(unwanted);
        }

        foreach (TopicFeed feed in wanted.Select(hub.FeedOf).OfType<TopicFeed>().Where(feed => feed.Ready.IsCompleted))
        {
            Add(feed, Array.Find(starts, start => start.Topic == feed.Topic) ?? feed.Now(), liveFrom: feed.Now());
        }
    }

    public void Start() => _readers.ForEach(reader => reader.Start());

    public void Stop() => _readers.ForEach(reader => reader.Stop());

    /// <summary>Returns the next wanted message, taking the topics in turn, and passes over the others.</summary>
    public (Entry Entry, FeedReader Reader)? TryRead(Predicate<Entry> isWanted)
    {
        for (int i = 0; i < _readers.Count; i++)
        {
            FeedReader reader = _readers[_turn = (_turn + 1) % _readers.Count];
            while (!HasGap && reader.TryRead() is { } entry && !HasGap)
            {
                if (reader.IsNews(entry) && isWanted(entry))
                {
                    return (entry, reader);
                }

                reader.Pass(entry);
            }
        }

        return null;
    }

    private void Add(TopicFeed feed, Cursor start, Cursor? liveFrom = null) =>
        _readers.Add(new FeedReader(feed, start, wake, _ => HasGap = true) { LiveFrom = liveFrom });
}
