using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Consecutive stored slots with the certificate that covers them.</summary>
/// <param name="From">The first slot asked for.</param>
/// <param name="To">The certificate's own slot.</param>
/// <param name="Certificate">Where its bytes lie.</param>
internal readonly record struct StoredRange(Sequence From, Sequence To, JournalPosition Certificate);

/// <summary>A body in the journal.</summary>
internal readonly record struct RecordedBody(Sequence Sequence, JournalPosition Position)
{
    public int Length => Position.Length;
}
