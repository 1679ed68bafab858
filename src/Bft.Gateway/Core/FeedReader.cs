using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>One reader's way through a topic: from the feed while it keeps up, and from the witnesses otherwise.</summary>
/// <remarks>It holds no message while it is stopped, because the witnesses are the queue.</remarks>
/// <param name="feed">The topic.</param>
/// <param name="start">Where it begins. The reader moves this cursor as messages are acknowledged.</param>
/// <param name="wake">Is called on any thread when there may be more to read. It must only signal.</param>
/// <param name="onGap">Is called by <see cref="TryRead"/> when retention has deleted messages that were not read.</param>
internal sealed class FeedReader(TopicFeed feed, Cursor start, Action wake, Action<SlotsSkipped> onGap) : IDisposable
{
    private readonly LinkedList<Claim> _claims = []; // bound: twice Limits.InFlight, checked by TryRead
    private Cursor _position = start.Copy();
    private Cursor? _readBefore;
    private CatchUp? _catchUp;
    private long _index = -1; // among the feed's recent messages

    public Topic Topic => feed.Topic;

    /// <summary>Everything before it is acknowledged.</summary>
    public Cursor Done => start;

    /// <summary>Messages before it were acknowledged to their publishers before the reader began.</summary>
    public Cursor? LiveFrom { get; init; }

    /// <summary>A retained message counts even before <see cref="LiveFrom"/>, because the feed had not kept it yet.</summary>
    public bool IsNews(Entry entry) => entry.IsRetained || LiveFrom?.Covers(entry.Position.Stream, entry.After) != true;

    public void Start() => feed.Watch(this, wake);

    /// <summary>What is not acknowledged will be read again.</summary>
    public void Stop()
    {
        feed.Unwatch(this);
        _catchUp?.End();
        _readBefore = _claims.Count == 0 ? _readBefore : _position.Raise(_readBefore ?? start);
        _claims.Clear();
        (_catchUp, _index, _position) = (null, -1, start.Copy());
    }

    void IDisposable.Dispose() => Stop();

    public bool WasReadBefore(Entry entry) => _readBefore?.Covers(entry.Position.Stream, entry.After) == true;

    /// <summary>Returns the next message, or null for now. The caller must then call <see cref="Hold"/> or <see cref="Pass(Entry)"/>.</summary>
    public Entry? TryRead()
    {
        while (feed.Ready.IsCompleted && _claims.Count < 2 * Limits.InFlight && Next() is { } entry)
        {
            if (!_position.Covers(entry.Position.Stream, entry.After))
            {
                NoteGap(entry.Position.Stream, entry.Position.Sequence);
                _position.Set(entry.Position.Stream, entry.After);
                return entry;
            }
        }

        return null;
    }

    /// <summary>Keeps <see cref="Done"/> before a message until the claim is released.</summary>
    public Claim Hold(Entry entry) => _claims.AddLast(new Claim(this, entry.Position.Stream, entry.After)).Value;

    public void Pass(Entry entry) => Pass(entry.Position.Stream, entry.After);

    private void Pass(StreamId stream, CursorPosition after)
    {
        if (_claims.Last?.Value is not { } last)
        {
            start.Set(stream, after);
        }
        else if (last.IsReleased && last.Stream == stream)
        {
            last.After = after;
        }
        else
        {
            _claims.AddLast(new Claim(this, stream, after) { IsReleased = true });
        }
    }

    private Entry? Next()
    {
        if (_catchUp is not null)
        {
            if (_catchUp.TryRead() is { } missed)
            {
                return missed;
            }

            if (!_catchUp.IsOver)
            {
                return null;
            }

            foreach ((StreamId stream, CursorPosition end) in _catchUp.Until.Positions.Where(_ => _catchUp.IsComplete))
            {
                if (NoteGap(stream, end.Next))
                {
                    _position.Set(stream, end);
                    Pass(stream, end);
                }
            }

            _catchUp.End();
        }

        return feed.TryRead(ref _index, _position, wake, out _catchUp);
    }

    private bool NoteGap(StreamId stream, Sequence next)
    {
        Sequence expected = _position.PositionOf(stream).Next;
        if (expected < next)
        {
            onGap(new SlotsSkipped(stream, expected, next));
        }

        return expected < next;
    }

    /// <summary>A message that was read and is not acknowledged yet.</summary>
    internal sealed class Claim(FeedReader reader, StreamId stream, CursorPosition after)
    {
        public StreamId Stream => stream;

        public CursorPosition After { get; set; } = after;

        public bool IsReleased { get; set; }

        public void Release()
        {
            IsReleased = true;
            for (; reader._claims.First?.Value is { IsReleased: true } first; reader._claims.RemoveFirst())
            {
                reader.Done.Set(first.Stream, first.After);
            }
        }
    }
}
