using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Shows how far a consumer group is, and moves or deletes the cursors of a bus.</summary>
public static class ProgressExtensions
{
    /// <summary>Returns each stream of a topic with the jobs that a group has not finished.</summary>
    /// <returns>Null if the group has never worked on the topic.</returns>
    /// <exception cref="PolicyException">This client may not read the group's topic.</exception>
    /// <exception cref="TooFewAnswersException">Fewer than n − f witnesses answered.</exception>
    public static async Task<IReadOnlyList<StreamInfo>?> GetGroupLagAsync(
        this MessageBus bus, string topic, string group, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        Topic jobs = new(topic);
        GroupTopic progress = new(bus.Client, jobs, group, isMember: false);
        await using (progress.ConfigureAwait(false))
        {
            return await progress.ReadDoneAsync(cancellationToken).ConfigureAwait(false) is { } done
                ? await LagAsync(bus.Client, jobs, done, cancellationToken).ConfigureAwait(false)
                : null;
        }
    }

    /// <summary>Resets a cursor, and forgets the ids and the parts of large messages that were kept beside it.</summary>
    /// <inheritdoc cref="SavedCursors.ResetAsync"/>
    public static async Task ResetCursorAsync(this MessageBus bus, Topic topic, SubscriptionOptions to, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        await bus.Client.Cursors.ResetAsync(topic, to, cancellationToken).ConfigureAwait(false);
        ReaderState.Delete(bus, topic, to.CursorName!, to.Subjects);
    }

    /// <summary>Deletes a cursor with all that was kept beside it. Returns false if there is no such cursor.</summary>
    /// <inheritdoc cref="SavedCursors.Delete"/>
    public static bool DeleteCursor(this MessageBus bus, Topic topic, string name, IReadOnlyList<string>? subjects = null)
    {
        ArgumentNullException.ThrowIfNull(bus);
        bool existed = bus.Client.Cursors.Delete(topic, name, subjects);
        ReaderState.Delete(bus, topic, name, subjects);
        return existed;
    }

    /// <summary>The partitions of a stream are at different offsets. The jobs between the slowest and the fastest are read.</summary>
    private static async Task<IReadOnlyList<StreamInfo>> LagAsync(BftClient client, Topic jobs, OffsetTable done, CancellationToken cancellationToken)
    {
        Cursor slowest = new(jobs), fastest = new(jobs);
        foreach (StreamInfo stream in await client.GetStreamsAsync(jobs, null, cancellationToken).ConfigureAwait(false))
        {
            Offset[] offsets = [.. Partitions.In(Partitions.All).Select(partition => done[stream.Stream, partition]).OrderBy(at => (at.Sequence, at.Index))];
            ulong above = offsets[0] == offsets[^1] ? 0 : offsets[^1].Sequence + (offsets[^1].Index > 0 ? 1UL : 0);
            slowest.Set(stream.Stream, new CursorPosition(new Sequence(offsets[0].Sequence), MessagesTaken: offsets[0].Index));
            fastest.Set(stream.Stream, new CursorPosition(new Sequence(Math.Min(above, stream.End.Value))));
        }

        Dictionary<StreamId, long> finished = [];
        Subscription between = await client.SubscribeAsync(jobs, new() { StartAt = slowest, Until = fastest }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)between).ConfigureAwait(false))
        {
            await foreach (Delivery job in between.WithCancellation(cancellationToken).ConfigureAwait(false))
            {
                bool isDone = done.Covers(job.MessagePosition, JobReader.PartitionOf(job));
                finished[job.Stream] = finished.GetValueOrDefault(job.Stream) + (isDone ? 1 : 0);
            }
        }

        return
        [
            .. (await client.GetStreamsAsync(jobs, slowest, cancellationToken).ConfigureAwait(false)).Select(stream =>
                stream.Messages - finished.GetValueOrDefault(stream.Stream) is > 0 and long left
                    ? stream with { Messages = left }
                    : stream with { Messages = 0, Oldest = null }),
        ];
    }
}
