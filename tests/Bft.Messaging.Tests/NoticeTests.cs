using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Bft.Client;

namespace Bft.Messaging.Tests;

/// <summary>Whatever the bus skips is counted and reported with its cause.</summary>
public sealed class NoticeTests : ClusterTest
{
    private readonly ConcurrentQueue<BusNotice> _notices = new();

    [Fact]
    public async Task A_reader_and_a_table_report_and_count_what_they_skip()
    {
        ConcurrentQueue<object?> counted = new();
        using MeterListener listener = new();
        listener.InstrumentPublished = (instrument, _) => listener.EnableMeasurementEvents(instrument);
        listener.SetMeasurementEventCallback<long>((instrument, _, tags, _) =>
        {
            if (instrument.Name == "bft.bus.notices" && Equals(tags[1].Value, "skips"))
            {
                counted.Enqueue(tags[0].Value);
            }
        });
        listener.Start();
        MessageBus bus = Cluster.CreateBus("alice", new() { OnNotice = _notices.Enqueue, SpoolBytesPerSenderMax = 1 });
        await using (Publisher plain = await bus.Client.OpenPublisherAsync("skips"))
        {
            await plain.SendAsync(new Envelope { Expires = DateTimeOffset.UnixEpoch }.Wrap(Text("old", "key")));
            await plain.SendAsync(new Envelope { Id = "\u001b" }.Wrap(Text("twice", "key")));
            await plain.SendAsync(new Envelope { Id = "\u001b" }.Wrap(Text("twice", "key")));
            await plain.SendAsync(new Envelope { Transfer = "t", Part = 0 }.Wrap(Text("part")));
            await plain.PublishAsync(Text("no key"), Limit);
        }

        Assert.Equal(2, await bus.ReadAsync("skips", new() { UntilEnd = true, DuplicateWindow = 5 }, Limit).CountAsync(Limit));
        await using LastValueTable table = await bus.OpenTableAsync("skips", Limit);

        BusNoticeKind[] kinds = [BusNoticeKind.Expired, BusNoticeKind.Duplicate, BusNoticeKind.Abandoned, BusNoticeKind.NotInTable];
        Assert.Equal(kinds, _notices.Select(notice => notice.Kind));
        Assert.Equal(kinds.Select(kind => kind.ToString()), counted);
        Assert.EndsWith("the id '\\x1b'.", _notices.ElementAt(1).Description, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Both_sides_of_a_request_report_what_they_skip_and_name_the_clocks()
    {
        MessageBus alice = Cluster.CreateBus("alice", new() { OnNotice = _notices.Enqueue });
        MessageBus bob = Cluster.CreateBus("bob", new() { OnNotice = _notices.Enqueue });
        await alice.SendTextAsync("bob", "mail", cancellationToken: Limit);
        ReplyTimeoutException timeout;
        do
        {
            // On a loaded machine, the time can be over before the request is certified.
            timeout = await Assert.ThrowsAsync<ReplyTimeoutException>(() => alice.RequestTextAsync("bob", "early", TimeSpan.FromSeconds(1), null, Limit));
        }
        while (!timeout.Message.StartsWith("No answer", StringComparison.Ordinal));

        Task<ReceivedMessage> asking = alice.RequestTextAsync("bob", "in time", TimeSpan.FromSeconds(90), null, Limit);
        await foreach (ReceivedMessage request in bob.ServeAsync(cancellationToken: Limit).Where(one => one.GetText() == "in time").Take(1))
        {
            await bob.PublishTextAsync("reply/alice", "stray", cancellationToken: Limit);
            await request.ReplyTextAsync("answer", Limit);
        }

        Assert.Equal("answer", (await asking).GetText());
        Assert.Contains("compare the clocks", timeout.Message, StringComparison.Ordinal);
        Assert.Equal(
            [(BusNoticeKind.Unexpected, "inbox/bob"), (BusNoticeKind.Expired, "inbox/bob"), (BusNoticeKind.Unexpected, "reply/alice")],
            _notices.Select(notice => (notice.Kind, notice.Topic.Name)).Distinct());
    }
}
