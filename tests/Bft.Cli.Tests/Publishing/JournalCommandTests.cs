using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Publishing;

public sealed class JournalCommandTests
{
    [Fact]
    [Trait("Category", "CI")]
    public async Task P6_a_discarded_message_is_not_sent_again_although_a_witness_shows_it()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2);
        await using (BftClient client = BftClient.Connect(cluster.Yaml, cluster.Folder.ClientKey("client")))
        {
            await using Publisher publisher =
                await client.OpenPublisherAsync(new Topic("t"), new() { DisposeTimeout = TimeSpan.FromSeconds(1) });
            await publisher.PublishAsync(new Message("before"u8.ToArray()));
            await BftProcess.ShellAsync($"kill -9 {cluster.Witness(1).Id} {cluster.Witness(2).Id}");
            await Task.WhenAll(cluster.Witness(1).EndAsync(), cluster.Witness(2).EndAsync());
            await publisher.SendAsync(new Message("wrong"u8.ToArray()));
            Assert.Contains("End it first", (await cluster.RunAsync("journal", "t", "--discard")).Error, StringComparison.Ordinal);
        }

        Assert.Matches("wrong\n.*sends 1 message", (await cluster.OkAsync("journal", "t")).Output);
        Assert.Equal(
            """{"event":"unfinished","topic":"t","subject":"","bytes":5,"preview":"wrong","discarded":true}""",
            (await cluster.OkAsync("journal", "t", "--discard", "--json")).Output.Trim());
        Assert.Empty((await cluster.OkAsync("journal", "t", "--json")).Output);

        await cluster.StartAsync(1, 2, 3);
        await cluster.OkAsync("publish", "t", "--message", "after");
        Assert.Equal("beforeafter", (await cluster.OkAsync("subscribe", "t", "--count", "2", "--raw")).Output);
    }
}
