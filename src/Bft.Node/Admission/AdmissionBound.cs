using Bft.Crypto;

namespace Bft.Node;

/// <summary>
/// Chooses how many bytes the admission queue may have in progress. The bound is small while several publishers are
/// active, because they all wait behind those bytes. A single publisher gets a larger one that keeps the disk and CPU
/// busy.
/// </summary>
/// <remarks>The caller supplies the time.</remarks>
/// <param name="shared">While several share, for each two of the batches. Unit: bytes.</param>
/// <param name="alone">For one that is alone. Unit: bytes.</param>
/// <param name="batches">So many are admitted however large they are, so that each core can verify one.</param>
internal sealed class AdmissionBound(long shared, long alone, int batches = AdmissionBound.BatchesMin)
{
    /// <summary>One batch is verified while another is flushed.</summary>
    public const int BatchesMin = 2;

    /// <summary>Two that ask within such a time share. Unit: microseconds.</summary>
    private const long SharedMicroseconds = 10_000_000;

    private PublicKey? _last;
    private long _sharedUntil = long.MinValue;

    public int Batches => batches;

    /// <summary>Unit: bytes.</summary>
    /// <param name="nowMicroseconds">A clock that only rises.</param>
    public long BytesAt(long nowMicroseconds) => nowMicroseconds < _sharedUntil ? shared * batches / BatchesMin : alone;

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
