using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>The highest record that one admin has published for each entry, and how far its streams have been read.</summary>
internal sealed class AdminRecords(string organisation)
{
    /// <summary>D7: how much one admin key may publish. Twice as much is allowed for taking rights away.</summary>
    public const long BytesMax = 64L * 1024 * 1024;

    /// <summary>A batch's statement and certificate take about this much.</summary>
    private const int BatchOverhead = 1024;

    private readonly Dictionary<EntryId, Judged> _records = [];
    private readonly Dictionary<StreamId, Sequence> _tips = [];

    // How far an earlier release had read, in the streams that this one has yet to read again.
    private readonly Dictionary<StreamId, Sequence> _outdatedTips = [];

    // D4: the client records that have lost, and whose keys no other record names. Each has its retirement's id.
    private readonly Dictionary<EntryId, DirectoryRecord> _replaced = [];

    public string Organisation => organisation;

    public int Count => _records.Count + _replaced.Count + _tips.Count;

    public long Bytes { get; private set; }

    /// <summary>The estimated bytes of all that is kept.</summary>
    public long Memory { get; private set; }

    public long Ignored { get; private set; }

    public bool IsOutdated => _outdatedTips.Count > 0;

    public IEnumerable<Slot> Tips =>
        SlotsOf(_tips).Where(tip => !_outdatedTips.ContainsKey(tip.Stream)).Concat(SlotsOf(_outdatedTips));

    /// <summary>All that is kept, whether or not it counts.</summary>
    public IEnumerable<DirectoryRecord> All => _replaced.Values.Concat(_records.Values.Select(one => one.Record));

    public static long CostOf(BatchStatement statement) => statement.Body.Length + BatchOverhead;

    public Sequence NextOf(StreamId stream) => _tips.TryGetValue(stream, out Sequence tip) ? tip.Following : default;

    public void Add(AdminPart part)
    {
        if (!part.IsOutdated)
        {
            Bytes = part.Bytes;
            Ignored = part.Ignored;
        }

        Dictionary<StreamId, Sequence> tips = part.IsOutdated ? _outdatedTips : _tips;
        foreach (Slot tip in part.Tips)
        {
            tips[tip.Stream] = tip.Sequence;
            if (_outdatedTips.TryGetValue(tip.Stream, out Sequence outdated) && outdated < NextOf(tip.Stream))
            {
                _outdatedTips.Remove(tip.Stream);
            }
        }

        foreach (DirectoryRecord record in part.Records)
        {
            Add(record);
        }
    }

    /// <summary>D3: returns the records that are within the organisation's names, or else the others.</summary>
    public IEnumerable<DirectoryRecord> Where(bool isAllowed, Ownership ownership, Organisation own) => _records.Values
        .Where(one => (one.IsAllowed ??= ownership.WhyNot(own, one.Record.Entry) is null) == isAllowed).Select(one => one.Record);

    public void ForgetJudgements()
    {
        foreach (Judged one in _records.Values)
        {
            one.IsAllowed = null;
        }
    }

    public IEnumerable<AdminPart> Parts(PublicKey admin)
    {
        AdminPart empty = new(admin, organisation, Bytes, Ignored, [], []);
        AdminPart outdated = empty with { Format = AdminPart.FirstFormat };
        return All.Chunk(AdminPart.RecordsMax).Select(records => empty with { Records = records })
            .Concat(SlotsOf(_tips).Chunk(1024).Select(tips => empty with { Tips = tips }))
            .Concat(SlotsOf(_outdatedTips).Chunk(1024).Select(tips => outdated with { Tips = tips }));
    }

    private static IEnumerable<Slot> SlotsOf(Dictionary<StreamId, Sequence> tips) =>
        tips.Select(tip => new Slot(tip.Key, tip.Value));

    private static EntryId? RetirementOf(DirectoryRecord record) =>
        NameProof.Of(record.Entry) is var (key, _) ? new EntryId(EntryKind.RetiredKey, record.Entry.Name, key) : null;

