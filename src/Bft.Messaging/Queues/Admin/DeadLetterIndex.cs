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

/// <summary>Reads the topic of a group's dead letters. Other groups may share it, and whoever may publish there may send anything.</summary>
internal sealed class DeadLetterIndex
{
    private const int LettersMax = 100_000, CopiesMax = 64;
    private const int IdLength = 12, IdLengthMin = 4;
    private const int TextBytesMax = 1024, PreviewBytes = 256;

    // A forged letter must not hide a member's, so the two are kept apart.
    private readonly Dictionary<(Topic, MessagePosition, bool IsFromMember), DeadJob> _jobs = []; // bound: LettersMax, and the marks
    private readonly BftClient _client;
    private readonly string _group;
    private readonly GroupLog _log;
    private readonly Dictionary<PublicKey, bool> _isMember = []; // bound: the writers of both topics
    private int _letters;

    private DeadLetterIndex(BftClient client, string group, Topic topic, GroupLog log) => (_client, _group, Topic, _log) = (client, group, topic, log);

    public Topic Topic { get; }

    public long Foreign { get; private set; }

    public bool IsComplete { get; set; } = true;

    /// <summary>M3: whether the witnesses have withheld letters that are not handled.</summary>
    public bool HasWithheld => WithheldBatches > 0;

    public int WithheldBatches { get; private set; }

    /// <summary>Whether the group has another topic of dead letters, which this client may not read.</summary>
    public bool LacksOtherTopic { get; set; }

    /// <summary>The jobs that have a letter, in the order of those letters' streams and positions.</summary>
    public IEnumerable<DeadJob> Jobs =>
        _jobs.Values.Where(job => job.Letter is not null).OrderBy(job => JobId.Of(job.Letter!.Position), JobId.Order);

    /// <summary>Tells whether an id, its start or a position names a letter.</summary>
    public bool Has(string id)
    {
        string start = MessagePosition.TryParse(id, out MessagePosition position) ? IdOf(position) : id;
        return _jobs.Values.Any(job => job.Letter?.Id.StartsWith(start, StringComparison.OrdinalIgnoreCase) == true);
    }

    public int CountFor(Topic jobs) => _jobs.Values.Count(job => job.Letter?.Topic == jobs);

    /// <exception cref="SubscriptionException">This client may not read the topic.</exception>
    public static async Task<DeadLetterIndex> ReadAsync(
        BftClient client, GroupHistory history, Topic topic, long readBytesMax, CancellationToken cancellationToken)
    {
        (string group, GroupLog log) = (history.Group, history.Log);
        IReadOnlyList<StreamInfo> kept = await client.GetStreamsAsync(topic, null, cancellationToken).ConfigureAwait(false);
        DeadLetterIndex index = new(client, group, topic, log);
        foreach (PublicKey writer in client.HasDirectory() ? history.Writers : [])
        {
            index._isMember[writer] = true;
        }

        UnfinishedReader reader = new(client, topic, kept, HandledIn(log, topic, kept));
        await reader.ReadAsync(readBytesMax, index.Add, cancellationToken).ConfigureAwait(false);
        index.IsComplete &= reader.IsAtEnd;
        index.WithheldBatches = reader.WithheldBatches;
        return index;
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
                : $"The group '{PlainText.Escape(_group)}' has no dead letter '{PlainText.Escape(id)}' in the topic '{PlainText.Escape(Topic.Name)}'. "
                    + "It may have been retried or dropped already"
                    + (HasWithheld ? ", or this client may not read the topic of its job." : "."));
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

    private void Add(Delivery message)
    {
        if (TryParse(message) is not { } letter)
        {
            Foreign++;
            return;
        }

        string subject = GroupTopic.SubjectOf(letter.Topic);
        bool isRetried = _log.Knows(subject) && _log.ProgressOf(subject).MarkOf(JobId.Of(letter.Position)) is not null;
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
    private bool WasMember(PublicKey writer)
    {
        (ClusterFile cluster, Topic progress) = (_client.Cluster, GroupHistory.TopicOf(_group));
        ClientEntry? present = cluster.NameOf(writer) is { } name ? cluster.ClientNamed(name, writer) : null;
        return cluster.MayPublish(progress, present?.Key ?? writer)
            || (Topic.Name == $"dead/{_group}" && cluster.Directory.Groups.Any(group => group.Name == _group)
                && cluster.PolicyFor(Topic)?.Publishers.All(key => cluster.MayPublish(progress, key)) == true);
    }

    private DeadLetter? TryParse(in Delivery delivery)
    {
        Message message = delivery.Message;
        if (!_isMember.TryGetValue(delivery.Publisher, out bool isFromMember))
        {
            isFromMember = _isMember[delivery.Publisher] = WasMember(delivery.Publisher);
        }

        if (delivery.Error != DecodeError.None
            || TextOf(message, LetterSources.TopicHeader) is not { } name || Topic.WhyIllegal(name) is not null
            || !IsOurs(new Topic(name), TextOf(message, "dead-group"), isFromMember)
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
        jobs != Topic && string.Equals(group ?? _group, _group, StringComparison.Ordinal)
        && GroupTopic.SubjectOf(jobs) is var subject && (_log.Knows(subject) || (isFromMember && !_log.IsWhole(subject)));
}
