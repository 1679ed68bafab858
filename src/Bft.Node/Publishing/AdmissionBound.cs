using Bft.Crypto;

namespace Bft.Node;

/// <summary>How much may be under way behind the gate: little while several publishers share it, since all of them wait behind that; whoever is alone makes nobody wait, and gets what keeps disk and processor busy.</summary>
/// <remarks>No clock of its own.</remarks>
/// <param name="shared">While several share. Unit: bytes.</param>
/// <param name="alone">For one that is alone. Unit: bytes.</param>
internal sealed class AdmissionBound(long shared, long alone)
{
    /// <summary>Two that ask within such a time share. Unit: microseconds.</summary>
    private const long SharedMicroseconds = 10_000_000;

    private PublicKey? _last;
    private long _sharedUntil = long.MinValue;

    /// <summary>Unit: bytes.</summary>
    /// <param name="nowMicroseconds">A clock that only rises.</param>
    public long BytesAt(long nowMicroseconds) => nowMicroseconds < _sharedUntil ? shared : alone;

    /// <param name="party">Who wants something.</param>
    /// <param name="nowMicroseconds">A clock that only rises.</param>
    public void OnAsked(PublicKey party, long nowMicroseconds)
    {
        if (_last is { } last && last != party)
        {
            _sharedUntil = nowMicroseconds + SharedMicroseconds;
        }

        _last = party;
    }
}
