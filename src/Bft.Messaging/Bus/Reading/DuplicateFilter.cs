using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Storage;
using PublicKey = Bft.Crypto.PublicKey;

namespace Bft.Messaging;

/// <summary>Remembers each sender's last message ids with the hashes of their payloads. Thread-safe.</summary>
/// <remarks>
/// An id is saved when its message is acknowledged. If it were saved on arrival, a crash would lose the message. The file
/// is a list of entries: 8 bytes of the sender's key, and 16 each of the id's hash and the payload's hash. Each key has a
/// window. When those of another organisation hold too many ids together, their greatest length is halved.
/// </remarks>
internal sealed class DuplicateFilter
{
    private const string Name = "ids";
    private const string CounterName = "counter";
    private const int EntryBytes = 40;

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Window> _windows = []; // bound: the window, for each client
    private readonly Dictionary<string, Share> _shares = new(StringComparer.Ordinal); // bound: the organisations
    private readonly HashSet<Entry> _known = []; // bound: those, and the messages that are not acknowledged yet
    private readonly Dictionary<(ulong Sender, UInt128 Id), int> _ids = []; // bound: the same
    private readonly Dictionary<Entry, List<LinkedListNode<CommitPoint>>?> _open = []; // bound: the same, times the streams
    private readonly List<Entry> _unsaved = []; // bound: the messages between two commits
    private readonly MessageBus _bus;
    private readonly Topic _topic;
    private readonly int _window;
    private readonly string? _folder;
    private long _savedCount;
    private ulong _counter; // the highest incarnation counter among the ids, in a cluster that can purge
    private ulong _savedCounter;

    /// <param name="bus">The bus.</param>
    /// <param name="topic">The topic that is read.</param>
    /// <param name="window">How many ids to remember for each sender.</param>
    /// <param name="folder">The folder of the cursor's ids, or null if there is no cursor.</param>
    public DuplicateFilter(MessageBus bus, Topic topic, int window, string? folder)
    {
        _bus = bus;
        _topic = topic;
        _window = window;
        _folder = folder;
        if (folder is null || !File.Exists(Path.Combine(folder, Name)))
        {
            return;
        }

        string counter = Path.Combine(folder, CounterName);
        if (File.Exists(counter) && BinaryPrimitives.TryReadUInt64LittleEndian(File.ReadAllBytes(counter), out _savedCounter))
        {
            _counter = _savedCounter;
        }

        // The file has only the beginning of each key. One that is no client's any more counts as unknown.
        ILookup<ulong, PublicKey> keys = bus.Client.Cluster.Directory.Clients.Select(client => client.Key)
            .Concat(bus.Client.Cluster.Clients.Select(client => client.Key))
            .Concat(bus.Client.Cluster.Directory.Organisations.SelectMany(one => one.Admins)).ToLookup(PrefixOf);
        using FileStream file = File.OpenRead(Path.Combine(folder, Name));
        byte[] bytes = new byte[EntryBytes];
        for (; file.ReadAtLeast(bytes, EntryBytes, throwOnEndOfStream: false) == EntryBytes; _savedCount++)
        {
            Entry entry = new(
                BinaryPrimitives.ReadUInt64LittleEndian(bytes),
                BinaryPrimitives.ReadUInt128LittleEndian(bytes.AsSpan(8)),
                BinaryPrimitives.ReadUInt128LittleEndian(bytes.AsSpan(24)));
            if (TryAdd(entry))
            {
                Remember(entry, keys[entry.Sender].FirstOrDefault());
            }
        }
    }

    /// <summary>Returns false for a duplicate. Otherwise it marks a message whose id came before with another payload.</summary>
    public bool Admit(ReceivedMessage message)
    {
        if (EntryOf(message) is not { } entry)
        {
            return true;
        }

        lock (_gate)
        {
            _counter = Math.Max(_counter, message.Bus.Client.HasDirectory() ? message.Counter : 0);
            message.IsIdReused = _ids.ContainsKey((entry.Sender, entry.Id));
            return TryAdd(entry) && _open.TryAdd(entry, null);
        }
    }

    /// <summary>Holds the ack of a duplicate until its first copy is done, because that copy may yet expire unhandled.</summary>
    /// <returns>False if the first copy is done, or an earlier duplicate keeps the cursor before this one.</returns>
    public bool TryHold(ReceivedMessage duplicate, LinkedListNode<CommitPoint> ack)
    {
        Entry entry = EntryOf(duplicate)!.Value;
        lock (_gate)
        {
            if (!_open.TryGetValue(entry, out List<LinkedListNode<CommitPoint>>? held)
                || held?.Exists(other => other.Value.Stream == ack.Value.Stream) == true)
            {
                return false;
            }

            _open[entry] = [.. held ?? [], ack];
            return true;
        }
    }

    /// <summary>Call it once for each message that was admitted, when it is done. Returns the acks that were held for it.</summary>
    public IReadOnlyList<LinkedListNode<CommitPoint>> OnDone(ReceivedMessage message)
    {
        if (EntryOf(message) is not { } entry)
        {
            return [];
        }

        lock (_gate)
        {
            if (!_open.Remove(entry, out List<LinkedListNode<CommitPoint>>? held))
            {
                return []; // The message was purged while it was handled.
            }

            Remember(entry, message.Sender);
            if (_folder is not null)
            {
                _unsaved.Add(entry);
            }

            return held ?? [];
        }
    }

