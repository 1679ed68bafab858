using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>One reader's way through a topic: from the recent messages while it keeps up, and from the witnesses otherwise.</summary>
/// <remarks>It holds no message while it is stopped, because the witnesses are the queue. Callers must hold the state's lock.</remarks>
/// <param name="feed">The topic.</param>
/// <param name="position">Where it begins. The reader moves this cursor.</param>
/// <param name="wake">Is called under the lock when there may be more to read. It must only signal.</param>
/// <param name="onGap">Is called by <see cref="TryRead"/> when retention has deleted messages that were not read.</param>
internal sealed class FeedReader(TopicFeed feed, Cursor position, Action wake, Action<SlotsSkipped> onGap)
{
    private CatchUp? _catchUp;
    private RecentMessages.Node? _last;

    public Cursor Position => position;

    /// <summary>Whether the next message that the feed gets is this reader's next one too.</summary>
    public bool IsAtHead => _catchUp is null && _last is { IsEvicted: false, Next: null } && feed.Head.Covers(position);

    public void Stop()
    {
        feed.Unwatch(this);
        _catchUp?.End();
        (_catchUp, _last) = (null, null);
    }

    /// <summary>Frees the messages that it has read, unless other readers may come for them.</summary>
    /// <remarks>The garbage collector would move each message that is kept, which slows a busy gateway.</remarks>
    public void FreeRead()
    {
        if (_last is { IsEvicted: false } && !feed.HasHadSeveralReaders)
        {
            feed.Recent.EvictUpTo(_last);
        }
    }

    /// <summary>Forgets the purged streams, and what was fetched of them. That is no gap.</summary>
    public void OnPurged(Cursor kept)
    {
        position.KeepOnly(kept);
        _catchUp?.End();
        (_catchUp, _last) = (null, null);
        wake();
    }

    /// <summary>Returns the next message. If there is none for now, the reader is woken later, until it is stopped.</summary>
    public Entry? TryRead()
    {
        while (Next() is { } entry)
        {
            if (!position.Covers(entry.Position.Stream, entry.After))
            {
                NoteGap(entry.Position.Stream, entry.Position.Sequence);
                position.Set(entry.Position.Stream, entry.After);
                position.Mark = entry.Place?.Mark ?? position.Mark;
                return entry;
            }
        }

        return null;
    }

    private Entry? Next()
    {
        if (_catchUp is not null)
        {
            if (!_catchUp.IsOver)
            {
                return _catchUp.TryRead();
            }

            foreach ((StreamId stream, CursorPosition end) in _catchUp.Until.Positions.Where(_ => _catchUp.IsComplete))
            {
                // The witnesses give only whole batches, so the one that the feed was in is still to be read.
                if (NoteGap(stream, end.Next))
                {
                    position.Set(stream, end with { MessagesTaken = 0 });
                }
            }

            Stop();
        }

        if (_last is not { IsEvicted: false })
        {
            feed.Watch(this, wake);
            _last = feed.HasPosition ? feed.Recent.Before(position, feed.Head) : null;
            _catchUp = _last is null && feed is { HasPosition: true, IsBarred: false } ? feed.CatchUp(position, wake) : null;
        }

        return _last?.Next is { } next ? (_last = next).Entry : null;
    }

    private bool NoteGap(StreamId stream, Sequence next)
    {
        Sequence expected = position.PositionOf(stream).Next;
        if (expected < next)
        {
            onGap(new SlotsSkipped(stream, expected, next));
        }

        return expected < next;
    }
}
