using System.Text;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>A record of the directory as the checkers read it. Its signature and its proof are valid.</summary>
internal sealed record SeenRecord(Slot Slot, PublicKey Signer, string Organisation, int Kind, ulong Version, string Name)
{
    public const int Client = 1;
    public const int Topic = 2;
    public const int Retired = 4;
    public const int Purge = 5;
    public const int Closing = 6;
    public const int Promise = 7;
    public const int Consumers = 8;
    public const int Order = 9;
    public const int Confirmation = 11;
    public const int Removed = 0x80;
    public const int ClosedRemoval = 226;

    public PublicKey Key { get; init; }

    /// <summary>Whether a topic's entry has a retention.</summary>
    public bool HasLimit { get; init; }

    /// <summary>The id of an order.</summary>
    public Digest OrderId { get; init; }

    /// <summary>The age of a promise, or 0 if it holds for ever.</summary>
    public ulong Seconds { get; init; }

    public string[] Publishers { get; init; } = [];

    public string[] Readers { get; init; } = [];

    /// <summary>Whether it removes a topic, and lets no wider entry apply.</summary>
    public bool StaysClosed { get; init; }

    /// <summary>The whole record in hexadecimal, which sorts as its bytes do.</summary>
    public string Bytes { get; init; } = "";
}

/// <summary>All that was published to the directory, and how far it has come. <see cref="SameRules"/> keeps it current.</summary>
internal sealed class ChangeLedger(RunFacts facts)
{
    private readonly Dictionary<(int Witness, StreamId Stream), Sequence> _ends = [];

    public List<VerifiedBatch> Batches { get; } = [];

    public List<SeenRecord> Records { get; } = [];

    /// <summary>The changes whose commands have returned, with the epoch of their confirmations.</summary>
    public List<(Slot Slot, int Admin, uint Epoch)> Completed { get; } = [];

    /// <summary>The rules that follow from what each party has read.</summary>
    public Dictionary<int, OwnRules> Rules { get; } = [];

    public void OnRecorded(int witness, Slot tip) => _ends[(witness, tip.Stream)] = tip.Sequence.Following;

    public bool IsCertified(Slot slot) => Enumerable.Range(0, facts.Plan.AllWitnesses).Any(witness => Has(witness, slot));

    /// <summary>R5: tells whether f + 1 members of some committee store a batch, so that a client can read it.</summary>
    public bool IsReadable(VerifiedBatch batch) => Enumerable.Range(0, facts.Plan.Changes + 1)
        .Select(epoch => facts.MembersOf((uint)epoch)!)
        .Any(all => all.Members.Count(member => facts.StoredTip(member, batch.Reference.Stream)?.Sequence >= batch.Sequence)
            > all.FaultyMax);

    /// <summary>Tells whether the directory, as a witness has read it, keeps a tenant from publishing.</summary>
    public bool Refuses(int witness, StreamHeader stream) => facts.IsTenant(stream.Publisher)
        ? Rules.GetValueOrDefault(witness)?.RightOf(stream.Publisher, stream.Topic).MayPublish != true
        : stream.Topic.Name == "$bft/directory" && Rules.GetValueOrDefault(witness) is { Organisations.Count: > 0 } rules
            && !rules.IsAdmin(stream.Publisher);

    /// <summary>X1: tells whether a stream is closed, as a witness has read the directory.</summary>
    public bool IsClosedAt(int witness, StreamHeader stream) =>
        Rules.GetValueOrDefault(witness)?.ClosedUpTo(stream.Topic) >= stream.Incarnation.Counter;

    /// <summary>X1: tells whether a certified change closes a stream.</summary>
    public bool IsClosed(StreamId stream) =>
        facts.Sightings.AnyOf(stream) is { } seen && HighestClosingOf(seen.Topic.Name) >= Math.Max(1, (ulong)(seen.Incarnation >> 64));

    /// <summary>X1: returns the highest counter up to which a certified change has closed a topic, or 0.</summary>
    public ulong HighestClosingOf(string topic) => Records
        .Where(record => record.Kind == SeenRecord.Closing && record.Name == topic && IsCertified(record.Slot))
        .Select(record => record.Version).DefaultIfEmpty().Max();

    public void Add(VerifiedBatch batch, byte[] message)
    {
        Batches.Add(batch);
        PublicKey signer = batch.Statement.Statement.Header.Publisher;
        if (!facts.Signatures.Verify(signer, message.AsSpan(..^64), new Signature(message.AsSpan(^64))))
        {
            return;
        }

        ByteReader reader = new(message.AsSpan(48));
        string organisation = ReadName(ref reader);
        reader.U64();
        for (int left = reader.U16(); left > 0; left--)
        {
            int before = reader.Left;
            SeenRecord record = new(batch.Reference.Slot, signer, organisation, reader.U8(), reader.U64(), ReadName(ref reader));
            bool isProven = true;
            if (record.Kind is SeenRecord.Client or SeenRecord.Retired)
            {
                record = record with { Key = new PublicKey(reader.Take(32)) };
                byte[] name = Encoding.UTF8.GetBytes(record.Name);
                byte[] agreed = [.. "bft.name\0\0\0\0\0\0\0\u0001"u8, .. message.AsSpan(16, 32), (byte)name.Length, 0, .. name];
                isProven = facts.Signatures.Verify(record.Key, agreed, reader.Signature());
            }
            else if (record.Kind == SeenRecord.Topic)
            {
                record = record with { Publishers = ReadNames(ref reader), Readers = ReadNames(ref reader) };
                record = record with { HasLimit = reader.Take(3 * 8).ContainsAnyExcept((byte)0) };
            }
            else if (record.Kind == SeenRecord.ClosedRemoval)
            {
                record = record with { Kind = SeenRecord.Topic + SeenRecord.Removed, StaysClosed = true };
            }
            else if (record.Kind == SeenRecord.Consumers)
            {
                record = record with { Readers = ReadNames(ref reader) };
            }
            else if (record.Kind == SeenRecord.Promise)
            {
                record = record with { Seconds = reader.U64() };
                reader.Take(record.Name.StartsWith(OwnRules.OrderPrefix, StringComparison.Ordinal) ? 32 : 0);
            }
            else if (record.Kind == SeenRecord.Order)
            {
                record = record with { OrderId = ReadOrder(ref reader, message) };
            }

            reader.Take(record.Kind == SeenRecord.Client ? 3 * 8 : 0);
            if (isProven)
            {
                Records.Add(record with { Bytes = Convert.ToHexString(message.AsSpan(^before..^reader.Left)) });
            }
        }
    }

    private static string ReadName(ref ByteReader reader) => Encoding.UTF8.GetString(reader.Take(reader.U16()));

    /// <summary>Reads a genesis, the wanted charter and the former orderers, and returns the order's id.</summary>
    private static Digest ReadOrder(ref ByteReader reader, byte[] message)
    {
        int before = reader.Left;
        reader.Take(48);
        ReadName(ref reader);
        reader.U64();
        reader.Take(32 * (reader.U8() + 1));
        Digest id = Sha256.Hash(message.AsSpan(^before..^reader.Left));
        reader.Signature();
        reader.U64();
        reader.Take(32 * reader.U8());
        reader.Take(32 * reader.U16());
        return id;
    }

    private static string[] ReadNames(ref ByteReader reader)
    {
        string[] names = new string[reader.U16()];
        for (int i = 0; i < names.Length; i++)
        {
            names[i] = ReadName(ref reader);
        }

        return names;
    }

    private bool Has(int witness, Slot slot) => _ends.GetValueOrDefault((witness, slot.Stream)) > slot.Sequence;
}
