using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Lets a client that a topic names under <c>--until-done</c> say what it still needs. Groups do that by themselves.</summary>
/// <remarks>
/// A few old messages would keep all later ones, so the hold copies them to a topic of the client. Read needed messages
/// again with <see cref="FetchAsync"/>, which also finds those copies.
/// </remarks>
public sealed class TopicHold : IAsyncDisposable
{
    private const int ParkingEveryMs = 2000;

    private readonly TopicStreams _streams;
    private readonly string _consumer;
    private readonly DoneReports _reports;
#pragma warning disable CA2213 // It has no timer, and a hold may be disposed twice.
    private readonly CancellationTokenSource _ending = new();
#pragma warning restore CA2213
    private ParkedMessages? _parked;
    private (Parking Parking, DoneReports Reports)? _copies;
    private Task _round = Task.CompletedTask;
    private ulong? _generation;
    private long _parkAt;

    /// <summary>Creates the hold of a client that knows its own name, from cluster.yaml or the directory.</summary>
    public TopicHold(BftClient client, Topic topic)
        : this(new TopicStreams(client, topic), client.Cluster.NameOf(client.Identity) ?? client.Identity.ToString())
    {
    }

    internal TopicHold(TopicStreams streams, string consumer)
    {
        _streams = streams;
        _consumer = consumer;
        _reports = new DoneReports(streams.Client, streams.Topic, consumer);
    }

    /// <summary>Whether the topic keeps messages for this client at present.</summary>
    public bool IsNamed => _reports.IsNamed;

    /// <summary>Whether the topic has ever named a consumer. A message that it has deleted may then still have a copy.</summary>
    public bool MayHaveCopies => Parked is not null;

    internal ParkedMessages? Parked
    {
        get
        {
            if (_parked is null)
            {
                Interlocked.CompareExchange(ref _parked, ParkedMessages.Of(_streams.Client, _streams.Topic, _consumer), null);
            }

            return _parked;
        }
    }

    /// <summary>Tells the witnesses what they may delete. Call it about once a second, also when idle, and from one task.</summary>
    /// <param name="read">The client is done with all before this position, and so is every later run of it.</param>
    /// <param name="needed">The messages before that position which it still needs.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="BftException">The witnesses keep more for now. The next call tries again.</exception>
    public Task ReleaseAsync(Cursor read, IEnumerable<MessagePosition> needed, CancellationToken cancellationToken = default)
    {
        Learn(read);
        TopicProgress done = new();
        ILookup<StreamId, Offset> open = needed.OrderBy(JobId.Of, JobId.Order).ToLookup(message => message.Stream, Offset.Before);
        foreach ((StreamId stream, CursorPosition position) in read.Positions)
        {
            Offset from = default, end = new(position.Next.Value, 0);
            foreach (Offset next in open[stream].Where(message => message < end).Append(end))
            {
                if (from < next)
                {
                    done.Finish(new JobRange(StreamKey.Of(stream), from, next));
                }

                from = next with { Index = next.Index + 1 };
            }
        }

        return ReleaseAsync(done, generation: 0, cancellationToken);
    }

    /// <summary>Passes on the verified messages at some positions, from the topic or from their copies.</summary>
    /// <param name="read">How far the application has read the topic. The positions must lie before that.</param>
    /// <param name="positions">The messages to read.</param>
    /// <param name="onFound">Gets each message once.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The positions that are deleted and have no copy.</returns>
    public Task<IReadOnlyList<MessagePosition>> FetchAsync(
        Cursor read, IEnumerable<MessagePosition> positions, Action<Delivery> onFound, CancellationToken cancellationToken = default) =>
        FetchWithAsync(rest => _streams.Client.FetchAsync(read, rest, onFound, cancellationToken), positions, onFound, cancellationToken);

