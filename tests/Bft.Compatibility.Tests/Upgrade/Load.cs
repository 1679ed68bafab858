namespace Bft.Compatibility.Tests;

/// <summary>The publishers and subscribers that use a cluster during an upgrade.</summary>
/// <param name="cluster">The cluster that they use.</param>
/// <param name="witnesses">The current process of each witness. A wait fails when one ends unexpectedly.</param>
internal sealed class Load(ProcessCluster cluster, ChildProcess[] witnesses)
{
    private const int NewLines = 1000;

    public List<LoadPublisher> Publishers { get; } = [];

    public List<CheckingSubscriber> Subscribers { get; } = [];

    public (LoadPublisher Publisher, CheckingSubscriber Subscriber) Add(string name, string program)
    {
        Publishers.Add(new LoadPublisher(cluster, name));
        Publishers[^1].Start(program);
        return (Publishers[^1], AddSubscriber(name, program));
    }

    public CheckingSubscriber AddSubscriber(string cursor, string program)
    {
        Subscribers.Add(new CheckingSubscriber(cluster, cursor));
        Subscribers[^1].Start(program);
        return Subscribers[^1];
    }

    /// <summary>Waits until every subscriber has lines of every publisher that were sent after this call.</summary>
    public Task WhenNewLinesArriveAsync(int? stoppedWitness = null) => WhenReceivedAsync(
        NewLines,
        [.. witnesses.Where((_, index) => index != stoppedWitness), .. Publishers.Select(publisher => publisher.Process)]);

    /// <summary>Stops the publishers once all their lines are certified.</summary>
    public Task FinishAsync() => Task.WhenAll(Publishers.Select(publisher => publisher.FinishAsync()));

    public Task WhenAllLinesArrivedAsync() => WhenReceivedAsync(0, witnesses);

    private Task WhenReceivedAsync(int more, ChildProcess[] running)
    {
        (string Name, int Count)[] wanted = [.. Publishers.Select(publisher => (publisher.Name, publisher.Sent + more))];
        return cluster.UntilAsync(
            $"every subscriber has these lines: {string.Join(", ", wanted)}",
            () => Subscribers.TrueForAll(subscriber => wanted.All(each => subscriber.ReceivedFrom(each.Name) >= each.Count)),
            [.. running, .. Subscribers.Select(subscriber => subscriber.Process)]);
    }
}
