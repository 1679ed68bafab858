using System.Globalization;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A job's dead letter, and the other unfinished letters of that job. A crash can publish a letter twice.</summary>
internal sealed class DeadJob
{
    /// <summary>The first letter that is neither finished nor retried, or null.</summary>
    public DeadLetter? Letter { get; set; }

    /// <summary>The ranges of all letters that are neither finished nor retried.</summary>
    public List<JobRange> Open { get; } = new(capacity: 1); // bound: DeadLetterIndex.CopiesMax

    /// <summary>The letters whose retry is not recorded as finished.</summary>
    public List<JobRange> Retried { get; } = []; // bound: the progress's marks
}

/// <summary>A group's dead letters, from all topics that it has used for them.</summary>
/// <remarks>Other groups may share such a topic, and whoever may publish there may send anything.</remarks>
internal sealed class DeadLetterIndex
{
    private const int LettersMax = 100_000, CopiesMax = 64;
    private const int IdLength = 12, IdLengthMin = 4;
    private const int TextBytesMax = 1024, PreviewBytes = 256;

    // A forged letter must not hide a member's, so the two are kept apart.
    private readonly Dictionary<(Topic, MessagePosition, bool IsFromMember), DeadJob> _jobs = []; // bound: LettersMax, and the marks
    private readonly BftClient _client;
    private readonly GroupHistory _history;
    private readonly Dictionary<(Topic Letters, PublicKey Writer), bool> _isMember = []; // bound: the streams of the letters' topics
    private readonly List<Topic> _topics = []; // bound: GroupHistory.LetterTopicsMax
    private int _letters;
    private bool _lacksTopic;

    private DeadLetterIndex(BftClient client, GroupHistory history)
    {
        _client = client;
        _history = history;
    }

    /// <summary>The topics of dead letters that were read.</summary>
    public IReadOnlyList<Topic> Topics => _topics;

    public long Foreign { get; private set; }

    /// <summary>False if a limit has left letters out.</summary>
    public bool IsComplete { get; private set; } = true;

    /// <summary>M3: the batches with unhandled letters that the witnesses have withheld, in the topic that no other group shares.</summary>
    public int OwnWithheldBatches { get; private set; }

    /// <summary>The jobs that have a letter, in the order of those letters' streams and positions.</summary>
    public IEnumerable<DeadJob> Jobs =>
        _jobs.Values.Where(job => job.Letter is not null).OrderBy(job => JobId.Of(job.Letter!.Position), JobId.Order);

    public int Count => _letters;

    private bool HasWithheld { get; set; }

    private string Group => _history.Group;

    private GroupLog Log => _history.Log;

    /// <summary>Reads those of the topics that this client may read.</summary>
    public static async Task<DeadLetterIndex> ReadAsync(
        BftClient client, GroupHistory history, IEnumerable<Topic> topics, long readBytesMax, CancellationToken cancellationToken)
    {
        DeadLetterIndex index = new(client, history);
        foreach (Topic topic in topics)
        {
            if (client.Cluster.MayRead(topic, client.Identity))
            {
                await index.ReadAsync(topic, readBytesMax, cancellationToken).ConfigureAwait(false);
            }
            else
            {
                index._lacksTopic = true;
            }
        }

        return index;
    }

    public int CountFor(Topic jobs) => _jobs.Values.Count(job => job.Letter?.Topic == jobs);

    /// <summary>M3: tells whether letters may be missing, because this client may not read them.</summary>
    /// <param name="jobs">The topic of their jobs, or null for any.</param>
    public bool MayLack(Topic? jobs)
    {
        bool getsAll = jobs is { } topic && _client.Cluster.MayRead(topic, _client.Identity) && _client.LastPurgeOf(topic) is null;
        return _lacksTopic || (HasWithheld && !getsAll);
    }

