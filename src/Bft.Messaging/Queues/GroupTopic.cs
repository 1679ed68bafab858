using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Writes and reads the records of one group for one topic of jobs. A group can consume several topics.</summary>
internal sealed class GroupTopic : IProgressStore
{
    private const int RecordsForLag = 64;

    private readonly BftClient _client;
    private readonly Topic _topic;
    private readonly string _subject;
    private Publisher? _publisher;

    /// <exception cref="PolicyException">cluster.yaml has no policy of its own for the group, or it shuts this client out.</exception>
    public GroupTopic(BftClient client, Topic jobs, string group, bool isMember)
    {
        (_client, _topic) = (client, new Topic($"group/{group}"));
        _subject = SubjectOf(jobs);

        // Every member is trusted with the progress, so membership must be a decision and not the default.
        TopicPolicy? policy = client.Cluster.PolicyFor(_topic);
        if (policy is null or { Pattern: "*" } || !policy.Readers.Contains(client.Identity) || (isMember && !policy.Publishers.Contains(client.Identity)))
        {
            throw PolicyLines.ForGroup(client, group);
        }
    }

    /// <summary>Returns those of some topics that a group's last records are about.</summary>
    public static async Task<IReadOnlyList<Topic>> ConsumedAmongAsync(
        BftClient client, Topic progress, IEnumerable<Topic> topics, CancellationToken cancellationToken)
    {
        Subscription records = await client.SubscribeAsync(progress, new() { Tail = RecordsForLag, UntilEnd = true }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)records).ConfigureAwait(false))
        {
            HashSet<string> subjects = await records.Select(record => record.Message.Subject).ToHashSetAsync(StringComparer.Ordinal, cancellationToken).ConfigureAwait(false);
            return [.. topics.Where(topic => subjects.Contains(SubjectOf(topic)))];
        }
    }

    public async Task StoreAsync(byte[] record, CancellationToken cancellationToken)
    {
        if (record.Length > _client.Cluster.Limits.MessageBytesMax - 256)
        {
            throw new MessagingStateException(
                "The group's progress no longer fits into one message, because the topic has too many streams. Use a new topic.");
        }

        // The publisher is this consumer's own, because its stream is the member's identity.
        _publisher ??= await _client.OpenPublisherAsync(_topic, new PublisherOptions { DisposeTimeout = TimeSpan.Zero }, cancellationToken).ConfigureAwait(false);
        PublishTicket ticket = await _publisher.SendAsync(new Message(record) { Subject = _subject }, cancellationToken).ConfigureAwait(false);
        await ticket.Certified.WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Reads the records until the token is cancelled.</summary>
    /// <param name="onRecord">Gets each record with its stream, and whether it is new.</param>
    /// <param name="onHead">Is given the task that completes when the history has been read.</param>
    /// <param name="cancellationToken">Ends the reading.</param>
    public async Task FollowAsync(Action<StreamId, GroupRecord, bool> onRecord, Action<Task> onHead, CancellationToken cancellationToken)
    {
        HeadWatch head = new(await _client.GetHeadAsync(_topic, cancellationToken).ConfigureAwait(false));
        onHead(head.Reached);
        Subscription records = await _client.SubscribeAsync(
            _topic, new SubscriptionOptions { OnSkipped = gap => head.OnPassed(gap.Stream, gap.Floor) }, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)records).ConfigureAwait(false))
        {
            await foreach (DeliveredBatch batch in records.ReadBatchesAsync(cancellationToken).ConfigureAwait(false))
            {
                foreach (DecodedMessage message in batch.Messages)
                {
                    if (string.Equals(message.Message.Subject, _subject, StringComparison.Ordinal)
                        && GroupRecord.TryParse(message.Message.Payload.ToArray()) is { } record)
                    {
                        onRecord(batch.Header.Id, record, !head.IsHistory(batch.Header.Id, batch.Sequence));
                    }
                }

                head.OnPassed(batch.Header.Id, batch.Sequence.Following);
            }
        }
    }

    /// <summary>Returns what the group has finished, or null if it has never worked on the topic.</summary>
    public async Task<OffsetTable?> ReadDoneAsync(CancellationToken cancellationToken)
    {
        // Each record repeats all that its member knows, so the last few are enough.
        SubscriptionOptions last = new() { Tail = RecordsForLag, UntilEnd = true, Subjects = [_subject] };
        Subscription records = await _client.SubscribeAsync(_topic, last, cancellationToken).ConfigureAwait(false);
        await using (((IAsyncDisposable)records).ConfigureAwait(false))
        {
            OffsetTable? done = null;
            await foreach (Delivery delivery in records.WithCancellation(cancellationToken).ConfigureAwait(false))
            {
                if (GroupRecord.TryParse(delivery.Message.Payload.ToArray()) is { } record)
                {
                    (done ??= new OffsetTable()).Merge(record.Done);
                }
            }

            return done;
        }
    }

    public ValueTask DisposeAsync() => _publisher?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static string SubjectOf(Topic jobs) => Sha256.Hash(Encoding.UTF8.GetBytes(jobs.Name)).ToString()[..32];
}
