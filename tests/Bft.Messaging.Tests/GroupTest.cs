using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

/// <summary>Gives each test the group mill, of which alice and bob are members and carol is not.</summary>
public abstract class GroupTest : ClusterTest
{
    protected override TestClusterOptions Options => new()
    {
        Topics =
        [
            "group/mill: {publish: [alice, bob], read: ['*']}",
            "group/small: {publish: ['*'], read: ['*'], retainBytes: 20000}",
            "group/tiny: {publish: ['*'], read: ['*'], retainBytes: 1200}",
            "brief: {publish: ['*'], read: ['*'], retainBytes: 1}",
        ],
    };

    protected static ConsumeOptions Mill { get; } = new() { Group = "mill", AckWait = Timeout.InfiniteTimeSpan };

    protected MessageBus Alice { get; private set; } = null!;

    protected MessageBus Carol { get; private set; } = null!;

    protected GroupAdmin Admin { get; private set; } = null!;

    public override async ValueTask InitializeAsync()
    {
        await base.InitializeAsync();
        (Alice, Carol) = (Cluster.CreateBus("alice"), Cluster.CreateBus("carol"));
        Admin = new GroupAdmin(Cluster.CreateBus("bob"), "mill");
    }

    /// <summary>Publishes each text in a batch of its own, as carol.</summary>
    protected async Task PublishAsync(string topic, params string[] texts)
    {
        foreach (string text in texts)
        {
            await Carol.PublishAsync(topic, Text(text), cancellationToken: Limit);
        }
    }

    /// <summary>Runs a member for so many deliveries, and returns their texts in alphabetical order.</summary>
    protected async Task<string[]> WorkAsync(string topic, int count, Func<Job, Task> end, ConsumeOptions? options = null)
    {
        List<string> texts = [];
        await foreach (Job job in Alice.ConsumeAsync(topic, (options ?? Mill) with { StopAfter = count }, Limit))
        {
            texts.Add(job.GetText());
            await end(job);
        }

        return [.. texts.Order(StringComparer.Ordinal)];
    }

    /// <summary>The witnesses' lists may lack what was certified a moment ago.</summary>
    protected async Task<T> UntilAsync<T>(Func<Task<T>> look, Predicate<T> isThere)
    {
        while (true)
        {
            if (await look() is var seen && isThere(seen))
            {
                return seen;
            }

            await Task.Delay(50, Limit);
        }
    }

    protected Task<GroupTopicStatus> StatusAsync(Predicate<GroupTopicStatus> isThere, GroupAdmin? admin = null, string topic = "jobs") =>
        UntilAsync(async () => (await (admin ?? Admin).GetStatusAsync(topic, Limit)).Topics[0], isThere);

    protected async Task<IReadOnlyList<DeadLetter>> LettersAsync(int count, GroupAdmin? admin = null) =>
        (await UntilAsync(() => (admin ?? Admin).ListDeadLettersAsync(null, Limit), list => list.Letters.Count == count)).Letters;

    protected Task StoredAsync(string topic, long messages) => UntilAsync(
        () => Alice.Client.GetStreamsAsync(new Topic(topic), null, Limit), streams => streams.Sum(stream => stream.Messages) == messages);

    protected Task<PublishedMessage> PublishAsync(MessageBus bus, string topic, Message message) =>
        bus.PublishAsync(topic, message, cancellationToken: Limit);
}