    /// <summary>Ends the copying. The witnesses keep all that was not released.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _round.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await (_parked?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
    }

    /// <param name="done">What every later run will find finished. Nobody may change it afterwards.</param>
    /// <param name="generation">Rises with each reset of the consumer.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    internal async Task ReleaseAsync(TopicProgress done, ulong generation, CancellationToken cancellationToken)
    {
        if (Parked is { } parked)
        {
            _copies ??= (new Parking(_streams, _consumer, parked), new DoneReports(_streams.Client, parked.Topic, _consumer));
            if (_generation != generation)
            {
                await parked.RefreshAsync(cancellationToken, fromStart: _generation is not null).ConfigureAwait(false);
                _generation = generation;
            }

            Slot[] copies = parked.Release(done, _streams.Client.Time.WallMs);
            await _copies.Value.Reports.SendAsync(generation, copies, cancellationToken).ConfigureAwait(false);
        }

        Parking? parking = _copies?.Parking;
        IEnumerable<Slot> ends = _streams.Ends().Positions.Keys.Select(stream => new Slot(
            stream, new Sequence(parking?.FirstNeeded(done, stream) ?? done.SkipFinished(new(StreamKey.Of(stream), default)).Sequence)));
        await _reports.SendAsync(generation, ends, cancellationToken).ConfigureAwait(false);
        if (parking is not null && IsNamed && _round.IsCompleted && _streams.Client.Time.MonotonicMs >= _parkAt)
        {
            // Copies may have to wait for room, which only further reports can make. So this awaits only the last round.
            Task last = _round;
            _parkAt = _streams.Client.Time.MonotonicMs + ParkingEveryMs;
            _round = Task.Run(() => parking.RunRoundAsync(done, _ending.Token), CancellationToken.None);
            await last.ConfigureAwait(false);
        }
    }

    /// <summary>Returns the copies with all that were made until now, or null if there can be none.</summary>
    internal async Task<ParkedMessages?> FindCopiesAsync(CancellationToken cancellationToken)
    {
        await _streams.Client.LearnUnlessAsync(_ => MayHaveCopies, cancellationToken).ConfigureAwait(false);
        ParkedMessages? parked = Parked;
        await (parked?.RefreshAsync(cancellationToken) ?? Task.CompletedTask).ConfigureAwait(false);
        return parked;
    }

    /// <summary>Takes the known copies first, because they are the oldest, and because a deletion is slow to prove.</summary>
    internal async Task<IReadOnlyList<MessagePosition>> FetchWithAsync(
        Func<IEnumerable<MessagePosition>, Task<IReadOnlyList<MessagePosition>>> fetchOriginals, IEnumerable<MessagePosition> positions,
        Action<Delivery> onFound, CancellationToken cancellationToken)
    {
        HashSet<MessagePosition> left = [.. positions];
        await TakeAsync(Parked).ConfigureAwait(false);
        left = [.. await fetchOriginals(left).ConfigureAwait(false)];
        await TakeAsync(left.Count == 0 ? null : await FindCopiesAsync(cancellationToken).ConfigureAwait(false)).ConfigureAwait(false);
        return [.. left];

        async Task TakeAsync(ParkedMessages? parked)
        {
            if (parked is null)
            {
                return;
            }

            await foreach (Delivery copy in parked.ReadAsync(left.Select(JobId.Of).Order(JobId.Order), cancellationToken).ConfigureAwait(false))
            {
                if (!(copy.Incarnation.Counter <= _streams.Client.LastPurgeOf(copy.Topic)?.Counter) && left.Remove(copy.MessagePosition))
                {
                    _streams.Admit(copy.Batch.Header);
                    onFound(copy);
                }
            }
        }
    }

    private void Learn(Cursor read)
    {
        ArgumentNullException.ThrowIfNull(read);
        if (read.Topic != _streams.Topic)
        {
            throw new ArgumentException("The position belongs to another topic.", nameof(read));
        }

        foreach ((StreamId stream, CursorPosition position) in read.Positions)
        {
            _streams.Note(stream, position.Next);
        }
    }
}
