using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>Writes and reads the records of one group for one topic of jobs. A group can consume several topics.</summary>
internal sealed class GroupTopic : IProgressStore
{
    /// <summary>A part stays well below a batch, so that other records can pass a large snapshot.</summary>
    private const int PartBytesMax = 512 << 10;

    private const string DeadLettersHeader = "dead-letters";

    private readonly BftClient _client;
    private readonly Topic _topic;
    private readonly Topic _jobs;
    private readonly Dictionary<StreamId, Sequence> _passed = []; // bound: the topic's streams
    private readonly Lock _gate = new();
    private readonly Signal _advanced = new();
    private Publisher? _publisher;

    /// <exception cref="PolicyException">cluster.yaml has no policy of its own for the group, or it shuts this client out.</exception>
    public GroupTopic(BftClient client, Topic jobs, string group, bool isMember)
    {
        (_client, _topic) = (client, new Topic($"group/{group}"));
        _jobs = jobs;
        Subject = SubjectOf(jobs);

        // Every member is trusted with the progress, so membership must be a decision and not the default.
        TopicPolicy? policy = client.Cluster.PolicyFor(_topic);
        if (policy is null or { Pattern: "*" } || !policy.Readers.Contains(client.Identity) || (isMember && !policy.Publishers.Contains(client.Identity)))
        {
            throw PolicyLines.ForGroup(client, group, isMember);
        }

        Retention = new GroupRetention(policy.RetainBytes, (long?)policy.RetainAge?.TotalMilliseconds);
    }

    public Topic Topic => _topic;

    public string Subject { get; }

    /// <summary>Q3: whether it passes on only records that every later leader will find.</summary>
    public bool IsForLeader { get; init; }

    /// <summary>The patterns of the member that writes here, or null for all jobs.</summary>
    public IReadOnlyList<string>? Subjects { get; init; }

    /// <summary>The topic of dead letters that the records name, so that an operator need not. It is null for the usual one.</summary>
    public Topic? DeadLetterTopic { get; init; }

    /// <summary>U1: the <see cref="SubjectClaim"/> that the owner has given the group, or null if the topic does not name it.</summary>
    public string? NamedClaim => _client.NamedSubjectsOf(_jobs, _topic.Name) is { } named ? SubjectClaim.Of(named is [] ? null : named) : null;

    /// <summary>U1: whether the topic would delete jobs that this member passes over, although its owner has not meant that.</summary>
    public bool HasOtherSubjects => NamedClaim is { } named && named != SubjectClaim.Of(Subjects);

    public GroupRetention Retention { get; }

    public int PayloadBytesMax => Math.Min(PartBytesMax, _client.Cluster.Limits.MessageBytesMax - 320);

    public static string SubjectOf(Topic jobs) => Sha256.Hash(Encoding.UTF8.GetBytes(jobs.Name)).ToString()[..32];

    /// <summary>Returns the error for a member that <see cref="HasOtherSubjects"/>.</summary>
    public PolicyException OtherSubjects()
    {
        string named = _client.NamedSubjectsOf(_jobs, _topic.Name) is [_, ..] patterns ? $"the subjects {string.Join(", ", patterns)}" : "all subjects";
        return new PolicyException(PlainText.Escape(
            $"The topic '{_jobs}' deletes its jobs when {_topic} is done with them, and its owner has given that group {named}. Start the "
            + "worker with those. The entry is wrong only if the group needs exactly the jobs that this worker takes. "
            + _client.HowToKeepFor(_jobs, _topic.Name, Subjects ?? [])));
    }