    /// <summary>Returns the letters that were dropped, or retried to the end.</summary>
    public static TopicProgress HandledIn(GroupLog log, Topic letters, IReadOnlyList<StreamInfo> kept)
    {
        HashSet<StreamKey> streams = [.. kept.Select(stream => StreamKey.Of(stream.Stream))];
        TopicProgress handled = new();

        // The group may also take the letters as jobs, and finishing them there does not handle them.
        foreach (JobRange range in log.Subjects.Except([GroupTopic.SubjectOf(letters)], StringComparer.Ordinal)
            .SelectMany(subject => log.ProgressOf(subject).Finished).Where(range => streams.Contains(range.Stream)))
        {
            handled.Finish(range);
        }

        return handled;
    }

    /// <summary>Finds letters by their ids, by at least four digits from the start of those, or by their positions.</summary>
    /// <exception cref="DeadLetterException">An id names no letter, or several.</exception>
    public IReadOnlyList<DeadJob> Find(IEnumerable<string> ids)
    {
        ILookup<string, DeadJob> jobs = Jobs.ToLookup(job => job.Letter!.Id[..IdLengthMin], StringComparer.OrdinalIgnoreCase);
        return [.. ids.Select(One).Distinct()];

        DeadJob One(string id)
        {
            bool isPosition = MessagePosition.TryParse(id, out MessagePosition position);
            string start = isPosition ? IdOf(position) : id;
            DeadJob[] found =
            [
                .. jobs[start[..Math.Min(start.Length, IdLengthMin)]].Where(job =>
                    isPosition ? job.Letter!.Position == position : job.Letter!.Id.StartsWith(id, StringComparison.OrdinalIgnoreCase)),
            ];
            return found.Length == 1 ? found[0] : throw new DeadLetterException(
                found.Length > 1 ? $"Several dead letters have an id that starts with '{id}'. Give more of it, or the letter's position."
                : id.Length < IdLengthMin ? $"'{PlainText.Escape(id)}' is too short. Give at least the first four digits of a dead letter's id."
                : PlainText.Escape($"The group '{Group}' has no dead letter '{id}' in the topic '{string.Join("' or '", _topics)}'. ")
                    + "It may have been retried or dropped already"
                    + (MayLack(null) ? ", or this client may not read the topic of its job." : "."));
        }
    }

    public static MessagePosition? JobOf(in Message letter) =>
        MessagePosition.TryParse(TextOf(letter, LetterSources.PositionHeader), out MessagePosition job) ? job : null;

    private static string IdOf(MessagePosition letter) => Sha256.Hash(Encoding.UTF8.GetBytes(letter.ToString())).ToString()[..IdLength];

    /// <summary>The job's own headers follow those of the letter, so the first of a name counts.</summary>
    private static string? TextOf(in Message letter, string name)
    {
        foreach (MessageHeader header in letter.Headers ?? [])
        {
            if (string.Equals(header.Name, name, StringComparison.Ordinal))
            {
                return Encoding.UTF8.GetString(header.Value.Span[..Math.Min(header.Value.Length, TextBytesMax)]);
            }
        }

        return null;
    }

    private async Task ReadAsync(Topic topic, long readBytesMax, CancellationToken cancellationToken)
    {
        IReadOnlyList<StreamInfo> kept = await _client.GetStreamsAsync(topic, null, cancellationToken).ConfigureAwait(false);
        TopicProgress? settled = null;
        UnfinishedReader reader = new(_client, topic, kept, HandledIn(Log, topic, kept)) { OnWithheld = CountWithheld };
        await reader.ReadAsync(readBytesMax, message => Add(topic, message), cancellationToken).ConfigureAwait(false);
        _topics.Add(topic);
        IsComplete &= reader.IsAtEnd;

        void CountWithheld(Slot batch)
        {
            settled ??= HandledOrRetriedIn(topic, kept);
            JobId first = new(StreamKey.Of(batch.Stream), new Offset(batch.Sequence.Value, 0));
            if (settled.SkipFinished(first).Sequence == batch.Sequence.Value)
            {
                HasWithheld = true;
                OwnWithheldBatches += topic == _history.UsualLetters ? 1 : 0;
            }
        }
    }

    private TopicProgress HandledOrRetriedIn(Topic topic, IReadOnlyList<StreamInfo> kept)
    {
        TopicProgress settled = HandledIn(Log, topic, kept);
        foreach ((JobId letter, Mark mark) in Log.Subjects.SelectMany(subject => Log.ProgressOf(subject).Marks))
        {
            if (mark.Origin is not null)
            {
                settled.Finish(letter.Range(endsBatch: false));
            }
        }

        return settled;
    }

