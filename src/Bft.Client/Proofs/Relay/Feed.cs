using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Client;

/// <summary>Decides what one reader of a relay gets next, if the topic has no order or the reader ignores that.</summary>
/// <remarks>
/// The topic's newest batches go out as they come, if they are the reader's next. Each round of heads then shows whether
/// the reader lacks anything. The feed reads that from the witnesses, and sends the round as complete afterwards. A reader
/// holds a batch back until heads name it (H2), so a round follows soon after each new batch.
/// </remarks>
internal sealed class Feed(ProofRelay relay, RelayedTopic topic, FeedOutput output, bool ignoresOrder)
{
    public const int RoundMs = 2000;

    /// <summary>A witness's head is a moment ahead of the relay's own subscription.</summary>
    public const int SettleMs = 200;

    private readonly ReaderProgress _reader = new(topic.Name, output);
    private long _recent;
    private bool _hasMetOrder;

    private TimeProvider Time => relay.Client.Time;

    private bool OwesRound => _reader.OwesRound;

    public async Task RunAsync(Cursor from, CancellationToken cancellationToken)
    {
        HeadRound round = await topic.GetRoundAsync(RoundMs).WaitAsync(cancellationToken).ConfigureAwait(false);
        _reader.Begin(from, round);
        await SendAsync(round, cancellationToken).ConfigureAwait(false);
        while (true)
        {
            if (!_reader.HasReached(round))
            {
                bool hasRead = await CatchUpAsync(round, cancellationToken).ConfigureAwait(false);
                if (!_reader.HasReached(round))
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
                TimeSpan settling = TimeSpan.FromMilliseconds(_reader.HasReached(round) ? 0 : SettleMs);
                await FollowUntilAsync(Task.Delay(settling, Time, cancellationToken)).ConfigureAwait(false);
            }

            await SendAsync(round, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task SendAsync(HeadRound round, CancellationToken cancellationToken)
    {
        await _reader.SendAsync(round).ConfigureAwait(false);
        if (ignoresOrder || !round.StatesAnOrder)
        {
            return;
        }

        // Heads still state an order that has ended, so the directory is read only once.
        if (!_hasMetOrder && relay.Client.HasDirectory())
        {
            await topic.RefreshDirectoryAsync(RoundMs).WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        _hasMetOrder = true;
        if (relay.Client.Cluster.OrderOf(topic.Name) is not null)
        {
            // Only the reader knows which of the batches so far it has delivered.
            throw new OrderException(topic.Name, "it has got an order, so the reader must connect again with its cursor.");
        }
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
            if (topic.TryTake(ref _recent) is not (var batch, _))
            {
                await Task.WhenAny(arrived, end).ConfigureAwait(false);
            }
            else if (_reader.IsNext(batch.Batch.Statement.Statement))
            {
                await output.ReserveAsync(batch.Batch.Body.Length).ConfigureAwait(false);
                _reader.Add(batch);
                await output.FlushAsync().ConfigureAwait(false);
            }
        }

        await end.ConfigureAwait(false);
    }

    /// <returns>Whether the turn has brought a batch.</returns>
    private async Task<bool> CatchUpAsync(HeadRound round, CancellationToken cancellationToken)
    {
        bool hasRead = await relay.TakeTurnAsync(output, turn => ReadAsync(round, turn), cancellationToken).ConfigureAwait(false);

        // Recent batches that were not the next ones may be so now.
        _recent = 0;
        return hasRead;
    }

    private async Task ReadAsync(HeadRound round, FeedTurn turn)
    {
        Dictionary<StreamId, CredibleStream> behind =
            round.Streams.Where(stream => _reader.NextOf(stream.Header) < stream.Due).ToDictionary(stream => stream.Header.Id);
        SubscriptionOptions options = new()
        {
            StartAt = _reader.CopyCursor(),
            HasForeignStart = true,
            IgnoreOrder = true,
            QueueBytesMax = FeedTurn.BytesMax,
        };
        await foreach (DeliveredBatch batch in relay.Client.ReadAsync(topic.Name, options, turn.Token).Batches().ConfigureAwait(false))
        {
            if (batch.Sequence < _reader.NextOf(batch.Header))
            {
                continue;
            }

            if (!_reader.IsNext(batch.Statement))
            {
                // Something before it was deleted, and the reader believes that only from heads.
                return;
            }

            turn.OnBatch();
            ReceivedBatch covered = batch.Covered;
            _reader.Add(covered);
            covered.Batch.BodyOwner?.Dispose();
            if (behind.TryGetValue(batch.Header.Id, out CredibleStream stream) && _reader.NextOf(batch.Header) >= stream.Due)
            {
                behind.Remove(batch.Header.Id);
            }

            if (behind.Count == 0 || output.Length >= FeedTurn.BytesMax)
            {
                return;
            }
        }
    }
}
