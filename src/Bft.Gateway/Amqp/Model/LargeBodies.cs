using Bft.Client;
using Bft.Crypto;

namespace Bft.Gateway.Amqp;

/// <summary>Knows where the parts of a virtual host's large messages are. Queues hold only the message that ends them.</summary>
/// <remarks>
/// A body is open from its first part until that manifest is routed, and then stays for as long as a queue holds the manifest.
/// Its parts are needed all that time, so the witnesses must not be told that they are done.
/// </remarks>
internal sealed class LargeBodies(VirtualHost host)
{
    private const int OpenPerPublisherMax = 256;
    private const long OpenMsMax = 60 * 60 * 1000;

    // bound: the keys that may publish, times OpenPerPublisherMax
    private readonly Dictionary<PublicKey, OrderedDictionary<string, Body>> _open = [];
    private readonly Dictionary<MessagePosition, Body> _byManifest = []; // bound: the queued messages, and one second's

    public bool IsAnyQueued => _byManifest.Count > 0;

    /// <summary>The positions of all parts that may still be read.</summary>
    public IEnumerable<MessagePosition> Needed =>
        _open.Values.SelectMany(bodies => bodies.Values).Concat(_byManifest.Values).SelectMany(body => body.Positions);

    /// <summary>Returns the positions of a queued message's parts, in their order.</summary>
    public MessagePosition[] PartsOf(MessagePosition manifest) => [.. _byManifest.GetValueOrDefault(manifest)?.Positions ?? []];

    public void OnPart(PublicKey publisher, string transfer, int number, int bytes, QueuedMessage part)
    {
        OrderedDictionary<string, Body> bodies = OpenOf(publisher);
        if (!bodies.TryGetValue(transfer, out Body? body))
        {
            if (bodies.Count == OpenPerPublisherMax)
            {
                bodies.GetAt(0).Value.Delete();
                bodies.RemoveAt(0);
            }

            body = bodies[transfer] = new Body(host, host.Saved.NextNumber(), publisher, transfer);
        }

        // A publisher that begins a new stream may repeat a part.
        if (body.Parts.TryAdd(number, part))
        {
            body.Bytes += bytes;
            body.OnChanged();
        }
    }

    /// <summary>Ends an open body. Unless its parts make up the length, it gives them back and returns false.</summary>
    public bool TryComplete(PublicKey publisher, string transfer, long? length, QueuedMessage manifest, out IList<QueuedMessage> parts)
    {
        parts = [];
        if (_open.GetValueOrDefault(publisher) is not { } bodies || !bodies.Remove(transfer, out Body? body))
        {
            return length == 0;
        }

        if (body.Bytes != length || body.Parts.Keys[^1] != body.Parts.Count - 1)
        {
            parts = body.Parts.Values;
            body.Delete();
            return false;
        }

        body.Manifest = manifest;
        body.OnChanged();
        _byManifest[manifest.Position] = body;
        return true;
    }

    /// <summary>Notes that a queue has taken a message, or has let go of it.</summary>
    public void Count(MessagePosition message, bool isSaved, int change)
    {
        if (_byManifest.TryGetValue(message, out Body? body))
        {
            body.Holders += change;
            body.SavedHolders += isSaved ? change : 0;
            body.OnChanged();
        }
    }

    /// <summary>Forgets the bodies that no queue holds, and those whose sender has given up.</summary>
    public void Prune()
    {
        foreach ((MessagePosition manifest, Body body) in _byManifest)
        {
            if (body.Holders == 0 || body.Manifest!.Stream.IsPurged)
            {
                _byManifest.Remove(manifest);
                body.Delete();
            }
        }

        foreach ((PublicKey publisher, OrderedDictionary<string, Body> bodies) in _open)
        {
            foreach (Body body in bodies.Values.Where(IsGivenUp).ToArray())
            {
                bodies.Remove(body.Transfer);
                body.Delete();
            }

            if (bodies.Count == 0)
            {
                _open.Remove(publisher);
            }
        }
    }

    public void Restore(long number, BinaryReader reader)
    {
        Body body = new(host, number, new PublicKey(Convert.FromHexString(reader.ReadString())), reader.ReadString())
        {
            Bytes = reader.Read7BitEncodedInt64(),
            SavedHolders = reader.Read7BitEncodedInt(),
            Manifest = reader.ReadBoolean() ? ReadPosition(reader) : null,
        };
        body.Holders = body.SavedHolders;
        while (!reader.IsAtEnd())
        {
            body.Parts[reader.Read7BitEncodedInt()] = ReadPosition(reader);
        }

        if (body.Manifest is null)
        {
            OpenOf(body.Publisher)[body.Transfer] = body;
        }
        else if (!_byManifest.TryAdd(body.Manifest.Position, body))
        {
            body.Delete(); // Only the positions of purged streams can be alike.
        }
    }

    private static void WritePosition(BinaryWriter writer, QueuedMessage message)
    {
        writer.Write7BitEncodedInt64(message.Stream.Number);
        writer.Write7BitEncodedInt64((long)message.Sequence);
        writer.Write7BitEncodedInt(message.Index);
    }

    private QueuedMessage ReadPosition(BinaryReader reader) =>
        new(host.Streams[reader.Read7BitEncodedInt64()], (ulong)reader.Read7BitEncodedInt64(), reader.Read7BitEncodedInt());

    private OrderedDictionary<string, Body> OpenOf(PublicKey publisher) =>
        _open.TryGetValue(publisher, out OrderedDictionary<string, Body>? bodies) ? bodies : _open[publisher] = new(StringComparer.Ordinal);

    /// <summary>While the queues are full, the manifest may be waiting at the witnesses.</summary>
    private bool IsGivenUp(Body body)
    {
        if (host.Room.IsFull)
        {
            body.ChangedAt = host.Now;
        }

        return host.Now - body.ChangedAt > OpenMsMax;
    }

    private sealed class Body(VirtualHost host, long number, PublicKey publisher, string transfer) : ISaved
    {
        public PublicKey Publisher => publisher;

        public string Transfer => transfer;

        public SortedList<int, QueuedMessage> Parts { get; } = []; // bound: the parts of the largest body

        public IEnumerable<MessagePosition> Positions => Parts.Values.Where(part => !part.Stream.IsPurged).Select(part => part.Position);

        public long Bytes { get; set; }

        public QueuedMessage? Manifest { get; set; }

        public int Holders { get; set; }

        /// <summary>Those that outlive a restart.</summary>
        public int SavedHolders { get; set; }

        public long ChangedAt { get; set; } = host.Now;

        public void OnChanged()
        {
            ChangedAt = host.Now;
            host.Saved.State.SaveLater(this);
        }

        public void Delete()
        {
            host.Saved.State.CancelSave(this);
            host.Saved.Put(SavedKind.LargeBody, $"{number}", null);
        }

        public void Save() => host.Saved.Put(SavedKind.LargeBody, $"{number}", Binary.Write(writer =>
        {
            writer.Write(publisher.ToString());
            writer.Write(transfer);
            writer.Write7BitEncodedInt64(Bytes);
            writer.Write7BitEncodedInt(SavedHolders);
            writer.Write(Manifest is not null);
            if (Manifest is not null)
            {
                WritePosition(writer, Manifest);
            }

            foreach ((int part, QueuedMessage position) in Parts)
            {
                writer.Write7BitEncodedInt(part);
                WritePosition(writer, position);
            }
        }));
    }
}
