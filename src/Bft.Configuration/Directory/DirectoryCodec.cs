using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>The bytes of records and organisations, as docs/design/wire.md describes them.</summary>
internal static class DirectoryCodec
{
    /// <summary>Raise it with each new kind of record, so that an upgraded party reads again what it has ignored.</summary>
    public const byte Format = 3;

    public const int NamesMax = 256;

    private const int RemovalBit = 0x80;
    private const int PurgedTopicRemoval = 0xC2;
    private const int ClosedTopicRemoval = 0xE2;
    private const long SecondsMax = 36_500L * 24 * 60 * 60;

    public delegate T ReadItem<T>(ref StatementReader reader);

    /// <summary>Returns the first format that has a record. A party of an earlier one ignores the whole change that contains it.</summary>
    public static int FormatOf(DirectoryRecord record) => record.Entry.Id.Kind switch
    {
        _ when record.Entry is Removal { StaysClosed: true } => 3,
        < EntryKind.Consumers => 1,
        < EntryKind.Subjects => 2,
        <= EntryKind.Acceptance => 3,
        var kind => throw new ArgumentOutOfRangeException(nameof(record), $"Name the format of the kind {kind} here."),
    };

    public static byte[] Build(Action<BinaryWriter> write)
    {
        using MemoryStream bytes = new();
        using BinaryWriter writer = new(bytes);
        write(writer);
        return bytes.ToArray();
    }

    public static byte[] Encode(DirectoryRecord record) => Build(writer => writer.Record(record));

    public static bool AreEqual(DirectoryEntry one, DirectoryEntry? other) =>
        other is not null && Encode(new DirectoryRecord(one, 0)).AsSpan().SequenceEqual(Encode(new DirectoryRecord(other, 0)));

    public static byte[] Encode(IReadOnlyList<Organisation> organisations) => organisations.Count == 0 ? [] : Build(writer =>
    {
        Organisation[] sorted = [.. organisations.OrderBy(one => one.Name, StringComparer.Ordinal)];
        writer.List(sorted, one =>
        {
            writer.Name(one.Name);
            writer.List(one.Admins, writer.Key);
            writer.List(one.Topics, writer.Name);
            writer.Numbers(one.ClientsMax, one.TopicsMax, one.Weight, one.MessagesPerSecond, one.BytesPerSecond, one.RetainBytes);
        });
        if (sorted.Any(one => one.Orderer is not null))
        {
            foreach (Organisation one in sorted)
            {
                PublicKey[] orderers = one.Orderer is { } key ? [key] : [];
                writer.List(orderers, writer.Key);
            }
        }
    });

    /// <summary>Returns null if the bytes are malformed.</summary>
    public static IReadOnlyList<Organisation>? ReadOrganisations(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        List<Organisation> read = bytes.IsEmpty ? [] : ReadList(ref reader, Organisation.CountMax, ReadOrganisation);
        bool hasOrderers = !reader.IsComplete;
        for (int place = 0; hasOrderers && place < read.Count; place++)
        {
            read[place] = read[place] with { Orderer = reader.Count16(1) == 1 ? reader.PublicKey() : null };
        }

        bool isCanonical = hasOrderers == read.Exists(one => one.Orderer is not null);
        return reader.IsComplete && isCanonical && read.DistinctBy(one => one.Name, StringComparer.Ordinal).Count() == read.Count ? read : null;
    }

