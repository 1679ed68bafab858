namespace Bft.Messaging;

/// <summary>Where a consumer's records go: a group's topic, or a local file.</summary>
internal interface IProgressStore : IAsyncDisposable
{
    /// <summary>Returns once the record is durable.</summary>
    Task StoreAsync(byte[] record, CancellationToken cancellationToken);
}
