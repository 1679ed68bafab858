using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Publishing;

public sealed class PublisherCallsTests : IDisposable
{
    private readonly PublisherCalls _calls = new(EdgeLimits.Default with { OutboxBytesMax = 1_000_000, OutboxBytesPerIdentityMax = 200_000 }, TimeProvider.System);
    private readonly TestCluster _cluster = new();
    private readonly StreamHeader _stream;
    private readonly PublicKey _publisher;

    public PublisherCallsTests()
    {
        _stream = _cluster.Stream().Header;
        _publisher = _stream.Publisher;
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Open_calls_of_the_publisher_that_spoke_of_the_slot_are_told_and_no_others()
    {
        Outbox<IPublishReply>[] outboxes = [Open(_publisher, 5), Open(_publisher, 6), Open(_publisher, 4), Open(default, 5), Open(_publisher, 5)];
        _calls.Remove(_publisher, outboxes[^1]);

        _calls.Post(_publisher, new Slot(_stream.Id, new Sequence(5)), new HeartbeatFrame(), bytes: 1_000_001); // ends whom it reaches

        Assert.Equal([true, true, false, false, false], outboxes.Select(outbox => outbox.Over.IsCancellationRequested));

        Outbox<IPublishReply> Open(PublicKey publisher, ulong spokenOf)
        {
            AckFilter ackFilter = new();
            ackFilter.Add(new Slot(_stream.Id, new Sequence(spokenOf)));
            Outbox<IPublishReply> outbox = _calls.NewOutbox<IPublishReply>(publisher);
            _calls.Add(publisher, outbox, ackFilter);
            return outbox;
        }
    }

    /// <summary>A hundred calls that nobody reads would hold a hundred times as much as one.</summary>
    [Fact]
    public void Calls_of_one_key_hold_only_so_much_together_and_the_small_ones_stay()
    {
        Outbox<IPublishReply>[] unread = [.. Enumerable.Range(0, 10).Select(_ => _calls.NewOutbox<IPublishReply>(_publisher))];
        foreach (Outbox<IPublishReply> outbox in unread)
        {
            outbox.Post(new HeartbeatFrame(), bytes: 60_000);
        }

        unread[0].Post(new HeartbeatFrame(), bytes: 60_000);
        Assert.Equal([true, .. Enumerable.Repeat(false, 9)], unread.Select(outbox => outbox.Over.IsCancellationRequested));

        Array.ForEach(unread, outbox => outbox.Close());
        Outbox<IPublishReply> next = _calls.NewOutbox<IPublishReply>(_publisher);
        next.Post(new HeartbeatFrame(), bytes: 200_000);
        Assert.False(next.Over.IsCancellationRequested);
        next.Post(new HeartbeatFrame(), bytes: 1);
        Assert.True(next.Over.IsCancellationRequested);
    }
}
