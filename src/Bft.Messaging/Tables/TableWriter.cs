using System.Text;
using Bft.Client;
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
    private readonly Task _refreshing;
    private readonly bool _isRefreshed;

    public TableWriter(MessageBus bus, Topic topic)
    {
        (_bus, _topic) = (bus, topic);
        TimeSpan? age = bus.Client.Cluster.PolicyFor(topic)?.RetainAge;
        _isRefreshed = age is not null;
        _refreshing = age is null ? Task.CompletedTask : Task.Run(() => RefreshAsync(TimeSpan.FromDays(Math.Min(age.Value.TotalDays / 2, 30))));
    }

    /// <exception cref="BftException">Publishing the entries again has failed, so they would expire.</exception>
    public async Task<PublishedMessage> WriteAsync(Envelope envelope, Message message, CancellationToken cancellationToken)
    {
        await (_refreshing.IsFaulted ? _refreshing : Task.CompletedTask).ConfigureAwait(false);
        Message wrapped = envelope.Wrap(message);
        if (!_isRefreshed)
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
            (row.Value, row.IsWritten) = (envelope.IsDelete ? null : wrapped, true);
        }).WaitAsync(cancellationToken).ConfigureAwait(false);
        return published;
    }

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _refreshing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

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
        // The entries of earlier runs are taken over, if this client may read them.
        if (_bus.Client.Cluster.MayRead(_topic, _bus.Client.Identity))
        {
            LastValueTable earlier = await _bus.OpenTableAsync(_topic.Name, _ending.Token).ConfigureAwait(false);
            await earlier.DisposeAsync().ConfigureAwait(false);
            await Task.WhenAll(earlier.Entries.Where(entry => entry.Sender == _bus.Client.Identity && !entry.IsEncrypted).Select(entry =>
                InTurn(Encoding.UTF8.GetString(entry.Key.Span), row =>
                {
                    row.Value = row.IsWritten ? row.Value : entry.Envelope.Wrap(entry.Content);
                    return Task.CompletedTask;
                }))).ConfigureAwait(false);
        }

        using PeriodicTimer timer = new(interval, _bus.Options.Time);
        do
        {
            await RoundAsync().ConfigureAwait(false);
        }
        while (await timer.WaitForNextTickAsync(_ending.Token).ConfigureAwait(false));
    }

    private async Task RoundAsync()
    {
        await MarkAsync(RoundBegin).ConfigureAwait(false);
        string[] keys;
        lock (_gate)
        {
            foreach (string deleted in _rows.Keys.Where(key => _rows[key] is { Value: null, Last.IsCompleted: true }).ToArray())
            {
                _rows.Remove(deleted);
            }

            keys = [.. _rows.Keys];
        }

        foreach (string[] some in keys.Chunk(AtOnce))
        {
            await Task.WhenAll(some.Select(key => InTurn(key, row =>
                row.Value is { } value ? _bus.Publishers.SendAsync(_topic, value, _ending.Token) : Task.CompletedTask))).ConfigureAwait(false);
        }

        await MarkAsync(RoundEnd).ConfigureAwait(false);
    }

    private Task MarkAsync(string mark) =>
        _bus.Publishers.SendAsync(_topic, new Envelope { Type = MessageType.Control, Round = mark }.Wrap(default), _ending.Token);

    private sealed class Row
    {
        public Task Last { get; set; } = Task.CompletedTask;

        public Message? Value { get; set; }

        public bool IsWritten { get; set; }
    }
}
