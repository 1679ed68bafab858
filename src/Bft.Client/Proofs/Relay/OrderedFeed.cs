using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>O14: decides what one reader of a relay gets next in an ordered topic.</summary>
/// <remarks>
/// The feed walks the order from the reader's position. It sends each cut, and each batch that the reader has not read without
/// the order before. A reader at the order's end gets the topic's newest batches, and one that is behind takes turns at the
/// witnesses. So a stalled order holds no turn. The order lags behind the heads, and in a busy topic never reaches the latest.
/// The feed therefore keeps one round as its goal, and sends it again as complete when the reader has all that it names.
/// </remarks>
internal sealed class OrderedFeed(ProofRelay relay, RelayedTopic topic, Digest order, FeedOutput output)
{
    /// <summary>After so many turns, a gap goes out although no heads explain it, so that the reader can report it.</summary>
    private const int GapTurnsMax = 10;

    private readonly ReaderProgress _reader = new(topic.Name, output);
    private HeadRound _goal = null!;
    private long _position; // the next one to look at
    private long _passed; // the reader knows what became of all positions below this one
    private long _end;
    private long _recent;
    private int _gapTurns;

    private TimeProvider Time => relay.Client.Time;

    public async Task RunAsync(Cursor from, CancellationToken cancellationToken)
    {
        _position = (long)Math.Min(from.PositionOf(new StreamId(order)).Next.Value, OrderPosition.BatchMax);
        _passed = _position;
        _goal = await topic.GetRoundAsync(Feed.RoundMs).WaitAsync(cancellationToken).ConfigureAwait(false);
        _reader.Begin(from, _goal);
        await _reader.SendAsync(_goal).ConfigureAwait(false);
        for (bool isIdle = true; relay.Client.Cluster.OrderOf(topic.Name) == order;)
        {
            if (isIdle && _position >= _end && !_reader.HasReached(_reader.LastRound))
            {
                _end = await topic.GetOrderEndAsync(Feed.RoundMs / 2).WaitAsync(cancellationToken).ConfigureAwait(false);
            }

            long before = _position;
            await (_position < _end ? CatchUpAsync(cancellationToken) : FollowAsync(cancellationToken)).ConfigureAwait(false);
            isIdle = _position == before;
            int ageMaxMs = _reader.OwesRound || _gapTurns > 0 ? Feed.SettleMs : Feed.RoundMs / 2;
            await SendAsync(await topic.GetRoundAsync(ageMaxMs).WaitAsync(cancellationToken).ConfigureAwait(false)).ConfigureAwait(false);
        }

        throw new OrderException(topic.Name, "its owner has ended this order, or has begun another one.");
    }

    private async Task SendAsync(HeadRound round)
    {
        // The newer round comes first, because it releases the batches by which the goal was reached.
        await _reader.SendAsync(round).ConfigureAwait(false);
        if (_reader.HasReached(round))
        {
            _goal = round;
        }
        else if (_reader.HasReached(_goal))
        {
            await _reader.SendAsync(_goal).ConfigureAwait(false);
            _goal = round;
        }
    }

    /// <summary>Sends the newest batches until the next round is due, or until they leave out a position.</summary>
    private async Task FollowAsync(CancellationToken cancellationToken)
    {
        bool owesRound = _reader.OwesRound;
        int waitMs = _reader.HasReached(_reader.LastRound) ? Feed.RoundMs : Feed.RoundMs / 2;
        Task due = DelayAsync(owesRound ? Feed.SettleMs : waitMs, cancellationToken);
        while (!due.IsCompleted)
        {
            Task arrived = topic.NextBatch;
            if (topic.TryTake(ref _recent) is not (var batch, { } placement))
            {
                await Task.WhenAny(arrived, due).ConfigureAwait(false);
                continue;
            }

            _end = Math.Max(_end, placement.Position + 1);
            if (placement.Position > _position)
            {
                return;
            }

            await output.ReserveAsync(batch.Batch.Body.Length).ConfigureAwait(false);
            bool isTaken = TryTake(batch, placement);
            await output.FlushAsync().ConfigureAwait(false);
            if (!isTaken)
            {
                return;
            }

            if (!owesRound && _reader.OwesRound)
            {
                owesRound = true;
                due = DelayAsync(Feed.SettleMs, cancellationToken);
            }
        }

        await due.ConfigureAwait(false);
    }

