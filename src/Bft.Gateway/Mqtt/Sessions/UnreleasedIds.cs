using System.Diagnostics.CodeAnalysis;

namespace Bft.Gateway;

/// <summary>G10: the identifiers of a session's messages at QoS 2 that are published, and that the client has not released.</summary>
/// <remarks>
/// A packet with such an identifier is a repeat. No commit is made for a message, because it has its identifier in a
/// <see cref="PacketTag"/>, which the next run reads. That run must not take a released identifier back, or the client's
/// next message would count as a repeat. So the state has the number of the last message that was released, and the
/// client may reuse an identifier only when that is committed. Callers must hold the state's lock.
/// </remarks>
/// <param name="run">The present run.</param>
internal sealed class UnreleasedIds(RunId run)
{
    /// <summary>The serial is 0 for a message of an earlier run.</summary>
    private readonly Dictionary<ushort, (Task Certified, long Serial)> _ids = []; // bound: the packet identifiers

    /// <summary>The released identifiers of earlier runs, whose tags may still be read.</summary>
    private HashSet<ushort>? _releasedEarlier; // bound: the packet identifiers
    private PacketNumber _released = new(run, 0);
    private long _serial;

    public int Count => _ids.Count;

    /// <summary>Whether an earlier run may have published a message that this one has not read yet.</summary>
    public bool MayLackEarlier => run > _released.Run;

    /// <summary>The identifiers to save. The tags of the others are still to be read.</summary>
    public ushort[] Certified => [.. _ids.Where(id => id.Value.Certified.IsCompletedSuccessfully).Select(id => id.Key)];

    /// <summary>The number to save. A later run ignores the tags up to it.</summary>
    public PacketNumber Released => _releasedEarlier is null ? _released : new(run, 0);

    public void Restore(ushort[] certified, PacketNumber released)
    {
        _released = released;
        foreach (ushort id in certified)
        {
            _ids[id] = (Task.CompletedTask, 0);
        }
    }

    /// <summary>Finds the wait for the certificate of the message that a packet repeats. Returns false for a new message.</summary>
    public bool TryFind(ushort id, [NotNullWhen(true)] out Task? certified)
    {
        certified = _ids.GetValueOrDefault(id).Certified;
        return certified is { IsFaulted: false, IsCanceled: false };
    }

    public PacketTag NextTag(ushort id) => new(id, new(run, ++_serial));

    public void Add(PacketTag tag, Task certified) => _ids[tag.Id] = (certified, tag.Number.Serial);

    /// <summary>Takes the tag of a message in a topic. Returns whether the session must be saved with the topic's position.</summary>
    public bool OnRead(PacketTag tag)
    {
        bool isReleased = !tag.Number.IsAfter(_released) || (tag.Number.Run != run && _releasedEarlier?.Contains(tag.Id) == true);
#if PLANTED
        isReleased &= !Crypto.Planted.Is("gateway-revives-released-id");
        isReleased |= Crypto.Planted.Is("gateway-forgets-packet-id");
#endif
        if (!isReleased)
        {
            _ids[tag.Id] = (Task.CompletedTask, _ids.GetValueOrDefault(tag.Id).Serial);
        }

        return !isReleased;
    }

    /// <summary>Returns false if the message is not certified yet. An unknown identifier counts as one of an earlier run.</summary>
    public bool TryRelease(ushort id)
    {
        if (_ids.TryGetValue(id, out (Task Certified, long Serial) known) && !known.Certified.IsCompletedSuccessfully)
        {
            return false;
        }

        _ids.Remove(id);
        if (new PacketNumber(run, known.Serial) is { Serial: > 0 } number && number.IsAfter(_released))
        {
            _released = number;
            _releasedEarlier = null;
        }
        else if (MayLackEarlier)
        {
            (_releasedEarlier ??= []).Add(id);
        }

        return true;
    }
}
