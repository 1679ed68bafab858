namespace Bft.Client;

/// <summary>A batch from its first message on until it is certified: what its tickets share.</summary>
/// <param name="onOver">Told, once.</param>
internal sealed class PendingBatch(Action<PendingBatch> onOver)
{
    private readonly TaskCompletionSource<CertifiedBatch> _certified = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task<CertifiedBatch> Certified => _certified.Task;

    /// <summary>The messages in it. Written before the batch is sealed.</summary>
    public int MessageCount { get; set; }

    /// <summary>Somebody may ask for a receipt, so the body is kept. Written before the batch is sealed.</summary>
    public bool IsBodyKept { get; set; }

    /// <summary>Whether the application has asked how it ends, and so learns if its publisher fails.</summary>
    public bool IsWatched { get; set; }

    /// <summary>What it holds of its publisher's share. Unit: bytes. Written before the batch is sealed.</summary>
    public int HeldBytes { get; set; }

    /// <summary>Since it was taken; null for one that is small.</summary>
    public SendScheduler.SendPermit? SendPermit { get; set; }

    /// <summary>When it was taken, and when it was signed, as timestamps of the stopwatch.</summary>
    public (long Taken, long Signed) Times { get; set; }

    public void Complete(CertifiedBatch batch)
    {
        if (_certified.TrySetResult(batch))
        {
            onOver(this);
        }
    }

    public void Fail(Exception reason)
    {
        if (_certified.TrySetException(reason))
        {
            // Whoever awaits it is told; nobody has to.
            _ = _certified.Task.Exception;
            onOver(this);
        }
    }
}
