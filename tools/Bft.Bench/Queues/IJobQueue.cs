namespace Bft.Bench.Queues;

/// <summary>A running system with one durable work queue, whose publisher and workers are in this process.</summary>
internal interface IJobQueue : IAsyncDisposable
{
    /// <summary>Never completes, but fails when a server or the publisher does.</summary>
    Task Failed { get; }

    /// <summary>Hands a job to the system. The caller may reuse the bytes afterwards.</summary>
    ValueTask PublishAsync(ReadOnlyMemory<byte> job, CancellationToken cancellationToken);

    /// <summary>Runs a worker that handles one job at a time, and acknowledges each by itself.</summary>
    /// <param name="worker">Its number, from 0.</param>
    /// <param name="areJobsUneven">Whether to use the settings that the system's manual gives for uneven jobs.</param>
    /// <param name="handler">Does a job.</param>
    /// <param name="stop">Stops the worker cleanly.</param>
    Task WorkAsync(int worker, bool areJobsUneven, Func<ReadOnlyMemory<byte>, Task> handler, CancellationToken stop);
}
