using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Decides what one reader of a relay gets next.</summary>
/// <remarks>
/// The topic's newest batches go out as they come, if they are the reader's next. Each round of heads then shows whether
/// the reader lacks anything. The feed reads that from the witnesses, and sends the round as complete afterwards. A reader
/// holds a batch back until heads name it (H2), so a round follows soon after each new batch.
/// </remarks>
internal sealed class Feed(ProofRelay relay, RelayedTopic topic, FeedOutput output)
{
    private const int RoundMs = 2000;

    /// <summary>A witness's head is a moment ahead of the relay's own subscription.</summary>
    private const int SettleMs = 200;
    private const int UnknownStreamsMax = 1024;
    private const int TurnBytes = 2 * 1024 * 1024;
    private static readonly TimeSpan Turn = TimeSpan.FromSeconds(1);

    /// <summary>A silent witness may have to be replaced before a turn's first batch.</summary>
    private static readonly TimeSpan FirstBatchTimeout = TimeSpan.FromSeconds(12);

    private readonly Cursor _next = new(topic.Name);
    private readonly HashSet<StreamHeader> _unnamed = []; // whose last batch no round has named; bound: the topic's streams
    private HeadRound? _sent;
    private ulong _purgedUpTo;
    private long _recent;

    private TimeProvider Time => relay.Client.Time;

    private bool OwesRound => _unnamed.Count > 0;

    public async Task RunAsync(Cursor from, CancellationToken cancellationToken)
    {
        HeadRound round = await topic.GetRoundAsync(RoundMs).WaitAsync(cancellationToken).ConfigureAwait(false);
        Begin(from, round);
        await SendAsync(round).ConfigureAwait(false);
        while (true)
        {
            if (!HasReached(round))
            {
                bool hasRead = await CatchUpAsync(round, cancellationToken).ConfigureAwait(false);
                if (!HasReached(round))
                {
                    // Newer heads show what has been deleted since.
                    await Task.Delay(TimeSpan.FromMilliseconds(hasRead ? 0 : SettleMs), Time, cancellationToken).ConfigureAwait(false);
                    round = await topic.GetRoundAsync(hasRead ? RoundMs : SettleMs).WaitAsync(cancellationToken).ConfigureAwait(false);
                }
            }
            else
            {
                await FollowUntilAsync(Task.Delay(TimeSpan.FromMilliseconds(RoundMs), Time, cancellationToken), () => OwesRound).ConfigureAwait(false);
                await FollowUntilAsync(Task.Delay(TimeSpan.FromMilliseconds(OwesRound ? SettleMs : 0), Time, cancellationToken)).ConfigureAwait(false);
                Task<HeadRound> asking = topic.GetRoundAsync(OwesRound ? SettleMs : RoundMs / 2).WaitAsync(cancellationToken);
                await FollowUntilAsync(asking).ConfigureAwait(false);
                round = await asking.ConfigureAwait(false);
                await FollowUntilAsync(Task.Delay(TimeSpan.FromMilliseconds(HasReached(round) ? 0 : SettleMs), Time, cancellationToken)).ConfigureAwait(false);
            }

            await SendAsync(round).ConfigureAwait(false);
        }
    }

    /// <summary>A reader may be ahead of the heads, but cannot make the relay keep any number of invented streams.</summary>
    private void Begin(Cursor from, HeadRound round)
    {
        StreamId[] listed = [.. round.Streams.Select(stream => stream.Header.Id).Where(from.Positions.ContainsKey)];
        foreach (StreamId stream in listed.Concat(from.Positions.Keys.Except(listed).Take(UnknownStreamsMax)))
        {
            _next.Set(stream, new CursorPosition(from.PositionOf(stream).Next));
        }
    }

    private Sequence NextOf(StreamHeader stream) =>
        HeadRound.IsPurged(stream.Incarnation, _purgedUpTo) ? new Sequence(Sequence.MaxValue) : _next.PositionOf(stream.Id).Next;

    private SlotRange ReachedOf(StreamId stream) => new(Sequence.Zero, _next.PositionOf(stream).Next);

    private bool HasReached(HeadRound round) => round.Streams.All(stream => NextOf(stream.Header) >= stream.Due);

    /// <summary>Tells whether the reader has all that a round names, apart from what that round shows to be deleted.</summary>
    private bool IsReachedByItself(HeadRound round) => !RoundSummary.Of([round], []).MissingOf(round, ReachedOf).Any();

    private bool IsNext(BatchStatement batch) => batch.Sequence == NextOf(batch.Header)
        && (batch.Ancestor is not { Kind: AncestorKind.Link } link || IsLinkDelivered(batch.Header, link));

