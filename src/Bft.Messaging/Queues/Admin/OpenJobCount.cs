using Bft.Client;

namespace Bft.Messaging;

/// <summary>The jobs that are open in a topic.</summary>
/// <param name="Streams">Each stream, from its first open job on.</param>
/// <param name="Parked">The open messages of which only copies are left, in order within each stream.</param>
/// <param name="Unread">The open ranges that were counted without reading them.</param>
internal sealed record OpenJobCount(IReadOnlyList<StreamInfo> Streams, IReadOnlyList<JobRange> Parked, IReadOnlyList<JobRange> Unread)
{
    public bool IsExact => Unread.Count == 0;

    public long Open => Streams.Sum(stream => stream.Messages);
}
