using Bft.Client;
using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>Takes what a store holds. Its methods are called on any thread.</summary>
internal interface IRecordSink
{
    /// <param name="message">The message. Its payload is valid only during the call.</param>
    /// <param name="source">Where a group's topic has it, or null for a file.</param>
    /// <param name="isLive">False for what the store held when the reading began.</param>
    void OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive);

    /// <inheritdoc cref="GroupLog.OnGap"/>
    void OnGap(StreamKey stream, ulong floor);

    /// <inheritdoc cref="GroupLog.OnPurged"/>
    void OnPurged(IReadOnlyList<StreamKey> streams);

    void OnHistoryRead();
}

/// <summary>Where a consumer's records go: a group's topic, or a local file.</summary>
internal interface IProgressStore : IAsyncDisposable
{
    /// <summary>Names the topic of the jobs in the records.</summary>
    string Subject { get; }

    GroupRetention Retention { get; }

    int PayloadBytesMax { get; }

    /// <summary>Passes on what is stored, and from then on each new message, this process's own included.</summary>
    Task FollowAsync(IRecordSink sink, CancellationToken cancellationToken);

    /// <summary>Returns once all that is stored now was passed on.</summary>
    Task CatchUpAsync(CancellationToken cancellationToken);

    /// <summary>Returns once the record is durable.</summary>
    Task StoreAsync(OutgoingRecord record, CancellationToken cancellationToken);
}