    private void Add(Topic letters, Delivery message)
    {
        if (TryParse(letters, message) is not { } letter)
        {
            Foreign++;
            return;
        }

        string subject = GroupTopic.SubjectOf(letter.Topic);
        bool isRetried = Log.Knows(subject) && Log.ProgressOf(subject).MarkOf(JobId.Of(letter.Position)) is not null;
        (Topic, MessagePosition, bool) key = (letter.Topic, letter.JobPosition, letter.IsFromMember);
        DeadJob job = _jobs.GetValueOrDefault(key) ?? new DeadJob();
        if (!isRetried && (job.Letter is null ? _letters == LettersMax : job.Open.Count == CopiesMax))
        {
            IsComplete = false;
            return;
        }

        _jobs[key] = job;
        (isRetried ? job.Retried : job.Open).Add(JobDecoder.RangeOf(message));
        _letters += !isRetried && job.Letter is null ? 1 : 0;

        // Streams arrive in any order, and two operators must choose the same letter, or the job would be retried twice.
        if (!isRetried && (job.Letter is null || JobId.Compare(JobId.Of(letter.Position), JobId.Of(job.Letter.Position)) < 0))
        {
            job.Letter = letter;
        }
    }

    /// <summary>A key may have been retired or removed since. In a topic that admits only members, it was one.</summary>
    private bool WasMember(Topic letters, PublicKey writer)
    {
        if (_client.HasDirectory() && _history.Writers.Contains(writer))
        {
            return true;
        }

        ClusterFile cluster = _client.Cluster;
        Topic progress = GroupHistory.TopicOf(Group);
        ClientEntry? present = cluster.NameOf(writer) is { } name ? cluster.ClientNamed(name, writer) : null;
        return cluster.MayPublish(progress, present?.Key ?? writer)
            || (letters == _history.UsualLetters && cluster.Directory.Groups.Any(group => group.Name == Group)
                && cluster.PolicyFor(letters)?.Publishers.All(key => cluster.MayPublish(progress, key)) == true);
    }

    private DeadLetter? TryParse(Topic letters, in Delivery delivery)
    {
        Message message = delivery.Message;
        if (!_isMember.TryGetValue((letters, delivery.Publisher), out bool isFromMember))
        {
            isFromMember = WasMember(letters, delivery.Publisher);
            _isMember[(letters, delivery.Publisher)] = isFromMember;
        }

        if (delivery.Error != DecodeError.None
            || TextOf(message, LetterSources.TopicHeader) is not { } name || Topic.WhyIllegal(name) is not null
            || name == letters.Name || !IsOurs(new Topic(name), TextOf(message, "dead-group"), isFromMember)
            || JobOf(message) is not { } position
            || !PublicKey.TryParse(TextOf(message, "dead-sender"), out PublicKey sender)
            || !int.TryParse(TextOf(message, "dead-deliveries"), NumberStyles.None, CultureInfo.InvariantCulture, out int deliveries))
        {
            return null;
        }

        return new DeadLetter
        {
            Id = IdOf(delivery.MessagePosition),
            Position = delivery.MessagePosition,
            StoredIn = letters,
            Writer = delivery.Publisher,
            IsFromMember = isFromMember,
            Topic = new Topic(name),
            JobPosition = position,
            Sender = sender,
            SenderName = _client.Cluster.NameOf(sender),
            Deliveries = deliveries,
            Reason = TextOf(message, "dead-reason") ?? "",
            Preview = message.Payload[..Math.Min(message.Payload.Length, PreviewBytes)].ToArray(),
        };
    }

    /// <summary>A letter of version 0.2.0 names no group. It counts for each group that works, or may have worked, on its topic.</summary>
    private bool IsOurs(Topic jobs, string? group, bool isFromMember) =>
        string.Equals(group ?? Group, Group, StringComparison.Ordinal)
        && GroupTopic.SubjectOf(jobs) is var subject && (Log.Knows(subject) || (isFromMember && !Log.IsWhole(subject)));
}
