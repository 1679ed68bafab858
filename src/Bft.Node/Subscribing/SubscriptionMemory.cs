namespace Bft.Node;

/// <summary>D8: charges what one subscription keeps for its topic's streams to the reader's party.</summary>
internal sealed class SubscriptionMemory(SharedLimit.Share share) : IDisposable
{
    public const int BytesPerStream = 256;

    /// <summary>So little counts as part of the call. A topic that guests have filled thus blocks no small one.</summary>
    public const int FreeStreams = 32;

    /// <summary>A reader may both watch a witness and be served by it.</summary>
    private const int CallsPerReader = 2;

    private long _bytes;

    public string Refusal => $"{share.Refusal} Close subscriptions, or purge topics that have many streams.";

    public bool TryGrowTo(long streams)
    {
        long bytes = (streams - FreeStreams) * BytesPerStream;
        if (bytes > _bytes && share.TryTake(bytes, before: _bytes, CallsPerReader))
        {
            _bytes = bytes;
        }

        return bytes <= _bytes;
    }

    public void Dispose()
    {
        share.Add(-_bytes);
        _bytes = 0;
    }
}