    public static void Record(this BinaryWriter writer, DirectoryRecord record)
    {
        writer.Write((byte)(record.Entry is Removal { StaysClosed: true } ? ClosedTopicRemoval
            : record.Entry is Removal { HasPurged: true } ? PurgedTopicRemoval
            : (int)record.Entry.Id.Kind | (record.Entry is Removal ? RemovalBit : 0)));
        writer.Write(record.Version);
        writer.Name(record.Entry.Name);
        if (NameProof.Of(record.Entry) is var (key, proof))
        {
            writer.Key(key);
            writer.Signature(proof);
        }

        switch (record.Entry)
        {
            case DirectoryClient client:
                writer.Numbers(client.Weight, client.MessagesPerSecond, client.BytesPerSecond);
                break;
            case DirectoryTopic topic:
                writer.List(topic.Publishers, writer.Name);
                writer.List(topic.Readers, writer.Name);
                writer.Numbers(topic.RetainBytes, SecondsOf(topic.RetainAge), SecondsOf(topic.RetainHistoryAge));
                break;
            case DirectoryGroup group:
                writer.List(group.Members, writer.Name);
                writer.List(group.Readers, writer.Name);
                break;
            case TopicConsumers held:
                writer.List(held.Consumers, writer.Name);
                break;
            case TopicSubjects taken:
                writer.List(taken.Subjects, one =>
                {
                    writer.Name(one.Consumer);
                    writer.Name(one.Pattern);
                });
                break;
            case TopicOrder order:
                StatementWriter charters = new(new byte[order.Genesis.Length + order.Wanted.Length]);
                order.Genesis.Write(ref charters);
                order.Wanted.Write(ref charters);
                writer.Write(charters.Written);
                writer.List(order.Former, writer.Key);
                break;
            case OwnerAcceptance acceptance:
                writer.Write(acceptance.IsAccepted);
                break;
            case TopicPromise promise:
                writer.Numbers(SecondsOf(promise.Promise.Age));
                if (BuiltInTopics.OrderedBy(promise.Name) is not null)
                {
                    writer.Digest(promise.Order);
                }

                break;
            default:
                break;
        }
    }

    public static DirectoryRecord ReadRecord(ref StatementReader reader)
    {
        (byte first, ulong version, string name) = (reader.U8(), reader.U64(), ReadName(ref reader));
        DirectoryEntry entry = (EntryKind)first switch
        {
            EntryKind.Client => new DirectoryClient(name, reader.PublicKey(), reader.Signature())
            {
                Weight = (int)(ReadNumber(ref reader, ClientEntry.WeightMax) ?? 0),
                MessagesPerSecond = ReadNumber(ref reader),
                BytesPerSecond = ReadNumber(ref reader),
            },
            EntryKind.Topic => new DirectoryTopic(name, ReadNames(ref reader), ReadNames(ref reader))
            {
                RetainBytes = ReadNumber(ref reader),
                RetainAge = ReadAge(ref reader),
                RetainHistoryAge = ReadAge(ref reader),
            },
            EntryKind.Group => new DirectoryGroup(name, ReadNames(ref reader)) { Readers = ReadNames(ref reader) },
            EntryKind.RetiredKey => new RetiredKey(name, reader.PublicKey(), reader.Signature()),
            EntryKind.Purge => new TopicPurge(name),
            EntryKind.Closing => new TopicClosing(name),
            EntryKind.Confirmation => new Confirmation(name),
            EntryKind.Acceptance => new OwnerAcceptance(name, reader.Flag()),
            EntryKind.Promise => new TopicPromise(name, new AppendOnlyPromise(version, ReadAge(ref reader)))
            {
                Order = BuiltInTopics.OrderedBy(name) is null ? default : reader.Digest(),
            },
            EntryKind.Consumers => new TopicConsumers(name, ReadList(ref reader, TopicConsumers.CountMax, ReadName)),
            EntryKind.Subjects => new TopicSubjects(name, ReadList(
                ref reader, TopicSubjects.CountMax,
                static (ref StatementReader from) => new GroupSubject(ReadName(ref from), ReadName(ref from)))),
            EntryKind.Order when OrderGenesis.Read(ref reader) is { } genesis => new TopicOrder(
                name, genesis, Charter.Read(ref reader),
                ReadList(ref reader, TopicOrder.FormerMax, static (ref StatementReader from) => from.PublicKey())),
            (EntryKind)PurgedTopicRemoval => new Removal(EntryKind.Topic, name) { HasPurged = true },
            (EntryKind)ClosedTopicRemoval => new Removal(EntryKind.Topic, name) { HasPurged = true, StaysClosed = true },
            _ => new Removal((EntryKind)(first ^ RemovalBit), name),
        };
        reader.Require(entry is not Removal { Kind: (< EntryKind.Client or > EntryKind.Group) and not EntryKind.Order }
            && version <= Sequence.MaxValue);
        return new DirectoryRecord(entry, version);
    }

