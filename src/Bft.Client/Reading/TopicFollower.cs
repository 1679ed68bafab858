using System.Runtime.CompilerServices;
using Bft.Protocol.Model;
using Cursor = Bft.Protocol.Receiving.Cursor;

namespace Bft.Client;

/// <summary>One step of <see cref="TopicFollower.FollowAsync"/>. Exactly one of its properties says something.</summary>
public sealed class TopicEvent
{
    internal TopicEvent()
    {
    }

    /// <summary>The next batch.</summary>
    public DeliveredBatch? Batch { get; internal init; }

    /// <summary>Batches that are deleted or lost. All before them in their streams have come, and none after them.</summary>
    public IReadOnlyList<SlotsSkipped> Gaps { get; internal init; } = [];

    /// <summary>A purge. It comes at the start in a topic that was ever purged, and may come several times.</summary>
    public TopicPurged? Purge { get; internal init; }

    /// <summary>Is true once, when all before <see cref="SubscriptionOptions.KnownEnd"/> has come or is gone.</summary>
    public bool IsKnownEndReached { get; internal init; }
}

/// <summary>Reads a topic for an application that keeps positions or values of its own.</summary>
public static class TopicFollower
{
    /// <summary>Yields a topic's batches, gaps and purges in one order, so that the reader needs no callback and no lock.</summary>
    /// <remarks>The loop ends at the end that the options name. Without one, only an exception ends it.</remarks>
    /// <exception cref="SubscriptionException">The topic cannot be read any further.</exception>
    /// <exception cref="ObjectDisposedException">The client was disposed.</exception>
    public static async IAsyncEnumerable<TopicEvent> FollowAsync(
        this BftClient client, Topic topic, SubscriptionOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentNullException.ThrowIfNull(options);
        Subscription subscription =
            await client.SubscribeAsync(topic, options with { IsFollowed = true }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)subscription).ConfigureAwait(false))
        {
            Backlog? backlog = options.KnownEnd is { } end ? new Backlog(subscription.Start, end) : null;
            if (backlog?.TryFinish() == true)
            {
                yield return new TopicEvent { IsKnownEndReached = true };
            }

            await foreach (TopicEvent next in subscription.ReadEventsAsync(cancellationToken).ConfigureAwait(false))
            {
                backlog?.Add(next);
                yield return next;
                if (backlog?.TryFinish() == true)
                {
                    yield return new TopicEvent { IsKnownEndReached = true };
                }
            }

            // A reader must not take the end of its client for the end of the topic.
            ObjectDisposedException.ThrowIf(subscription.IsCutShort, client);
        }
    }

    /// <summary>Reads from a position to the topic's end. That finds the gaps which no listing shows: lost and withheld batches.</summary>
    internal static async Task<List<SlotsSkipped>> FindGapsAsync(this BftClient client, Cursor from, CancellationToken cancellationToken)
    {
        List<SlotsSkipped> gaps = [];
        SubscriptionOptions options = new() { StartAt = from, UntilEnd = true, ExpectsGaps = true };
        await foreach (TopicEvent next in client.FollowAsync(from.Topic, options, cancellationToken).ConfigureAwait(false))
        {
            gaps.AddRange(next.Gaps);
        }

        return gaps;
    }

    /// <summary>The streams in which the reader has not reached an end.</summary>
    private sealed class Backlog(Cursor start, Cursor end)
    {
        private readonly Dictionary<StreamId, Sequence> _ends = end.Positions // bound: the end's streams
            .Where(stream => start.PositionOf(stream.Key).Next < stream.Value.Next)
            .ToDictionary(stream => stream.Key, stream => stream.Value.Next);

        private bool _isFinished;

        public void Add(TopicEvent next)
        {
            if (next.Batch is { } batch)
            {
                OnPassed(batch.Header.Id, batch.Sequence.Following);
            }

            foreach (SlotsSkipped gap in next.Gaps)
            {
                OnPassed(gap.Stream, gap.Floor);
            }

            foreach (StreamId stream in next.Purge?.Streams ?? [])
            {
                _ends.Remove(stream);
            }
        }

        /// <summary>Returns true the first time that no stream is left.</summary>
        public bool TryFinish()
        {
            bool isNews = !_isFinished && _ends.Count == 0;
            _isFinished |= isNews;
            return isNews;
        }

        private void OnPassed(StreamId stream, Sequence next)
        {
            if (_ends.TryGetValue(stream, out Sequence last) && next >= last)
            {
                _ends.Remove(stream);
            }
        }
    }
}
