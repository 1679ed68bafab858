using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>Compares and moves positions in a topic.</summary>
internal static class Cursors
{
    public static bool Covers(this Cursor cursor, StreamId stream, CursorPosition position) =>
        cursor.PositionOf(stream) is var own && (own.Next > position.Next || (own.Next == position.Next && own.MessagesTaken >= position.MessagesTaken));

    public static bool Covers(this Cursor cursor, Cursor other) => other.Positions.All(stream => cursor.Covers(stream.Key, stream.Value));

    /// <summary>Moves the cursor forward to the other one, in the streams where that is ahead.</summary>
    public static Cursor Raise(this Cursor cursor, Cursor other)
    {
        foreach ((StreamId stream, CursorPosition position) in other.Positions)
        {
            if (!cursor.Covers(stream, position))
            {
                cursor.Set(stream, position);
            }
        }

        return cursor;
    }

    /// <summary>Forgets the streams that another cursor of the same topic lacks. Returns how many those were.</summary>
    public static int KeepOnly(this Cursor cursor, Cursor kept)
    {
        StreamId[] gone = cursor.Topic == kept.Topic ? [.. cursor.Positions.Keys.Where(stream =>
            !kept.Positions.ContainsKey(stream))] : [];
        Array.ForEach(gone, cursor.Forget);
        return gone.Length;
    }

    /// <exception cref="FormatException">The bytes are no cursor.</exception>
    public static Cursor Parse(byte[] bytes) => Cursor.TryParse(bytes, out Cursor? cursor) ? cursor : throw new FormatException("The cursor is damaged.");

    /// <summary>Returns a new cursor with the earlier of two positions in each stream.</summary>
    public static Cursor Lowest(this Cursor cursor, Cursor other)
    {
        Cursor lowest = new(cursor.Topic);
        foreach ((StreamId stream, CursorPosition position) in cursor.Positions)
        {
            lowest.Set(stream, other.Covers(stream, position) ? position : other.PositionOf(stream));
        }

        return lowest;
    }
}