    private void Add(DirectoryRecord record)
    {
        DirectoryRecord? known = _records.GetValueOrDefault(record.Entry.Id)?.Record;
        if (!record.Beats(known))
        {
            RememberKey(loser: record, winner: known!);
            return;
        }

        _records[record.Entry.Id] = new Judged(record);
        Memory += RecordMemory.Of(record.Entry) - RecordMemory.Of(known?.Entry);
        if (RetirementOf(record) is { } id && _replaced.Remove(id, out DirectoryRecord? needless))
        {
            Memory -= RecordMemory.Of(needless.Entry);
        }

        if (known is not null)
        {
            RememberKey(loser: known, winner: record);
        }
    }

    private void RememberKey(DirectoryRecord loser, DirectoryRecord winner)
    {
#if PLANTED
        if (Planted.Is("replaced-key-loses-its-name"))
        {
            return;
        }
#endif
        if (RetirementOf(loser) is { } id && id != RetirementOf(winner) && !_records.ContainsKey(id)
            && _replaced.TryAdd(id, loser))
        {
            Memory += RecordMemory.Of(loser.Entry);
        }
    }

    private sealed class Judged(DirectoryRecord record)
    {
        public DirectoryRecord Record => record;

        public bool? IsAllowed { get; set; }
    }
}

/// <summary>Verified records of one admin, as a witness's journal and a client's copy hold them.</summary>
internal sealed record AdminPart(
    PublicKey Admin, string Organisation, long Bytes, long Ignored, IReadOnlyList<Slot> Tips,
    IReadOnlyList<DirectoryRecord> Records)
{
    public const byte FirstFormat = 1;
    public const int RecordsMax = 16;

    // With these numbers in place of a format, a part is a note of the party's own.
    public const byte RemovalNote = 128;
    public const byte KeptRetentionNote = 129;
    public const byte PromiseNote = 130;
    public const byte ConsentNote = 131;
    public const byte VoidNote = 132;
    public const byte OrderNote = 133;

    /// <summary>The directory format that the party understood when it read the records.</summary>
    public byte Format { get; init; } = DirectoryCodec.Format;

    /// <summary>The content of an <see cref="OrderNote"/>.</summary>
    public IReadOnlyList<BegunOrder> Orders { get; init; } = [];

    /// <summary>D6: whether an earlier release has read the records. It may have passed over some that have an effect now.</summary>
    public bool IsOutdated => Format < DirectoryCodec.Format;

    public static AdminPart OfNote(byte note) => new(default, "*", 0, 0, [], []) { Format = note };

    public static AdminPart? Parse(ReadOnlySpan<byte> bytes)
    {
        StatementReader reader = new(bytes);
        AdminPart part = new(
            reader.PublicKey(),
            DirectoryCodec.ReadName(ref reader),
            (long)reader.Sequence().Value,
            (long)reader.Sequence().Value,
            DirectoryCodec.ReadList(ref reader, ushort.MaxValue, DirectoryCodec.ReadSlot),
            DirectoryCodec.ReadList(ref reader, ushort.MaxValue, DirectoryCodec.ReadRecord));
        byte format = reader.IsComplete ? FirstFormat : reader.U8();
        IReadOnlyList<BegunOrder> orders = format == OrderNote ? DirectoryCodec.ReadList(ref reader, ushort.MaxValue, ReadOrder) : [];
        return reader.IsComplete ? part with { Format = format, Orders = orders } : null;

        static BegunOrder ReadOrder(ref StatementReader from) => new(DirectoryCodec.ReadName(ref from), from.Digest());
    }

    public byte[] Encode() => DirectoryCodec.Build(writer =>
    {
        writer.Key(Admin);
        writer.Name(Organisation);
        writer.Write(Bytes);
        writer.Write(Ignored);
        writer.List(Tips, writer.Slot);
        writer.List(Records, writer.Record);
        writer.Write(Format);
        if (Format == OrderNote)
        {
            writer.List(Orders, order =>
            {
                writer.Name(order.Topic);
                writer.Digest(order.Id);
            });
        }
    });
}
