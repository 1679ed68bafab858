using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>What a gateway needs of a topic at one moment: all from a position on, and some messages before it.</summary>
internal sealed class TopicNeeds(Cursor end)
{
    public Cursor From { get; } = end.Copy();

    public List<MessagePosition> Messages { get; } = [];

    /// <summary>Whether somebody cannot tell what it needs, so that nothing of the topic may be reported as done.</summary>
    public bool NeedsAll { get; set; }

    public void AddFrom(StreamId stream, Sequence first)
    {
        if (first < From.PositionOf(stream).Next)
        {
            From.Set(stream, new CursorPosition(first));
        }
    }

    public void AddFrom(Cursor reader)
    {
        foreach (StreamId stream in From.Positions.Keys.ToArray())
        {
            AddFrom(stream, reader.PositionOf(stream).Next);
        }
    }

    public bool IsSame(TopicNeeds? other) =>
        other is not null && From.Positions.SequenceEqual(other.From.Positions) && Messages.SequenceEqual(other.Messages);
}