    public async Task StoreAsync(OutgoingRecord record, CancellationToken cancellationToken)
    {
        // The publisher is this consumer's own, because a new process on its stream shows that the old one is dead.
        _publisher ??= await _client.OpenPublisherAsync(
            _topic, new PublisherOptions { DisposeTimeout = TimeSpan.Zero, AllowLossOnDispose = true }, cancellationToken)
            .ConfigureAwait(false);
        try
        {
            List<Task> certified = [];
            MessageHeader[] headers = [.. SubjectClaim.HeadersOf(record.Claim) ?? [], .. record.Term.Headers];
            if (DeadLetterTopic is { } letters)
            {
                headers = [.. headers, new MessageHeader(DeadLettersHeader, Encoding.UTF8.GetBytes(letters.Name))];
            }

            foreach (Message part in record.Parts.Select(part => new Message(part) { Subject = Subject, Headers = headers }))
            {
                certified.Add((await _publisher.SendAsync(part, cancellationToken).ConfigureAwait(false)).Certified);
            }

            await Task.WhenAll(certified).WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (PublisherJournalException)
        {
            // On a full disk, the next publisher does without a journal.
            await _publisher.DisposeAsync().ConfigureAwait(false);
            _publisher = null;
            throw;
        }
    }

    /// <summary>Turns the short keys of some of the topic's streams into their ids.</summary>
    public Slot[] SlotsOf(IReadOnlyDictionary<StreamKey, ulong> batches)
    {
        lock (_gate)
        {
            return [.. _passed.Keys.Select(stream => new Slot(stream, new Sequence(batches.GetValueOrDefault(StreamKey.Of(stream)))))];
        }
    }

    /// <remarks>It tries the last records first, so that a start does not take longer as the topic fills.</remarks>
    public async Task FollowAsync(IRecordSink sink, CancellationToken cancellationToken)
    {
        Cursor head = await TopicStreams.HeadAsync(_client, _topic, cancellationToken).ConfigureAwait(false);
        if (RecentRecords.StartBefore(head) is { } start)
        {
            RecentRecords recent = new(sink);
            foreach ((StreamId stream, CursorPosition first) in start.Positions)
            {
                recent.OnGap(StreamKey.Of(stream), first.Next.Value);
            }

            await ReadAsync(recent, start, head, follows: () => recent.IsReleased, cancellationToken).ConfigureAwait(false);
            head = await TopicStreams.HeadAsync(_client, _topic, cancellationToken).ConfigureAwait(false);
        }

        await ReadAsync(sink, start: null, head, follows: () => true, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Passes on what the topic holds now.</summary>
    public async Task ReadHistoryAsync(IRecordSink sink, CancellationToken cancellationToken)
    {
        Cursor head = await _client.GetHeadAsync(_topic, cancellationToken).ConfigureAwait(false);
        await ReadAsync(sink, start: null, head, follows: () => false, cancellationToken).ConfigureAwait(false);
    }

    public async Task CatchUpAsync(CancellationToken cancellationToken) =>
        await PassAsync(await _client.GetQuorumHeadAsync(_topic, cancellationToken).ConfigureAwait(false), cancellationToken).ConfigureAwait(false);

    public ValueTask DisposeAsync() => _publisher?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static Topic? DeadLetterTopicIn(in Message record)
    {
        string name = Encoding.UTF8.GetString((record.Headers ?? []).FirstOrDefault(header => header.Name == DeadLettersHeader).Value.Span);
        return name.Length > 0 && Topic.WhyIllegal(name) is null ? new Topic(name) : null;
    }

    private async Task ReadAsync(
        IRecordSink sink, Cursor? start, Cursor head, Func<bool> follows, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            _passed.Clear();
        }

        // Snapshots make up for what retention deletes here, so the gaps are no news for the application.
        SubscriptionOptions options = new() { StartAt = start, KnownEnd = head, IgnoreOrder = true, RequireQuorum = IsForLeader };
        await foreach (TopicEvent next in _client.ReadAsync(_topic, options, cancellationToken).ConfigureAwait(false))
        {
            foreach (SlotsSkipped gap in next.Gaps)
            {
                sink.OnGap(StreamKey.Of(gap.Stream), gap.Floor.Value);
                OnPassed(gap.Stream, gap.Floor);
            }

            if (next.Batch is { } batch)
            {
                OnBatch(sink, batch, isLive: batch.Sequence >= head.PositionOf(batch.Header.Id).Next);
            }
            else if (next.Purge is { } purge)
            {
                OnPurged(sink, purge);
            }
            else if (next.IsKnownEndReached)
            {
                sink.OnHistoryRead();
                if (!follows())
                {
                    return;
                }
            }
        }
    }

    private void OnBatch(IRecordSink sink, DeliveredBatch batch, bool isLive)
    {
        StreamKey stream = StreamKey.Of(batch.Header.Id);
        for (int index = 0; index < batch.Count; index++)
        {
            Delivery next = batch[index];
            GroupMessage message = new(
                stream, batch.Sequence.Value, next.Message.Subject ?? "", next.Message.Payload, batch.BodyLength / batch.Count,
                SubjectClaim.In(next.Message), TermHeader.In(next.Message), DeadLetterTopicIn(next.Message));
            sink.OnMessage(message, (next.Publisher, next.MessagePosition), isLive);
        }

        OnPassed(batch.Header.Id, batch.Sequence.Following);
    }

    private void OnPurged(IRecordSink sink, TopicPurged purge)
    {
        sink.OnPurged([.. purge.Streams.Select(StreamKey.Of)]);
        lock (_gate)
        {
            purge.Streams.ToList().ForEach(stream => _passed.Remove(stream));
        }
    }

    private void OnPassed(StreamId stream, Sequence next)
    {
        lock (_gate)
        {
            _passed[stream] = next > _passed.GetValueOrDefault(stream) ? next : _passed.GetValueOrDefault(stream);
            _advanced.Set();
        }
    }

    private Task PassAsync(Cursor head, CancellationToken cancellationToken)
    {
        HashSet<StreamId> purged = [];
        return _client.ReachAsync(head, PassAsync(head, purged, cancellationToken), OnPurged, cancellationToken);

        void OnPurged(StreamId stream)
        {
            lock (_gate)
            {
                purged.Add(stream);
                _advanced.Set();
            }
        }
    }

    private async Task PassAsync(Cursor head, HashSet<StreamId> purged, CancellationToken cancellationToken)
    {
        foreach ((StreamId stream, CursorPosition end) in head.Positions)
        {
            await _advanced.WaitUntilAsync(
                _gate, () => _passed.GetValueOrDefault(stream) >= end.Next || purged.Contains(stream), cancellationToken)
                    .ConfigureAwait(false);
        }
    }
}
