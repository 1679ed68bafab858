using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>D7: gives each organisation a share of the memory for the directory's records. Thread-safe.</summary>
/// <remarks>
/// A certified change must be applied whatever it costs, so its room is reserved before its ack. The reservation ends
/// when the slot has been read, and the records then count themselves.
/// </remarks>
internal sealed class DirectoryMemory(long bytesMax)
{
    /// <summary>This bounds a share however large the witness's heap is, because each client holds the records too.</summary>
    private const long BytesPerEntry = 4096;

    private const long ReservationBytes = 128;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Account> _accounts = new(StringComparer.Ordinal); // bound: the organisations

    /// <summary>Reserves the room for a change, or returns false if its organisation has none.</summary>
    /// <param name="directory">The present directory.</param>
    /// <param name="owner">The organisation of the change's admin.</param>
    /// <param name="slot">The change's slot.</param>
    /// <param name="records">Its records.</param>
    /// <param name="isStored">Tells whether a slot is stored, so that a repeated batch needs no room.</param>
    public bool TryReserve(
        ClusterDirectory directory, Organisation owner, Slot slot, IReadOnlyList<DirectoryRecord> records,
        Predicate<Slot> isStored)
    {
        long wanted = ReservationBytes + records.Sum(record => RecordMemory.Of(record.Entry));
        OrganisationEntries? present = directory.EntriesOf(owner.Name);
        DirectoryEntry[] news = [.. records.Select(record => record.Entry).Where(entry => IsNew(entry, present))];
        bool adds = news.Any(entry => entry is DirectoryClient or DirectoryTopic or DirectoryGroup or TopicPromise);
        long limit = LimitOf(owner, directory.Ownership, adds);
#if PLANTED
        limit = Crypto.Planted.Is("directory-fills-memory") ? long.MaxValue : limit;
#endif
        lock (_lock)
        {
            Account account = AccountOf(owner.Name);
            long more = wanted - account.Reservations.GetValueOrDefault(slot);
            if (more <= 0 || isStored(slot))
            {
                return true;
            }

            // An organisation that is above its share must still be able to shrink, and to replace its admin's key.
            if ((news.Length > 0 ? account.Total : account.Reserved) + more > limit)
            {
                return false;
            }

            account.Reservations[slot] = wanted;
            account.Reserved += more;
            return true;
        }
    }

    /// <summary>Sets what an organisation's records take, and ends the reservation of a slot that has been read.</summary>
    public void SetUsed(string organisation, long bytes, Slot? read = null)
    {
        lock (_lock)
        {
            Account account = AccountOf(organisation);
            account.Used = bytes;
            if (read is { } slot && account.Reservations.Remove(slot, out long reserved))
            {
                account.Reserved -= reserved;
            }
        }
    }

    /// <summary>Ends all reservations, because a former admin's changes are never read.</summary>
    public void EndReservations()
    {
        lock (_lock)
        {
            foreach (Account account in _accounts.Values)
            {
                account.Reservations.Clear();
                account.Reserved = 0;
            }
        }
    }

    public LimitUse UseOf(Organisation owner, Ownership all)
    {
        lock (_lock)
        {
            int used = int.CreateSaturating(AccountOf(owner.Name).Total);
            return new LimitUse(GrowingLimit.DirectoryMemory, used, (int)LimitOf(owner, all, adds: true), owner.Admins[0]);
        }
    }

    /// <summary>Tells whether an entry brings a name or key that the directory lacks, or is larger than the present one.</summary>
    private static bool IsNew(DirectoryEntry entry, OrganisationEntries? present) =>
        NameProof.Of(entry) is var (key, _)
            ? present?.RegistrationOf(key)?.Name != entry.Name
            : RecordMemory.Of(entry) > RecordMemory.Of(present?.Records.GetValueOrDefault(entry.Id).Record?.Entry);

    /// <summary>The last quarter is kept from additions, so that a full organisation can still purge.</summary>
    private long LimitOf(Organisation owner, Ownership all, bool adds)
    {
        int entries = Math.Max(owner.ClientsMax + owner.TopicsMax, 2 * Organisation.EntriesByDefault);

        // Each admin can sign a copy of all records. One copy is tolerated, because replacing a key needs it.
        int pairsOfAdmins = (owner.Admins.Count + 1) / 2;
        long share = Math.Min(bytesMax / all.Organisations.Count / pairsOfAdmins, entries * BytesPerEntry);
        return adds ? share - (share / 4) : share;
    }

    private Account AccountOf(string organisation) =>
        _accounts.GetValueOrDefault(organisation) ?? (_accounts[organisation] = new Account());

    private sealed class Account
    {
        public Dictionary<Slot, long> Reservations { get; } = []; // bound: the share, of which each takes a part

        public long Reserved { get; set; }

        public long Used { get; set; }

        public long Total => Used + Reserved;
    }
}