    /// <summary>B7: a closed stream waits only for as much of its link's target as the restored witnesses have.</summary>
    private bool IsLinkDelivered(StreamHeader stream, Ancestor link)
    {
        StreamHeader target = new(stream.Cluster, stream.Publisher, topic.Name, link.Incarnation);
        return NextOf(target) > link.Sequence || (_sent!.Committee.HasClosed(stream.Incarnation)
            && NextOf(target) >= _sent.Streams.FirstOrDefault(one => one.Header.Id == target.Id).End);
    }

    private Task SendAsync(HeadRound round)
    {
        HeadRound agreeing = RoundSummary.Of([round], []).WithoutDissenters(round, ReachedOf);
        if (IsReachedByItself(round) && IsReachedByItself(agreeing))
        {
            round = agreeing;
        }

        _sent = round;
        _purgedUpTo = Math.Max(_purgedUpTo, round.PurgedUpTo);
        foreach (CredibleStream stream in round.Streams.Where(stream => stream.Floor > NextOf(stream.Header)))
        {
            _next.Set(stream.Header.Id, new CursorPosition(stream.Floor));
        }

        foreach (CredibleStream stream in round.Streams.Where(stream => stream.End >= ReachedOf(stream.Header.Id).End))
        {
            _unnamed.Remove(stream.Header);
        }

        _unnamed.RemoveWhere(stream => HeadRound.IsPurged(stream.Incarnation, _purgedUpTo));
        return output.WriteAsync(round, HasReached(round));
    }

    private void Add(ReceivedBatch batch)
    {
        _next.Advance(batch.Batch.Reference);
        _unnamed.Add(batch.Batch.Statement.Statement.Header);
        output.Add(batch);
    }

    private async Task FollowUntilAsync(Task end, Func<bool>? endsEarly = null)
    {
        while (!end.IsCompleted)
        {
            if (endsEarly?.Invoke() == true)
            {
                return;
            }

            Task arrived = topic.NextBatch;
            if (topic.TryTake(ref _recent) is not { } batch)
            {
                await Task.WhenAny(arrived, end).ConfigureAwait(false);
            }
            else if (IsNext(batch.Batch.Statement.Statement))
            {
                await output.ReserveAsync(batch.Batch.Body.Length).ConfigureAwait(false);
                Add(batch);
                await output.FlushAsync().ConfigureAwait(false);
            }
        }

        await end.ConfigureAwait(false);
    }

    /// <summary>Takes one turn at the witnesses, and writes afterwards, so that a slow reader keeps nobody waiting.</summary>
    /// <returns>Whether the turn has brought a batch.</returns>
    private async Task<bool> CatchUpAsync(HeadRound round, CancellationToken cancellationToken)
    {
        await relay.Readings.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await ReadTurnAsync(round, cancellationToken).ConfigureAwait(false);
            await output.ReserveAsync(output.Length).ConfigureAwait(false);
        }
        finally
        {
            relay.Readings.Release();
        }

        bool hasRead = output.Length > 0;
        await output.FlushAsync().ConfigureAwait(false);

        // Recent batches that were not the next ones may be so now.
        _recent = 0;
        return hasRead;
    }

    private async Task ReadTurnAsync(HeadRound round, CancellationToken cancellationToken)
    {
        using CancellationTokenSource turn = Time.StartTimeout(FirstBatchTimeout, cancellationToken);
        try
        {
            await ReadAsync(round, turn).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The turn is over.
        }
    }

    private async Task ReadAsync(HeadRound round, CancellationTokenSource turn)
    {
        Dictionary<StreamId, CredibleStream> behind =
            round.Streams.Where(stream => NextOf(stream.Header) < stream.Due).ToDictionary(stream => stream.Header.Id);
        SubscriptionOptions options = new() { StartAt = _next.Copy(), HasForeignStart = true, QueueBytesMax = TurnBytes, IgnoreOrder = true };
        await foreach (DeliveredBatch batch in relay.Client.ReadAsync(topic.Name, options, turn.Token).Batches().ConfigureAwait(false))
        {
            if (batch.Sequence < NextOf(batch.Header))
            {
                continue;
            }

            if (!IsNext(batch.Statement))
            {
                // Something before it was deleted, and the reader believes that only from heads.
                return;
            }

            if (output.Length == 0)
            {
                turn.CancelAfter(Turn);
            }

            ReceivedBatch covered = batch.Covered;
            Add(covered);
            covered.Batch.BodyOwner?.Dispose();
            if (behind.TryGetValue(batch.Header.Id, out CredibleStream stream) && NextOf(batch.Header) >= stream.Due)
            {
                behind.Remove(batch.Header.Id);
            }

            if (behind.Count == 0 || output.Length >= TurnBytes)
            {
                return;
            }
        }
    }
}