    private async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        long before = _position;
        await relay.TakeTurnAsync(output, ReadAsync, cancellationToken).ConfigureAwait(false);
        if (_position == before)
        {
            await DelayAsync(Feed.SettleMs, cancellationToken).ConfigureAwait(false);
        }

        // Recent batches that were not the next ones may be so now.
        _recent = 0;
    }

    private async Task ReadAsync(FeedTurn turn)
    {
        SubscriptionOptions options = new()
        {
            Ordered = true,
            StartAtPosition = new OrderPosition(_position),
            QueueBytesMax = FeedTurn.BytesMax,
        };
        await foreach (TopicEvent next in relay.Client.ReadAsync(topic.Name, options, turn.Token).ConfigureAwait(false))
        {
            foreach (SlotsSkipped gap in next.Gaps.Where(gap => gap.IsOfOrder))
            {
                _position = Math.Max(_position, (long)gap.Floor.Value);
            }

            if (next.Batch is { } batch)
            {
                turn.OnBatch();
                ReceivedBatch covered = batch.Covered;
                using IDisposable? pooled = covered.Batch.BodyOwner;
                if (batch.Placement is not { } placement || placement.Chain.Genesis.Id != order || !TryTake(covered, placement))
                {
                    return;
                }
            }

            if (_position >= _end || output.Length >= FeedTurn.BytesMax)
            {
                return;
            }
        }
    }

    /// <summary>Returns false if the reader needs newer heads before it will believe what lies between it and this batch.</summary>
    private bool TryTake(ReceivedBatch batch, Placement placement)
    {
        if (placement.Position < _position)
        {
            return true;
        }

        _position = placement.Position;
        if (!placement.HasProof)
        {
            // O7: the orderers' signatures are lost, so the reader can only meet this position as a gap.
            _position++;
            return true;
        }

        BatchStatement statement = batch.Batch.Statement.Statement;
        bool isUnread = statement.Sequence >= _reader.NextOf(statement.Header);
        bool isExplained = (_position == _passed || IsSkipExplained(placement)) && (!isUnread || _reader.IsNext(statement));
        if (!isExplained && _gapTurns++ < GapTurnsMax)
        {
            return false;
        }

        _gapTurns = 0;
        output.Add(placement);
        if (isUnread)
        {
            _reader.Add(batch);
        }

        _position = isUnread ? _position + 1 : FirstUnreadIn(placement.Cut.Cut);
        _passed = _position;
        return true;
    }

    /// <summary>A cut can have a million slots that the reader has read, and their bodies need not be fetched.</summary>
    private long FirstUnreadIn(Cut cut)
    {
        foreach ((SlotRun run, long position) in cut.PlacedRuns())
        {
            ulong read = Math.Clamp(_reader.NextOf(run.Stream).Value, run.First.Value, run.End.Value) - run.First.Value;
            long unread = Math.Max(position + (long)read, _position + 1);
            if (unread < position + run.Count)
            {
                return unread;
            }
        }

        return cut.End;
    }

    /// <summary>The reader's own rule: no more slots are ordered before a position than it has read or knows to be deleted.</summary>
    private bool IsSkipExplained(Placement placement)
    {
        Cut cut = placement.Cut.Cut;
        Committee committee = _reader.LastRound.Committee;
        long ordered = cut.Frontier.SlotsIn(isClosed: false, committee.EraStart) - cut.PlacedRuns()
            .Where(placed => !committee.HasClosed(placed.Run.Stream.Incarnation))
            .Sum(placed => Math.Clamp(placed.Position + placed.Run.Count - placement.Position, 0, placed.Run.Count));
        long passed = _reader.LastRound.Streams
            .Where(stream => !committee.HasClosed(stream.Header.Incarnation) && !SlotRun.IsPurged(stream.Header, cut.PurgedUpTo))
            .Sum(stream => (long)Math.Min(_reader.NextOf(stream.Header).Value, stream.End.Value));
        return cut.PurgedUpTo < _reader.PurgedUpTo || ordered <= passed;
    }

    private Task DelayAsync(int ms, CancellationToken cancellationToken) => Task.Delay(TimeSpan.FromMilliseconds(ms), Time, cancellationToken);
}
