using System.Threading.Channels;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging.Tests;

public sealed class PositionTests : ClusterTest
{
    [Fact]
    public async Task R10_a_position_beyond_the_end_is_reported_and_one_at_the_end_is_not()
    {
        Channel<PositionBeyondEnd> reports = Channel.CreateUnbounded<PositionBeyondEnd>();
        await using BftClient bob = BftClient.Connect(BftClientOptions.FromFiles(Cluster.ClusterFilePath, Cluster.KeyFileOf("bob")) with
        {
            OnNotice = notice => _ = notice is PositionBeyondEnd report && reports.Writer.TryWrite(report),
        });
        Topic topic = new("news");
        await Cluster.CreateBus("alice").PublishAsync(topic.Name, Text("only"), null, Limit);
        Cursor position = await bob.GetHeadAsync(topic, Limit);
        await using Subscription atEnd = await bob.SubscribeAsync(topic, new() { StartAt = position.Copy() }, Limit);
        await using Subscription toEnd = await bob.SubscribeAsync(topic, new() { StartAt = position.Copy(), UntilEnd = true }, Limit);

        Slot missing = new(position.Positions.Keys.Single(), new Sequence(1));
        position.Set(missing.Stream, new CursorPosition(missing.Sequence.Following));
        foreach (bool untilEnd in (bool[])[true, false])
        {
            SubscriptionOptions options = new() { StartAt = position, UntilEnd = untilEnd };
            CursorAheadException stopped = await Assert.ThrowsAsync<CursorAheadException>(async () =>
            {
                await using Subscription guarded = await bob.SubscribeAsync(topic, options, Limit);
                await guarded.FirstAsync(Limit);
            });
            Assert.Equal([missing], stopped.Batches);

            await using Subscription ahead = await bob.SubscribeAsync(topic, options with { AllowGaps = true }, Limit);
            Assert.Equal([missing], (await reports.Reader.ReadAsync(Limit)).Batches);
        }

        await bob.GetStreamsAsync(topic, position, Limit);
        Assert.Equal([missing], (await reports.Reader.ReadAsync(Limit)).Batches);
        Assert.Equal(0, reports.Reader.Count);
    }

    [Fact]
    public async Task R1_checking_a_position_finds_another_history_at_the_end_before_it_and_beyond_it()
    {
        MessageBus alice = Cluster.CreateBus("alice");
        await alice.PublishAsync("news", Text("first"), null, Limit);
        Cursor position = await alice.Client.GetHeadAsync(new Topic("news"), Limit);
        (StreamId stream, CursorPosition end) = position.Positions.Single();
        Cursor other = position.Copy();
        other.Set(stream, end with { Last = Crypto.Sha256.Hash("other"u8) });

        for (int later = 0; later < 3; later++)
        {
            await alice.Client.Cursors.CheckAsync(position, "ledger", Limit);
            await Assert.ThrowsAsync<ForkException>(() => alice.Client.Cursors.CheckAsync(other, "ledger", Limit));
            await alice.PublishAsync("news", Text("later"), null, Limit);
        }

        other.Set(stream, end with { Next = new Sequence(9) });
        await Assert.ThrowsAsync<CursorAheadException>(() => alice.Client.Cursors.CheckAsync(other, "ledger", Limit));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task R12_a_position_in_a_stream_that_is_gone_is_reported_and_stops_nothing(bool untilEnd)
    {
        TaskCompletionSource reported = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using BftClient bob = BftClient.Connect(BftClientOptions.FromFiles(Cluster.ClusterFilePath, Cluster.KeyFileOf("bob")) with
        {
            OnNotice = notice =>
            {
                if (notice is PositionBeyondEnd)
                {
                    reported.TrySetResult();
                }
            },
        });
        Cursor position = new(new Topic("news"));
        position.Set(new StreamId(Crypto.Sha256.Hash("gone"u8)), new CursorPosition(new Sequence(3)));
        await Cluster.CreateBus("alice").PublishAsync("news", Text("new"), null, Limit);

        await using Subscription news = await bob.SubscribeAsync(position.Topic, new() { StartAt = position, UntilEnd = untilEnd }, Limit);
        await reported.Task.WaitAsync(Limit);

        Assert.Equal("new"u8.ToArray(), (await news.FirstAsync(Limit)).Message.Payload.ToArray());
    }
}
