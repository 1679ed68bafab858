using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Client.Tests;

/// <summary>A topic has one order until it is purged, and the heads of real witnesses say which.</summary>
public sealed class OneOrderTests : DirectoryCluster
{
    private const string Bids = "acme/bids";

    private BftClient Listed => field ??= Cluster.Connect("listed");

    [Fact]
    public async Task O12_an_export_without_the_topics_order_is_partial_also_after_that_has_ended()
    {
        await OpenAsync(Bids);
        await PublishAsync(Listed, Bids, "bid");
        Assert.Empty(await ReasonsAsync());

        await BeginOrderAsync();
        Assert.Equal([PartialReason.NoOrder], await ReasonsAsync());

        await ChangeAsync(edit => edit.EndOrder(Bids));
        Assert.Equal([PartialReason.NoOrder], await ReasonsAsync());
    }

    [Fact]
    public async Task O12_a_second_order_needs_a_purge()
    {
        await OpenAsync(Bids);
        TopicOrder first = await BeginOrderAsync();
        await PublishAsync(Listed, Bids, "bid");
        await ChangeAsync(edit => edit.EndOrder(Bids));

        await Assert.ThrowsAsync<DirectoryException>(BeginOrderAsync);
        await UntilHeadsStateAsync(first.OrderId);

        await ChangeAsync(edit => edit.PurgeTopic(Bids));
        Assert.NotEqual(first.OrderId, (await BeginOrderAsync()).OrderId);
        await UntilHeadsStateAsync(SignedHead.SeveralOrders);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task O12_witnesses_do_not_ack_a_second_order_of_stored_messages(bool hasEnded)
    {
        await OpenAsync(Bids);
        TopicOrder first = await BeginOrderAsync();
        await PublishAsync(Listed, Bids, "bid");
        if (hasEnded)
        {
            await ChangeAsync(edit => edit.EndOrder(Bids));
        }

        Charter charter = new(first.Wanted.Serial + 1, first.Orderers);
        ClusterId cluster = Acme.Cluster.Committee.Cluster;
        Crypto.ISigner admin = Acme.Committees.Current.Session.Signer;
        TopicOrder second = new(Bids, OrderGenesis.Sign(cluster, new Topic(Bids), charter, admin), charter, []);
        DirectoryChange change = new("acme", 0, [new DirectoryRecord(second, 1UL << 60)]);
        PublisherOptions options = new() { KeepJournal = false, AllowLossOnDispose = true };
        await using Publisher publisher = await Acme.OpenPublisherAsync(ClusterDirectory.Topic, options, Token);
        Task publishing = Task.Run(async () => await publisher.PublishAsync(change.Sign(cluster, admin), Token));

        // A later change of the same admin is complete meanwhile.
        await OpenAsync("acme/other");

        await UntilHeadsStateAsync(first.OrderId);
        Assert.False(publishing.IsCompleted);
    }

    [Fact]
    public async Task O12_the_retry_of_a_command_signs_the_same_order_and_a_later_order_has_a_higher_serial()
    {
        await OpenAsync(Bids);
        await OpenAsync("acme/later");
        DirectoryEdit failed = await Acme.Directory.EditAsync(Token);
        failed.SetOrderers(Bids, ["listed"]);

        TopicOrder order = await BeginOrderAsync();
        await ChangeAsync(edit => edit.SetOrderers("acme/later", ["listed"]));

        Assert.Equal(failed.Orders.FindOrder(Bids)!.OrderId, order.OrderId);
        Assert.True(Acme.Cluster.Directory.OrderOf("acme/later")!.Wanted.Serial > order.Wanted.Serial);
    }

    [Fact]
    public async Task O12_heads_state_the_order_of_a_former_admin_after_a_restart()
    {
        await OpenAsync(Bids);
        TopicOrder order = await BeginOrderAsync();
        BftClient next = Connect();

        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal));
        await next.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Bids, ["*"], ["*"])), Token);

        await UntilHeadsStateAsync(order.OrderId);
    }

    [Fact]
    public async Task O12_the_order_of_an_append_only_topic_can_end_and_keeps_its_records()
    {
        await RestartAsync(text => text.Replace("{name: \"acme\",", "{name: acme, retainBytes: 1MB,", StringComparison.Ordinal));
        await OpenAsync(Bids);
        await BeginOrderAsync();
        await ChangeAsync(edit => edit.MakeAppendOnly(Bids));

        await ChangeAsync(edit => edit.EndOrder(Bids));

        Assert.Null(Acme.Cluster.OrderOf(new Topic(Bids)));
        Assert.Null(Acme.Cluster.Directory.PurgeOf(CutReader.TopicOf(new Topic(Bids))));
        await Assert.ThrowsAsync<DirectoryException>(BeginOrderAsync);
    }

    private async Task<TopicOrder> BeginOrderAsync()
    {
        await ChangeAsync(edit => edit.SetOrderers(Bids, ["listed"]));
        return Acme.Cluster.Directory.OrderOf(Bids)!;
    }

    private Task UntilHeadsStateAsync(Crypto.Digest order) =>
        UntilAsync(async () => (await new HeadCalls(Listed.Committees).GetRoundAsync(new Topic(Bids), Token)).Order == order);

    private async Task<IReadOnlyList<PartialReason>> ReasonsAsync()
    {
        using MemoryStream file = new();
        await new TopicExport(Listed).WriteAsync(Bids, file, null, Token);
        file.Position = 0;
        ProofVerdict verdict = new ProofVerifier(Listed.Cluster).Verify(file);
        Assert.NotEqual(VerdictKind.Invalid, verdict.Kind);
        return verdict.Reasons;
    }
}
