using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests;

public sealed class EventIdsTests
{
    [Fact]
    public void An_id_whose_snapshot_was_lost_in_a_crash_goes_back_to_an_earlier_one_of_its_stream()
    {
        (EventIds ids, Cursor position) = (Empty(), PositionIn("t", 20));
        string id = new EventIds.Source(ids, position).Current()!;

        Assert.Equal(position.Encode(), ids.Resolve(id.Replace("-0", "-3", StringComparison.Ordinal), position)!.Encode());
        Assert.Null(Empty().Resolve(id, position));
    }

    [Fact]
    public void An_id_adds_to_its_snapshot_the_streams_that_have_moved_and_is_unknown_in_another_topic()
    {
        (EventIds ids, Cursor position) = (Empty(), PositionIn("t", 20));
        EventIds.Source source = new(ids, position);
        (string first, byte[] before) = (source.Current()!, position.Encode());

        StreamId moved = position.Positions.Keys.First();
        position.Set(moved, new CursorPosition(new Sequence(99)));
        source.OnMoved(moved);

        Assert.Equal(position.Encode(), ids.Resolve(source.Current()!, position)!.Encode());
        Assert.Equal(before, ids.Resolve(first, position)!.Encode());
        Assert.Null(ids.Resolve(first, PositionIn("other", 20)));
    }

    /// <summary>Returns ids whose store is never run, and so writes nothing.</summary>
    internal static EventIds Empty()
    {
        TopicStore store = new(null, NullLogger.Instance);
        store.Restore([]);
        return new EventIds(store, TimeProvider.System, new Limits());
    }

    private static Cursor PositionIn(string topic, int streams)
    {
        Cursor position = new(new Topic(topic));
        for (byte i = 0; i < streams; i++)
        {
            position.Set(new StreamId(Sha256.Hash([i])), new CursorPosition(new Sequence(i), MessagesTaken: 7));
        }

        return position;
    }
}
