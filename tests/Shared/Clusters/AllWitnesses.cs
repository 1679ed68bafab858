using Bft.Client;
using Bft.Wire.Frames;

namespace Bft.Testing;

/// <summary>Waits for a state of some streams at all witnesses.</summary>
/// <remarks>Each witness deletes by its own clock. A listing shows a deletion while the slowest one may still serve a reader.</remarks>
internal static class AllWitnesses
{
    /// <summary>Waits until every witness has deleted all messages of a topic.</summary>
    public static Task UntilDeletedAsync(this BftClient client, string topic, CancellationToken cancellationToken) =>
        client.UntilDeletedAsync(In(topic), cancellationToken);

    /// <summary>Waits until every witness has deleted all messages of some streams.</summary>
    public static Task UntilDeletedAsync(this BftClient client, Func<StreamStatus, bool> isMeant, CancellationToken cancellationToken) =>
        UntilAsync(client, isMeant, streams => streams.All(stream => stream.Floor > stream.Tip), cancellationToken);

    /// <summary>Waits until every witness has deleted so many batches of a topic.</summary>
    public static Task UntilDeletedAsync(this BftClient client, string topic, int batches, CancellationToken cancellationToken) =>
        UntilAsync(client, In(topic), streams => streams.Sum(stream => (long)stream.Floor.Value) >= batches, cancellationToken);

    /// <summary>Waits until every witness has stored so many batches of a topic.</summary>
    /// <remarks>A witness that lags stores several batches under one certificate, and retention deletes those only together.</remarks>
    public static Task UntilStoredAsync(this BftClient client, string topic, int batches, CancellationToken cancellationToken) =>
        UntilAsync(client, In(topic), streams => streams.Sum(stream => (long?)stream.Tip?.Value + 1) >= batches, cancellationToken);

    private static Func<StreamStatus, bool> In(string topic) => stream => stream.Topic.Name == topic;

    private static async Task UntilAsync(
        BftClient client, Func<StreamStatus, bool> isMeant, Func<StreamStatus[], bool> isThere, CancellationToken cancellationToken)
    {
        while (!(await client.GetStatusAsync(cancellationToken)).All(IsThere))
        {
            await Task.Delay(20, cancellationToken);
        }

        bool IsThere(WitnessHealth witness) => witness.Status?.Streams.Where(isMeant).ToArray() is [_, ..] streams && isThere(streams);
    }
}
