using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests;

/// <summary>The list has room for one message of each recipient. The second message has overflown it.</summary>
public sealed class UndeliveredListTests
{
    private static readonly Topic Jobs = new("jobs");
    private static readonly StreamId Stream = new(Sha256.Hash("stream"u8));

    private TopicStore _store = new(null, NullLogger.Instance);
    private UndeliveredList _list;

    public UndeliveredListTests()
    {
        _list = new UndeliveredList(_store, perRecipientMax: 1);
        Assert.True(_list.TryAdd("door", Jobs, At(0), counter: 20));
        Assert.False(_list.TryAdd("door", Jobs, At(1), counter: 20));
    }

    [Fact]
    public void G11_an_overflow_ends_the_reports_on_its_topic_also_after_a_restart_and_a_retry()
    {
        Restart();
        Assert.True(_list.Remove("door", Jobs, At(0)));
        Restart();

        Assert.Equal(0, _list.Count);
        Assert.False(MayReport(Jobs));
        Assert.True(MayReport(new Topic("other")));
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(19UL, false)]
    [InlineData(20UL, true)]
    public void G11_only_a_purge_of_its_messages_ends_an_overflow(ulong? counter, bool ends)
    {
        _list.Remove("door", Jobs, At(0));

        _list.OnPurged(new Cursor(Jobs), counter);
        Restart();

        Assert.Equal(ends, MayReport(Jobs));
    }

    [Fact]
    public void G11_giving_up_ends_an_overflow_and_leaves_nothing_saved()
    {
        Restart();
        _list.Clear();
        Restart();

        Assert.True(MayReport(Jobs));
        Assert.Empty(_store.Values);
    }

    private static MessagePosition At(int index) => new(Stream, Sequence.Zero, index);

    private bool MayReport(Topic topic) => _list.TryAddNeeds(new TopicNeeds(new Cursor(topic)));

    private void Restart()
    {
        _store.Take();
        Dictionary<string, byte[]> saved = _store.Values;
        _store = new TopicStore(null, NullLogger.Instance);
        _store.Restore(saved);
        _list = new UndeliveredList(_store, perRecipientMax: 1);
        _list.Load();
    }
}
