namespace Bft.Client;

/// <summary>The time for which one feed may read from the witnesses for itself.</summary>
internal sealed class FeedTurn(TimeProvider time, CancellationToken cancellationToken) : IDisposable
{
    public const int BytesMax = 2 * 1024 * 1024;

    private static readonly TimeSpan Length = TimeSpan.FromSeconds(1);

    /// <summary>A silent witness may have to be replaced before a turn's first batch.</summary>
    private static readonly TimeSpan FirstBatchTimeout = TimeSpan.FromSeconds(12);

    private readonly CancellationTokenSource _over = time.StartTimeout(FirstBatchTimeout, cancellationToken);

    public CancellationToken Token => _over.Token;

    public bool HasBatch { get; private set; }

    public void OnBatch()
    {
        if (!HasBatch)
        {
            HasBatch = true;
            _over.CancelAfter(Length);
        }
    }

    public void Dispose() => _over.Dispose();
}
