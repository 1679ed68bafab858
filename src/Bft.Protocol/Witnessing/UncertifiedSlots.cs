using Bft.Crypto;

namespace Bft.Protocol.Witnessing;

/// <summary>Slots that are acked and not stored yet, and the bytes of their bodies, by publisher, over all streams (C3); bounded by <see cref="NodeLimits.UncertifiedSlotsMax"/> and <see cref="NodeLimits.UncertifiedBytesMax"/>.</summary>
/// <remarks>Whoever publishes to one witness alone is never certified, and would fill its memory and its disk, two windows in each of many streams.</remarks>
internal sealed class UncertifiedSlots(NodeLimits limits)
{
    /// <summary>D8: all keys of an organisation together have the room of so many keys.</summary>
    private const int KeysPerOrganisation = 4;

    private readonly Dictionary<PublicKey, (int Slots, long Bytes)> _byPublisher = []; // bound: publishers that a policy admits
    private (int Slots, long Bytes) _all;

    public bool HasRoomFor(in PublicKey publisher, IDirectoryView? directory) =>
        IsWithin(_byPublisher.GetValueOrDefault(publisher), keys: 1)
        && (IsWithin(_all, KeysPerOrganisation) || directory?.OrganisationOf(publisher) is not { } own
            || IsWithin(UsedBy(own, directory), KeysPerOrganisation));

    /// <summary>A slot was acked.</summary>
    public void Add(in PublicKey publisher, int bytes) => Change(publisher, 1, bytes);

    /// <summary>It is stored, or forgotten.</summary>
    public void Remove(in PublicKey publisher, int bytes) => Change(publisher, -1, -bytes);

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
    }
}
