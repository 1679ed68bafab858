using System.Text;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Compatibility.Tests;

/// <summary>Leaves a group with one job in each state. A job's text names its state.</summary>
internal static class JobData
{
    // The generator's clock is years back, so on any day of a test the first delay is over and the second is not.
    private static readonly TimeSpan Over = TimeSpan.FromDays(1);
    private static readonly TimeSpan Distant = TimeSpan.FromDays(1000 * 365);

    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        await using BftClient client = cluster.Folder.Connect("alice");
        await using MessageBus bus = client.CreateBus();
        await PublishAsync("due", Over);
        await PublishAsync("distant", Distant);
        string[] handled = ["failed", "postponed", "dead", "dropped", "retried", "finished"];
        foreach (string text in handled)
        {
            await PublishAsync(text, null);
        }

        ConsumeOptions options = new() { Group = Acme.Group, StopAfter = handled.Length };
        await foreach (Job job in bus.ConsumeAsync(Acme.Jobs, options, cluster.Timeout))
        {
            await (job.GetText() switch
            {
                "failed" => job.NakAsync(Over),
                "postponed" => job.NakAsync(Distant),
                "finished" => job.AckAsync(cluster.Timeout),
                string text => job.TermAsync($"to be {text}"),
            });
        }

        GroupAdmin admin = new(bus, Acme.Group);
        DeadLetterList dead = await admin.ListDeadLettersAsync(cancellationToken: cluster.Timeout);
        await admin.DropDeadLettersAsync([dead.Letters.Single(one => one.Reason == "to be dropped").Id], cluster.Timeout);
        await admin.RetryDeadLettersAsync([dead.Letters.Single(one => one.Reason == "to be retried").Id], cluster.Timeout);
        await PublishAsync("new", null);

        async Task PublishAsync(string text, TimeSpan? delay) => await bus.PublishAsync(
            Acme.Jobs, new Message(Encoding.UTF8.GetBytes(text)), new() { DeliverAfter = delay }, cluster.Timeout);
    }
}