    /// <summary>Makes the ids durable. Call it before the cursor moves past their messages.</summary>
    public void Save()
    {
        lock (_gate)
        {
            if (_unsaved.Count == 0)
            {
                return;
            }

            if (_savedCounter < _counter)
            {
                DurableFile.Replace(_folder!, CounterName, [BitConverter.GetBytes(_counter)]);
                _savedCounter = _counter;
            }

            if (_savedCount == 0 || _savedCount > (2L * _known.Count) + 1024)
            {
                Entry[] all = [.. _windows.Values.SelectMany(window => window.Entries)];
                DurableFile.Replace(_folder!, Name, [.. all.Chunk(1 << 16).Select(Encode)]);
                _savedCount = all.Length;
            }
            else
            {
                // Writing at a whole entry also replaces what a crash left of one.
                using IDiskFile file = FileDisk.At(_folder!).Open(Name);
                file.Write(_savedCount * EntryBytes, [Encode([.. _unsaved])]);
                file.Flush();
                _savedCount += _unsaved.Count;
            }

            _unsaved.Clear();
        }
    }

    /// <summary>Forgets the ids if all their messages are purged. Otherwise the old ones leave the window as usual.</summary>
    public void Purge(ulong counter)
    {
        lock (_gate)
        {
            if (_counter > counter)
            {
                return;
            }

            _windows.Clear();
            _shares.Clear();
            _unsaved.Clear();
            _open.Clear();
            _known.Clear();
            _known.TrimExcess();
            _ids.Clear();
            _ids.TrimExcess();
            if (_savedCount > 0)
            {
                FileDisk.At(_folder!).DeleteIfPresent(Name);
                _savedCount = 0;
            }
        }
    }

    private static ulong PrefixOf(PublicKey key) =>
        BinaryPrimitives.ReadUInt64LittleEndian(Convert.FromHexString(key.ToString().AsSpan(0, 16)));

    private static Entry? EntryOf(ReceivedMessage message) => message is { Envelope.Id: { } id, Error: null }
        ? new Entry(
            PrefixOf(message.Sender),
            BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes($"{message.Sender}{id}"))),
            BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData((message.Manifest?.Hashes ?? message.Payload).Span)))
        : null;

    private static ReadOnlyMemory<byte> Encode(Entry[] entries)
    {
        byte[] bytes = new byte[entries.Length * EntryBytes];
        for (int i = 0; i < entries.Length; i++)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(i * EntryBytes), entries[i].Sender);
            BinaryPrimitives.WriteUInt128LittleEndian(bytes.AsSpan((i * EntryBytes) + 8), entries[i].Id);
            BinaryPrimitives.WriteUInt128LittleEndian(bytes.AsSpan((i * EntryBytes) + 24), entries[i].Payload);
        }

        return bytes;
    }

    private bool TryAdd(Entry entry)
    {
        bool isNew = _known.Add(entry);
        _ids[(entry.Sender, entry.Id)] = _ids.GetValueOrDefault((entry.Sender, entry.Id)) + (isNew ? 1 : 0);
        return isNew;
    }

    private void Remember(Entry entry, PublicKey key)
    {
        if (!_windows.TryGetValue(entry.Sender, out Window? window))
        {
            window = _windows[entry.Sender] = new Window(new Queue<Entry>(), ShareOf(key));
        }

        window.Entries.Enqueue(entry);
        window.Share?.Count += 1;
        Trim(window);
        long limit = Math.Max(4L * _window, _bus.Options.IdsPerOrganisation);
        if (window.Share is { LengthMax: > 1 } share && share.Count > limit)
        {
            Shorten(share, limit);
        }
    }

    private Share? ShareOf(PublicKey key)
    {
        if (_bus.Client.ForeignSenderOf(key) is not { } sender)
        {
            return null;
        }

        return _shares.TryGetValue(sender, out Share? share) ? share : _shares[sender] = new(sender) { LengthMax = _window };
    }

    private void Shorten(Share share, long limit)
    {
        Window[] windows = [.. _windows.Values.Where(window => window.Share == share)];
        share.LengthMax = Math.Max(1, windows.Max(window => window.Entries.Count) / 2);
        foreach (Window window in windows)
        {
            Trim(window);
            window.Entries.TrimExcess();
        }

        _bus.Report(BusNoticeKind.WindowShortened, _topic, null, FormattableString.Invariant(
            $"DuplicateWindow is now {share.LengthMax} for {share.Sender}, who together exceeded the limit of {limit} ids."));
    }

    private void Trim(Window window)
    {
        while (window.Entries.Count > (window.Share?.LengthMax ?? _window))
        {
            Entry oldest = window.Entries.Dequeue();
            window.Share?.Count -= 1;
            if (_known.Remove(oldest) && --_ids[(oldest.Sender, oldest.Id)] == 0)
            {
                _ids.Remove((oldest.Sender, oldest.Id));
            }
        }
    }

    private readonly record struct Entry(ulong Sender, UInt128 Id, UInt128 Payload);

    private sealed record Window(Queue<Entry> Entries, Share? Share);

    /// <summary>The windows of another organisation.</summary>
    private sealed class Share(string sender)
    {
        public string Sender => sender;

        public long Count { get; set; }

        public int LengthMax { get; set; }
    }
}
