using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Configuration;

/// <summary>One line of the directory's history.</summary>
/// <param name="Signer">The key that published it.</param>
/// <param name="Time">The time that the signer claims, or null if the message is malformed.</param>
/// <param name="Entry">What it sets or removes, or null if the message is malformed.</param>
/// <param name="Problem">A sentence that says why it is ignored, or null if it is valid.</param>
public sealed record DirectoryEvent(PublicKey Signer, DateTimeOffset? Time, DirectoryEntry? Entry, string? Problem);

/// <summary>
/// D1 to D4: turns the batches of the directory's topic into a <see cref="ClusterDirectory"/>. It keeps each admin's
/// records apart, so that removing an admin voids exactly those. One thread at a time may use it.
/// </summary>
internal sealed class DirectoryState(ClusterId cluster, ClusterLimits limits, ISignatureScheme scheme)
{
    private readonly Dictionary<PublicKey, AdminRecords> _admins = []; // bound: the admins, and the bytes that D7 allows each
    private readonly Dictionary<string, OrganisationEntries> _entries = new(StringComparer.Ordinal);
    private readonly HashSet<string> _changed = new(StringComparer.Ordinal);

    public Ownership Ownership { get; private set; } = Ownership.None;

    public Promises Promises { get; private set; } = Promises.None;

    public VoidRecords Void { get; private set; } = VoidRecords.None;

    public OrderHistory Orders { get; private set; } = OrderHistory.None;

    /// <summary>Whether <see cref="Evaluate"/> would return something new.</summary>
    public bool HasChanged { get; private set; }

    /// <summary>The last batch that was read in each stream of an admin.</summary>
    public IEnumerable<Slot> Tips => _admins.Values.SelectMany(admin => admin.Tips);

    /// <summary>The records and malformed messages of present admins that were ignored when they were read.</summary>
    public long Ignored => _admins.Values.Sum(admin => admin.Ignored);

    /// <inheritdoc cref="AdminPart.IsOutdated"/>
    public bool IsOutdated => _admins.Values.Any(admin => admin.IsOutdated);

    public Sequence NextOf(StreamHeader stream) => _admins.GetValueOrDefault(stream.Publisher)?.NextOf(stream.Id) ?? default;

    /// <summary>Returns the number of an organisation's records and streams, all of which an evaluation looks at.</summary>
    public int SizeOf(string organisation) => AdminsOf(organisation).Sum(admin => admin.Count);

    public long MemoryOf(string organisation) => AdminsOf(organisation).Sum(admin => admin.Memory);

    public IEnumerable<Slot> TipsOf(string? organisation) => AdminsOf(organisation).SelectMany(admin => admin.Tips);

    public long BytesOf(PublicKey admin) => _admins.GetValueOrDefault(admin)?.Bytes ?? 0;

    /// <summary>
    /// D2: voids the records of keys that are no longer admins. Those of new admins must be read from the beginning.
    /// </summary>
    /// <returns>What <see cref="TryRestore"/> needs to void them too.</returns>
    public AdminPart[] Use(Ownership ownership)
    {
        Ownership = ownership;
        HasChanged = true;
        _entries.Clear();
        _changed.UnionWith(ownership.Organisations.Select(one => one.Name));
        foreach (AdminRecords admin in _admins.Values)
        {
            admin.ForgetJudgements();
        }

        AdminPart[] removals = [.. _admins.Where(pair => ownership.ManagedBy(pair.Key)?.Name != pair.Value.Organisation)
            .Select(pair => AdminPart.OfNote(AdminPart.RemovalNote) with { Admin = pair.Key })];
        foreach (AdminPart removal in removals)
        {
            Add(removal);
        }

        return removals;
    }

