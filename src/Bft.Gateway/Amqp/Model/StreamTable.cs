using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Amqp;

/// <summary>A stream of a virtual host's topic. Saved queues name it by its short number.</summary>
internal sealed class KnownStream(long number, StreamId id)
{
    /// <summary>Stands for each stream that was forgotten after a purge.</summary>
    public static KnownStream Purged { get; } = new(0, default) { IsPurged = true };

    public long Number => number;

    public StreamId Id => id;

    /// <summary>Its incarnation counter, or 0 if no message of it was read.</summary>
    public ulong Counter { get; set; }

    /// <summary>Retention is proven to have deleted the batches below this one.</summary>
    public ulong Floor { get; set; }

    /// <summary>A run that crashed may have passed on the messages of the batches below this one.</summary>
    public ulong RepeatsBelow { get; set; }

    public bool IsPurged { get; set; }
}

/// <summary>The streams of a virtual host's topic, and how far their messages have been routed.</summary>
internal sealed class StreamTable(SavedValues saved, Topic topic) : ISaved
{
    private readonly Dictionary<StreamId, KnownStream> _byId = []; // bound: the topic's streams
    private readonly Dictionary<long, KnownStream> _byNumber = []; // bound: the topic's streams
    private readonly HashSet<KnownStream> _moved = []; // bound: the topic's streams

    /// <summary>The place after the last routed message. Whoever moves it must call <see cref="OnMoved"/>.</summary>
    public Cursor Position { get; } = new(topic);

    public KnownStream this[long number] => _byNumber.GetValueOrDefault(number, KnownStream.Purged);

    public KnownStream? Find(StreamId id) => _byId.GetValueOrDefault(id);

    public KnownStream OnMoved(StreamId id)
    {
        KnownStream stream = Find(id) ?? Add(new KnownStream(saved.NextNumber(), id));
        if (_moved.Add(stream))
        {
            saved.State.SaveLater(this);
        }

        return stream;
    }

    /// <summary>Notes that a run which crashed may have passed on all messages before a place.</summary>
    public void MarkRepeats(Cursor end)
    {
        foreach ((StreamId id, CursorPosition position) in end.Positions)
        {
            Position.Set(id, Position.PositionOf(id));
            KnownStream stream = OnMoved(id);
            stream.RepeatsBelow = Math.Max(stream.RepeatsBelow, position.Next.Value + (position.MessagesTaken > 0 ? 1UL : 0));
        }
    }

    /// <summary>Forgets the streams that a purge has deleted. Returns whether there were any.</summary>
    public bool Purge(Func<KnownStream, bool> isPurged)
    {
        KnownStream[] gone = [.. _byId.Values.Where(isPurged)];
        foreach (KnownStream stream in gone)
        {
            stream.IsPurged = true;
            _byId.Remove(stream.Id);
            _byNumber.Remove(stream.Number);
            _moved.Remove(stream);
            Position.Forget(stream.Id);
            saved.Put(SavedKind.Stream, $"{stream.Number}", null);
        }

        return gone.Length > 0;
    }

    public void Save()
    {
        foreach (KnownStream stream in _moved)
        {
            CursorPosition position = Position.PositionOf(stream.Id);
            saved.Put(SavedKind.Stream, $"{stream.Number}", Binary.Write(writer =>
            {
                Write(writer, stream.Id.Digest);
                writer.Write(stream.Counter);
                writer.Write(stream.RepeatsBelow);
                writer.Write(position.Next.Value);
                Write(writer, position.Last);
                writer.Write(position.MessagesTaken);
            }));
        }

        _moved.Clear();
    }

    public KnownStream Restore(long number, BinaryReader reader)
    {
        KnownStream stream = Add(new(number, new StreamId(new Digest(reader.ReadExactly(Digest.Length)))));
        (stream.Counter, stream.RepeatsBelow) = (reader.ReadUInt64(), reader.ReadUInt64());
        Position.Set(
            stream.Id, new(new Sequence(reader.ReadUInt64()), new Digest(reader.ReadExactly(Digest.Length)), reader.ReadInt32()));
        return stream;
    }

    private static void Write(BinaryWriter writer, Digest digest)
    {
        Span<byte> bytes = stackalloc byte[Digest.Length];
        digest.CopyTo(bytes);
        writer.Write(bytes);
    }

    private KnownStream Add(KnownStream stream) => _byId[stream.Id] = _byNumber[stream.Number] = stream;
}
