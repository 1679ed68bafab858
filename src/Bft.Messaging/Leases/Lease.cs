namespace Bft.Messaging;

/// <summary>G2: knows the moments at which no newer run can have begun to serve, from the searches that found no claim.</summary>
internal sealed class Lease
{
    public const int LengthMs = 2000;

    /// <summary>How long a new run waits for the leases of older ones. The third second allows for clocks that run at different speeds.</summary>
    public const int TakeOverWaitMs = LengthMs + 1000;

    private Moment? _askedAt; // when the last search began
    private Moment? _heldSince; // when the last one began that has found no newer claim

    /// <summary>Whether a search is due.</summary>
    public bool IsWanted { get; private set; }

    /// <summary>Whether any search has extended it.</summary>
    public bool WasHeld => _heldSince is not null;

    /// <summary>Tells whether a later run is sure to find what this one had read at a moment.</summary>
    public bool Covers(Moment moment) =>
#if PLANTED
        (Crypto.Planted.Is("gateway-lease-never-ends") && _heldSince is not null) ||
        (Crypto.Planted.Is("gateway-lease-ignores-suspend") && moment.MonotonicMs - _heldSince?.MonotonicMs <= LengthMs) ||
#endif
        moment.IsBeforeEndOf(_heldSince, LengthMs);

    /// <summary>Sees to it that a search will cover a moment. Returns true if a further search is needed for that.</summary>
    /// <remarks>It asks halfway through the lease, so that a regular caller does not wait for the search.</remarks>
    public bool Want(Moment moment)
    {
        bool isNews = !IsWanted && !moment.IsBeforeEndOf(_askedAt, LengthMs / 2);
        IsWanted |= isNews;
        return isNews;
    }

    /// <summary>Asks for a search, however new the last one is.</summary>
    public void Renew() => IsWanted = true;

    /// <summary>Returns true if a search must begin now. Call it only while none is under way.</summary>
    public bool TryAsk(Moment now)
    {
        if (!IsWanted)
        {
            return false;
        }

        IsWanted = false;
        _askedAt = now;
        return true;
    }

    /// <summary>The search that <see cref="TryAsk"/> has begun is over, and has found no newer claim.</summary>
    public void Extend() => _heldSince = _askedAt;
}