    /// <summary>Takes a certified batch, and returns what it says.</summary>
    /// <param name="statement">The batch's statement.</param>
    /// <param name="body">Its body.</param>
    /// <param name="chain">The newest known committee.</param>
    /// <param name="saved">What <see cref="Add"/> needs in place of the batch.</param>
    public List<DirectoryEvent> Read(BatchStatement statement, ReadOnlyMemory<byte> body, Committee chain, out List<AdminPart> saved)
    {
        PublicKey signer = statement.Header.Publisher;
        Slot slot = statement.Reference.Slot;
        DirectoryChange? change = DirectoryChange.Read(statement, body, limits, out ReadOnlyMemory<byte> message);
        Organisation? managed = Ownership.ManagedBy(signer);
#if PLANTED
        managed ??= Planted.Is("directory-trusts-its-topic") ? Ownership.Named(change?.Organisation) : null;
#endif
        bool isSigned = change is not null && DirectoryChange.IsSigned(message.Span, signer, scheme);
        string? flaw = change is null ? "The message is not a change of this cluster's directory."
            : managed?.Name != change.Organisation ? $"The signer is not an admin of {change.Organisation}."
            : !isSigned ? "The change's signature is invalid."
            : null;
        List<DirectoryEvent> events = change is null ? [new DirectoryEvent(signer, null, null, flaw)] : [];
        List<DirectoryRecord> proven = [], voided = [];
        bool? hasConsent = null;
        foreach (DirectoryRecord record in change?.Records ?? [])
        {
            DateTimeOffset time = DateTimeOffset.FromUnixTimeMilliseconds(change!.TimeMs);
            if (record.Entry is TopicPromise)
            {
                // A1: the consent proves that the signer was the owner's admin, so the promise outlives that key.
                bool isPromised = isSigned && (hasConsent ??= change.HasConsent(chain, signer, scheme));
                proven.AddRange(isPromised ? [record] : []);
                events.Add(new DirectoryEvent(
                    signer, time, record.Entry, isPromised ? null : "The witnesses have not agreed to this promise."));
                continue;
            }

            string? unproven = isSigned ? WhyUnproven(record, statement.Header) : null;
            string? problem = flaw ?? unproven;
            if (problem is null && record.Entry is TopicPurge && !(hasConsent ??= change.HasConsent(chain, signer, scheme)))
            {
                problem = Ownership.WhyNot(managed!, record.Entry) ?? "The witnesses have not agreed to this purge.";
            }

            proven.AddRange(problem is null ? [record] : []);

            // B8: a confirmation opens where other void records close, so that of another organisation's admin is dropped.
            if (flaw is not null && isSigned && unproven is null && (managed is null || record.Entry is not Confirmation))
            {
                voided.Add(record);
            }

            events.Add(new DirectoryEvent(signer, time, record.Entry, problem ?? Ownership.WhyNot(managed!, record.Entry)));
        }

        IEnumerable<TopicOrder> orders = proven.Concat(voided).Select(one => one.Entry).OfType<TopicOrder>();
        saved = [.. OrderHistory.NotesOf(orders.Select(order => new BegunOrder(order.Name, order.OrderId)))];
        if (proven.Select(one => one.Entry).OfType<TopicPromise>().ToArray() is [_, ..] promises)
        {
            saved.Add(Promises.NoteOf(promises, slot));
        }

        if (managed is null || voided.Count > 0)
        {
            saved.Add(VoidRecords.NoteOf(change?.Organisation ?? "", voided, managed is null ? [slot] : []));
        }

        if (managed is not null && statement.Sequence >= NextOf(statement.Header))
        {
            AdminRecords admin = RecordsOf(signer, managed.Name);
            long ignored = admin.Ignored + events.Count(one => one.Problem is not null);
            saved.Add(new AdminPart(signer, managed.Name, admin.Bytes + AdminRecords.CostOf(statement), ignored, [slot], proven));
        }

        foreach (AdminPart part in saved)
        {
            Add(part);
        }

        return events;
    }

    /// <summary>Returns the whole state in parts of a bounded size.</summary>
    public IEnumerable<byte[]> Save() =>
        _admins.SelectMany(pair => pair.Value.Parts(pair.Key)).Concat(Promises.Save()).Concat(Void.Save()).Concat(Orders.Save())
            .Select(part => part.Encode());

