using Bft.Crypto;

namespace Bft.Protocol.Witnessing;

/// <summary>Slots that are acked and not stored yet, and the bytes of their bodies, by publisher, over all streams (C3); bounded by <see cref="NodeLimits.UncertifiedSlotsMax"/> and <see cref="NodeLimits.UncertifiedBytesMax"/>.</summary>
/// <remarks>Whoever publishes to one witness alone is never certified, and would fill its memory and its disk, two windows in each of many streams.</remarks>
internal sealed class UncertifiedSlots(NodeLimits limits)
{
    /// <summary>D8: all keys of an organisation together have the room of so many keys.</summary>
    private const int KeysPerOrganisation = 4;

    /// <summary>An admin key has a part of its own, and an organisation may have so many of them.</summary>
    private const int AdminsMax = 16;

    /// <summary>The sums of organisations are made anew after so many changes, because keys get new names.</summary>
    private const int RecountInterval = 1024;

    private readonly Dictionary<PublicKey, (int Slots, long Bytes)> _byPublisher = []; // bound: publishers that a policy admits
    private readonly Dictionary<string, int> _byOrganisation = new(StringComparer.Ordinal); // bound: the organisations
    private (int Slots, long Bytes) _all;
    private IDirectoryView? _directory;
    private uint _changes;

    public bool HasRoomFor(in PublicKey publisher, IDirectoryView? directory) =>
        IsWithin(_byPublisher.GetValueOrDefault(publisher), keys: 1)
        && (IsWithin(_all, KeysPerOrganisation) || directory?.OrganisationOf(publisher) is not { } own
            || IsWithin(UsedBy(own, directory), KeysPerOrganisation))
        && (_all.Slots < limits.SharedUncertifiedSlotsMax / 2 || !IsShared(directory) || IsWithinReserve(publisher, directory!));

    /// <summary>D8: tells whether several organisations share a heap of a known size.</summary>
    public bool IsShared(IDirectoryView? directory) =>
        limits.SharedUncertifiedSlotsMax < int.MaxValue && directory is { Organisations: > 1 };

    /// <summary>A slot was acked.</summary>
    public void Add(in PublicKey publisher, int bytes) => Change(publisher, 1, bytes);

    /// <summary>It is stored, or forgotten.</summary>
    public void Remove(in PublicKey publisher, int bytes) => Change(publisher, -1, -bytes);

    /// <summary>D8: the second half of the shared room is reserved for the organisations in equal parts.</summary>
    private bool IsWithinReserve(in PublicKey publisher, IDirectoryView directory)
    {
        int reserve = limits.SharedUncertifiedSlotsMax / 2 / directory.Organisations;
        if (directory.OrganisationOf(publisher) is not { } own)
        {
            return _byPublisher.GetValueOrDefault(publisher).Slots <= reserve / AdminsMax;
        }

        if (!_byOrganisation.TryGetValue(own, out int slots))
        {
            slots = UsedBy(own, directory).Slots;
            _byOrganisation.Add(own, slots);
            _directory = directory;
        }

        return slots < reserve;
    }

    private bool IsWithin((int Slots, long Bytes) used, int keys) =>
        used.Slots / keys < limits.UncertifiedSlotsMax && used.Bytes / keys < limits.UncertifiedBytesMax;

    private (int Slots, long Bytes) UsedBy(string organisation, IDirectoryView directory) => _byPublisher
        .Where(key => directory.HasNamed(organisation, key.Key))
        .Aggregate((Slots: 0, Bytes: 0L), (sum, key) => (sum.Slots + key.Value.Slots, sum.Bytes + key.Value.Bytes));

    private void Change(in PublicKey publisher, int slots, long bytes)
    {
        (int Slots, long Bytes) used = _byPublisher.GetValueOrDefault(publisher);
        _byPublisher[publisher] = (used.Slots + slots, used.Bytes + bytes);
        _all = (_all.Slots + slots, _all.Bytes + bytes);
        if (used.Slots + slots == 0)
        {
            _byPublisher.Remove(publisher);
        }

        if (++_changes == RecountInterval)
        {
            _changes = 0;
            _byOrganisation.Clear();
        }

        foreach (string organisation in _byOrganisation.Keys)
        {
            if (_directory!.HasNamed(organisation, publisher))
            {
                _byOrganisation[organisation] += slots;
            }
        }
    }
}
