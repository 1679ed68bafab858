using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;

namespace Bft.Client.Tests.Subscribing;

public sealed class OwnBatchesTests
{
    private static readonly Topic Orders = new("orders");

    private readonly OwnBatches _own;
    private readonly Slot _first, _second;
    private readonly SteppedClock _clock = new();
    private int _searches;

    public OwnBatchesTests()
    {
        TestStream stream = new TestCluster(4).Stream(1);
        (_first, _second) = (stream.Append().Reference.Slot, stream.Append().Reference.Slot);
        _own = new OwnBatches(_clock);
        _own.OnCertified(Orders, _first);
    }

    [Fact]
    public async Task The_search_is_repeated_until_the_witnesses_show_the_clients_batch()
    {
        TopicEnd end = await SearchAsync(Orders, () => _searches < 3 ? null : _first);

        Assert.Equal((3, _second.Sequence), (_searches, end.Positions.PositionOf(_first.Stream).Next));
    }

    [Fact]
    public async Task Batches_that_are_certified_during_the_search_do_not_extend_it()
    {
        await SearchAsync(Orders, () =>
        {
            _own.OnCertified(Orders, _second);
            return _first;
        });

        Assert.Equal(1, _searches);
    }

    [Fact]
    public async Task A_batch_that_is_never_shown_holds_the_search_up_for_five_seconds()
    {
        await SearchAsync(Orders, () => null);

        Assert.Equal(6, _searches);
    }

    [Fact]
    public async Task A_batch_holds_up_no_search_in_another_topic()
    {
        await SearchAsync(new Topic("other"), () => null);

        Assert.Equal(1, _searches);
    }

    /// <summary>Each search takes a second, and finds the given tip.</summary>
    private Task<TopicEnd> SearchAsync(Topic topic, Func<Slot?> findTip) => _own.SearchAsync(
        topic,
        () =>
        {
            _clock.NowMs += 1000;
            _searches++;
            Cursor end = new(topic);
            if (findTip() is { } tip)
            {
                end.Set(tip.Stream, new CursorPosition(tip.Sequence.Following));
            }

            return Task.FromResult(new TopicEnd(end, []));
        },
        CancellationToken.None);

    /// <summary>Only the test moves its time, but its timers are real, so that a pause between searches ends.</summary>
    private sealed class SteppedClock : TimeProvider
    {
        public long NowMs { get; set; }

        public override long TimestampFrequency => 1000;

        public override long GetTimestamp() => NowMs;
    }
}