    /// <summary>
    /// Takes a part that this party has saved, without verifying it again. Call <see cref="Use"/> after the last one.
    /// </summary>
    public bool TryRestore(ReadOnlySpan<byte> saved)
    {
        if (AdminPart.Parse(saved) is not { } part)
        {
            return false;
        }

        Add(part);
        return true;
    }

    public ClusterDirectory Evaluate()
    {
        foreach (Organisation one in _changed.Select(Ownership.Named).OfType<Organisation>().ToArray())
        {
            Add(VoidRecords.NoteOf(one.Name, AdminsOf(one.Name).SelectMany(admin => admin.Where(isAllowed: false, Ownership, one)), []));
        }

        foreach (Organisation one in _changed.Select(Ownership.Named).OfType<Organisation>())
        {
            KeyValuePair<PublicKey, AdminRecords>[] admins =
                [.. _admins.Where(pair => pair.Value.Organisation == one.Name).OrderBy(pair => pair.Key)];
            IEnumerable<SignedRecord> allowed = admins.SelectMany(
                pair => pair.Value.Where(isAllowed: true, Ownership, one).Where(record => !Void.Replaces(record)),
                (pair, record) => new SignedRecord(record, pair.Key));
            _entries[one.Name] = new OrganisationEntries(one, allowed, admins.SelectMany(pair => pair.Value.All))
            {
                Digest = DigestOf(TipsOf(one.Name)),
            };
        }

        _changed.Clear();
        HasChanged = false;

        // A1: a client reads only if its digest differs, and it must also learn the promises of former admins.
        Slot[] tips = [.. Tips.UnionBy(Promises.Tips, tip => tip.Stream)];
        return new ClusterDirectory(Ownership, new(_entries, StringComparer.Ordinal), tips is [] ? default : DigestOf(tips))
        {
            Promises = Promises,
            Void = Void,
            OrderHistory = Orders,
        };
    }

    public void Add(AdminPart part)
    {
        if (part.Format == AdminPart.RemovalNote)
        {
            if (_admins.Remove(part.Admin, out AdminRecords? former))
            {
                Add(VoidRecords.NoteOf(former.Organisation, former.All, former.IsOutdated ? [] : former.Tips));
            }
        }
        else if (part.Format == AdminPart.VoidNote)
        {
            VoidRecords before = Void;
            Void = Void.With(part);
            HasChanged = true;
            _changed.UnionWith(Void.Newest == before.Newest ? [] : Ownership.Organisations.Select(one => one.Name));
        }
        else if (part.Format == AdminPart.PromiseNote)
        {
            Promises = Promises.With(part);
            HasChanged = true;
        }
        else if (part.Format == AdminPart.OrderNote)
        {
            Orders = Orders.With(part);
            HasChanged = true;
        }
        else
        {
            RecordsOf(part.Admin, part.Organisation).Add(part);
        }
    }

    /// <summary>B8: no stream of an era can begin before its restore (B2), so nobody can confirm one in advance.</summary>
    private string? WhyUnproven(DirectoryRecord record, StreamHeader stream)
    {
        if (record.Entry is Confirmation && record.Version > stream.Incarnation.Counter / Incarnation.EraLength)
        {
            return "The confirmation is older than its restore.";
        }

        return NameProof.Holds(record.Entry, cluster, scheme) ? null : "The key has not signed for this name.";
    }

    private Digest DigestOf(IEnumerable<Slot> tips)
    {
        Slot[] sorted = [.. tips.OrderBy(tip => tip.Stream)];
        return Sha256.Hash([.. Ownership.Bytes, .. DirectoryCodec.Build(writer => Array.ForEach(sorted, writer.Slot))]);
    }

    private IEnumerable<AdminRecords> AdminsOf(string? organisation) =>
        _admins.Values.Where(admin => admin.Organisation == organisation);

    private AdminRecords RecordsOf(PublicKey admin, string organisation)
    {
        _changed.Add(organisation);
        HasChanged = true;
        return _admins.TryGetValue(admin, out AdminRecords? known) && known.Organisation == organisation
            ? known
            : _admins[admin] = new AdminRecords(organisation);
    }
}
