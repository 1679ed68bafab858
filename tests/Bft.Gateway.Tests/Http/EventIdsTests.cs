using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Tests;

public sealed class EventIdsTests
{
    [Theory]
    [InlineData(8, true)]
    [InlineData(9, false)]
    public void An_id_survives_a_restart_only_with_up_to_eight_streams(int streams, bool survives)
    {
        Cursor position = PositionIn("t", streams);
        string id = new EventIds.Source(new EventIds(), position).Current()!;

        Assert.Equal(survives ? position.Encode() : null, new EventIds().Resolve(id, position)?.Encode());
    }

    [Fact]
    public void An_id_adds_to_its_snapshot_the_streams_that_have_moved_and_is_unknown_in_another_topic()
    {
        (EventIds ids, Cursor position) = (new(), PositionIn("t", 20));
        EventIds.Source source = new(ids, position);
        (string first, byte[] before) = (source.Current()!, position.Encode());

        StreamId moved = position.Positions.Keys.First();
        position.Set(moved, new CursorPosition(new Sequence(99)));
        source.OnMoved(moved);

        Assert.Equal(position.Encode(), ids.Resolve(source.Current()!, position)!.Encode());
        Assert.Equal(before, ids.Resolve(first, position)!.Encode());
        Assert.Null(ids.Resolve(first, PositionIn("other", 20)));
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
