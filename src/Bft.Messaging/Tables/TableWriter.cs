using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Writes this client's entries of one table, and publishes them again before retention can delete them.</summary>
internal sealed class TableWriter : IAsyncDisposable
{
    public const string RoundBegin = "begin";
    public const string RoundEnd = "end";

    private const int AtOnce = 256;

    private readonly MessageBus _bus;
    private readonly Topic _topic;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Row> _rows = new(StringComparer.Ordinal); // bound: the keys that this client has written
    private readonly CancellationTokenSource _ending = new();
    private Task? _refreshing;
    private bool _hasTakenOver;

    public TableWriter(MessageBus bus, Topic topic)
    {
        (_bus, _topic) = (bus, topic);
        if (!bus.Client.HasDirectory())
        {
            StartRounds();
        }
    }

    private bool IsOrdered => _bus.Client.Cluster.OrderOf(_topic) is not null;

    /// <exception cref="BftException">Publishing the entries again has failed, so they would expire.</exception>
    public async Task<PublishedMessage> WriteAsync(Envelope envelope, Message message, CancellationToken cancellationToken)
    {
        bool hasDirectory = _bus.Client.HasDirectory();
        if (hasDirectory)
        {
            // The topic may have been added, given an age limit, or removed and added again.
            await _bus.Directory.LearnPolicyAsync(_topic, cancellationToken).ConfigureAwait(false);
            await _bus.Client.LearnUnlessAsync(cluster => !IsBlind(cluster), cancellationToken).ConfigureAwait(false);
        }

        ThrowIfBlind();
        if (hasDirectory)
        {
            StartRounds();
        }

        await (_refreshing is { IsFaulted: true } ? _refreshing : Task.CompletedTask).ConfigureAwait(false);
        Message wrapped = envelope.Wrap(message);
        if (_refreshing is null)
        {
            return await _bus.Publishers.PublishAsync(_topic, wrapped, cancellationToken).ConfigureAwait(false);
        }

        // The value is kept for later rounds, so it must not refer to the caller's memory.
        wrapped = wrapped with
        {
            Payload = wrapped.Payload.ToArray(),
            Headers = [.. wrapped.Headers!.Select(header => header with { Value = header.Value.ToArray() })],
        };
        PublishedMessage published = default;
        await InTurn(Encoding.UTF8.GetString(message.Key.Span), async row =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            published = await _bus.Publishers.PublishAsync(_topic, wrapped, _ending.Token).ConfigureAwait(false);
            (row.Value, row.Position) = (envelope.IsDelete ? null : wrapped, published.MessagePosition);
            row.Counter = published.Batch.Header.Incarnation.Counter;
        }).WaitAsync(cancellationToken).ConfigureAwait(false);
        return published;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await (_refreshing ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private TimeSpan? Interval() =>
        _bus.Client.Cluster.PolicyFor(_topic)?.RetainAge is { } age ? TimeSpan.FromDays(Math.Min(age.TotalDays / 2, 30)) : null;

    /// <summary>A writer that cannot read would repeat its values after other runs with its key have replaced them.</summary>
    private bool IsBlind(ClusterFile cluster) => !_bus.Options.AllowStaleTableValues && cluster.PolicyFor(_topic)?.RetainAge is not null
        && cluster.MayPublish(_topic, _bus.Client.Identity) && !cluster.MayRead(_topic, _bus.Client.Identity);

    private void ThrowIfBlind()
    {
        if (IsBlind(_bus.Client.Cluster))
        {
            throw PolicyLines.ForTable(_bus.Client, _topic);
        }
    }

    private void StartRounds()
    {
        lock (_gate)
        {
            if (_refreshing is not { IsCompleted: false })
            {
                _rows.Clear();
                _refreshing = Interval() is { } interval ? Task.Run(() => RefreshAsync(interval)) : null;
            }
        }
    }

    private bool IsPurged(Row row) => row.Counter <= _bus.Client.LastPurgeOf(_topic)?.Counter;

    /// <summary>Writes of one key wait for one another, so that a round cannot overwrite a newer value with an older one.</summary>
    private Task InTurn(string key, Func<Row, Task> write)
    {
        lock (_gate)
        {
            Row row = _rows.TryGetValue(key, out Row? known) ? known : _rows[key] = new Row();
            return row.Last = row.Last.ContinueWith(_ => write(row), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default).Unwrap();
        }
    }

    private async Task RefreshAsync(TimeSpan interval)
    {
        using PeriodicTimer timer = new(interval, _bus.Options.Time);
        do
        {
            await RoundAsync().ConfigureAwait(false);
            if (Interval() is { } present && present != timer.Period)
            {
                timer.Period = present;
            }
        }
        while (await timer.WaitForNextTickAsync(_ending.Token).ConfigureAwait(false));
    }

    private async Task RoundAsync()
    {
        await MarkAsync(RoundBegin).ConfigureAwait(false);
        await _bus.Client.LearnAsync(_ending.Token).ConfigureAwait(false);
        ThrowIfBlind();
        bool mayRead = _bus.Client.Cluster.MayRead(_topic, _bus.Client.Identity);
        await (mayRead ? TakeOverAsync() : Task.CompletedTask).ConfigureAwait(false);

        // In an ordered topic, only the table knows a value's position. A value that it has not shown was written in this round.
        bool needsPosition = mayRead && IsOrdered;
        string[] keys;
        lock (_gate)
        {
            foreach (string deleted in _rows.Keys.Where(key =>
                _rows[key] is { Last.IsCompleted: true } row && (row.Value is null || IsPurged(row))).ToArray())
            {
                _rows.Remove(deleted);
            }

            keys = [.. _rows.Keys];
        }

        foreach (string[] some in keys.Chunk(AtOnce))
        {
            await Task.WhenAll(some.Select(key => InTurn(key, row =>
                row.Value is { } value && !IsPurged(row) && !(needsPosition && row.Position is not null)
                    ? _bus.Publishers.SendAsync(_topic, value, _ending.Token)
                    : Task.CompletedTask))).ConfigureAwait(false);
        }

        await MarkAsync(RoundEnd).ConfigureAwait(false);
    }

    /// <summary>Takes the values that other runs with this key have written, or a copy would outlive a newer value.</summary>
    /// <remarks>The round's first mark has begun the stream, so the table holds all that the stream's link makes the copies follow.</remarks>
    private async Task TakeOverAsync()
    {
        LastValueTable table;
        try
        {
            table = await (IsOrdered ? _bus.Client.UntilAnsweredAsync(OpenAsync, _ending.Token) : OpenAsync(_ending.Token)).ConfigureAwait(false);
        }
        catch (BftException error) when (_hasTakenOver && error is TooFewAnswersException or EndNotReachedException)
        {
            // The copies keep their times, so they replace nothing newer. The next round reads the table again.
            return;
        }

        _hasTakenOver = true;
        await table.DisposeAsync().ConfigureAwait(false);
        await Task.WhenAll(table.WritesOf(_bus.Client.Identity).Select(last => InTurn(Encoding.UTF8.GetString(last.Message.Key.Span), async row =>
        {
            if (row.Position is not { } own || IsPurged(row) || table.HasPassed(own))
            {
                // A copy keeps the time that counted for the original, or it would count as new as this stream.
                Envelope envelope = last.Message.Envelope;
                envelope = envelope with
                {
                    Time = envelope.Time ?? DateTimeOffset.FromUnixTimeMilliseconds(last.Write.StartMs),
                    CopyOf = IsOrdered ? last.Place : null,
                };
                if (envelope.IsDelete && row.Value is not null)
                {
                    // The last copy may be younger than the deletion, and would count again when that expires.
                    await _bus.Publishers.SendAsync(_topic, envelope.Wrap(last.Message.Content), _ending.Token).ConfigureAwait(false);
                }

                row.Position = null;
                row.Value = envelope.IsDelete || envelope.IsSealed ? null : envelope.Wrap(last.Message.Content);
                row.Counter = last.Message.Counter;
            }
        }))).ConfigureAwait(false);
    }

    private Task<LastValueTable> OpenAsync(CancellationToken cancellationToken) => _bus.OpenTableAsync(_topic.Name, cancellationToken);

    private Task MarkAsync(string mark) =>
        _bus.Publishers.SendAsync(_topic, new Envelope { Type = MessageType.Control, Round = mark }.Wrap(default), _ending.Token);

    private sealed class Row
    {
        public Task Last { get; set; } = Task.CompletedTask;

        public Message? Value { get; set; }

        /// <summary>The incarnation counter of the stream that the value comes from.</summary>
        public ulong Counter { get; set; }

        /// <summary>Where this writer last wrote the key, not counting copies.</summary>
        public MessagePosition? Position { get; set; }
    }
}
