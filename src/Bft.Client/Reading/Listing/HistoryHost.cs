using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Gives <see cref="HistoryQueries"/> a client's calls and clock.</summary>
internal sealed class HistoryHost(BftClient client) : IHistoryHost
{
    public long MonotonicMs => client.Time.MonotonicMs;

    public DateTimeOffset UtcNow => client.Time.GetUtcNow();

    public bool MayOnlyList(Topic topic) => client.MayOnlyList(topic);

    public Task<Listings> ListAsync(QueryFrame query, CancellationToken cancellationToken) => client.ListAsync(query, cancellationToken);

    public Task<TopicEnd> SearchAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken) =>
        client.OwnBatches.SearchAsync(
            topic, () => SearchOnceAsync(topic, options, cancellationToken), cancellationToken, () => client.LastPurgeOf(topic)?.Counter);

    public async Task ReadAsync(Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch, CancellationToken cancellationToken)
    {
        options = options with { IgnoreOrder = true };
        await foreach (DeliveredBatch batch in client.ReadAsync(topic, options, cancellationToken).Batches().ConfigureAwait(false))
        {
            onBatch(batch);
        }
    }

    public void Notify(ClientNotice notice) => client.Notify(notice);

    private async Task<TopicEnd> SearchOnceAsync(Topic topic, SubscriptionOptions options, CancellationToken cancellationToken)
    {
        await client.RequireReadableAsync(topic, cancellationToken).ConfigureAwait(false);
        return await client.UnlessDisposedAsync(RunAsync, cancellationToken).ConfigureAwait(false);

        async Task<TopicEnd> RunAsync(CancellationToken token)
        {
            ReaderLoop loop = new(client.Committees.Current, topic, options, client.NotifierFor(topic), setup => new EndSearchDriver(setup))
            {
                Committees = client.Committees,
            };
            Exception? failure = null;
            await loop.RunAsync(reason => failure = reason, token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
            return failure is null ? ((EndSearchDriver)loop.Driver).FoundEnd! : throw failure;
        }
    }
}