    public static void List<T>(this BinaryWriter writer, IReadOnlyList<T> items, Action<T> write)
    {
        writer.Write(checked((ushort)items.Count));
        foreach (T item in items)
        {
            write(item);
        }
    }

    public static List<T> ReadList<T>(ref StatementReader reader, int countMax, ReadItem<T> read)
    {
        List<T> items = [];
        for (int left = reader.Count16(countMax); left > 0 && !reader.IsFailed; left--)
        {
            items.Add(read(ref reader));
        }

        return items;
    }

    public static void Name(this BinaryWriter writer, string name)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(name);
        writer.Write(checked((ushort)bytes.Length));
        writer.Write(bytes);
    }

    public static string ReadName(ref StatementReader reader) => reader.Topic().ToString();

    public static void Key(this BinaryWriter writer, PublicKey key)
    {
        Span<byte> bytes = stackalloc byte[PublicKey.Length];
        key.CopyTo(bytes);
        writer.Write(bytes);
    }

    public static void Digest(this BinaryWriter writer, Digest digest)
    {
        Span<byte> bytes = stackalloc byte[Crypto.Digest.Length];
        digest.CopyTo(bytes);
        writer.Write(bytes);
    }

    public static void Signature(this BinaryWriter writer, Signature signature)
    {
        Span<byte> bytes = stackalloc byte[Crypto.Signature.Length];
        signature.CopyTo(bytes);
        writer.Write(bytes);
    }

    public static void Slot(this BinaryWriter writer, Slot slot)
    {
        writer.Digest(slot.Stream.Digest);
        writer.Write(slot.Sequence.Value);
    }

    public static Slot ReadSlot(ref StatementReader reader) => new(new StreamId(reader.Digest()), reader.Sequence());

    private static void Numbers(this BinaryWriter writer, params ReadOnlySpan<long?> numbers)
    {
        foreach (long? number in numbers)
        {
            writer.Write(number ?? 0);
        }
    }

    private static long? SecondsOf(TimeSpan? age) => age is { } time ? (long)Math.Ceiling(time.TotalSeconds) : null;

    private static List<string> ReadNames(ref StatementReader reader) => ReadList(ref reader, NamesMax, ReadName);

    private static TimeSpan? ReadAge(ref StatementReader reader) =>
        ReadNumber(ref reader, SecondsMax) is { } seconds ? TimeSpan.FromSeconds(seconds) : null;

    private static long? ReadNumber(ref StatementReader reader, long max = long.MaxValue)
    {
        ulong number = reader.U64();
        reader.Require(number <= (ulong)max);
        return number == 0 || reader.IsFailed ? null : (long)number;
    }

    private static Organisation ReadOrganisation(ref StatementReader reader) => new(
        ReadName(ref reader),
        ReadList(ref reader, Organisation.AdminsMax, static (ref StatementReader from) => from.PublicKey()),
        ReadList(ref reader, Organisation.PatternsMax, ReadName))
    {
        ClientsMax = (int)(ReadNumber(ref reader, Organisation.EntriesMax) ?? 0),
        TopicsMax = (int)(ReadNumber(ref reader, Organisation.EntriesMax) ?? 0),
        Weight = (int?)ReadNumber(ref reader, ClientEntry.WeightMax),
        MessagesPerSecond = ReadNumber(ref reader),
        BytesPerSecond = ReadNumber(ref reader),
        RetainBytes = ReadNumber(ref reader),
    };
}
