using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A message of a group's topic.</summary>
/// <param name="Stream">Its stream.</param>
/// <param name="Sequence">The number of its batch.</param>
/// <param name="Subject">Its subject, which names the topic whose jobs the writer works on.</param>
/// <param name="Payload">A record of version 1, a part of one of version 2, or a roster.</param>
/// <param name="Bytes">What it counts towards the topic's retention.</param>
/// <param name="Claim">Its writer's <see cref="SubjectClaim"/>.</param>
/// <param name="Term">What it says about terms.</param>
/// <param name="DeadLetterTopic">Where its writer puts dead letters, or null for the usual topic.</param>
internal readonly record struct GroupMessage(
    StreamKey Stream, ulong Sequence, string Subject, ReadOnlyMemory<byte> Payload, int Bytes, string Claim = SubjectClaim.Any,
    TermHeader Term = default, Topic? DeadLetterTopic = null);

/// <summary>What a message turned out to be. For a part of an unfinished record, nothing is set.</summary>
internal readonly record struct LogEntry(
    ProgressRecord? Record = null, GroupRecord? Version1 = null, bool IsMalformed = false, Roster? Roster = null, Watermark? Watermark = null);

/// <summary>A group's progress in all its topics, as read from the group's topic, and whether retention has left it whole.</summary>
/// <remarks>
/// The progress in a topic is whole if a snapshot covers every batch that retention has deleted. A record of version 1
/// serves as a snapshot of its own topic. Every leader follows all topics, so that its snapshots keep them all.
/// </remarks>
internal sealed class GroupLog
{
    public const int TopicsMax = 65_536;

    private readonly RecordAssembler _assembler = new();
    private readonly Dictionary<string, Entry> _topics = new(StringComparer.Ordinal); // bound: TopicsMax
    private readonly Dictionary<StreamKey, ulong> _heard = []; // bound: the streams of the group's topic
    private readonly Dictionary<StreamKey, ulong> _floors = []; // where retention made the reading skip to; bound: the same
    private readonly Dictionary<StreamKey, ulong> _covered = []; // by snapshots that have all topics; bound: the same

    public bool HasHistory { get; private set; }

    /// <summary>Whether nothing that the group has recorded can be missing, in any topic.</summary>
    public bool HasAllTopics => CoversGaps(null);

    /// <summary>Q2: the highest counter of a term that any record has named.</summary>
    public long HighestTerm { get; private set; }

    /// <summary>The subjects of the topics that the group is known to have worked on.</summary>
    public IEnumerable<string> Subjects => _topics.Keys;

    public static bool IsSubject(string text) => text.Length == 32 && text.All(char.IsAsciiHexDigitLower);

    public bool Knows(string subject) => _topics.ContainsKey(subject);

    /// <summary>Returns the progress in a topic, which is empty if there is none.</summary>
    public TopicProgress ProgressOf(string subject) => EntryOf(subject).Progress;

    /// <summary>Tells whether nothing that the group has recorded about a topic can be missing.</summary>
    public bool IsWhole(string subject) => CoversGaps(_topics.GetValueOrDefault(subject)?.Covered);

    /// <summary>Returns the last watermark of a topic, if it covers an open job.</summary>
    public Watermark? WatermarkOf(string subject) =>
        _topics.GetValueOrDefault(subject) is { Watermark: { } last } topic && last.CoversOpenJob(topic.Progress) ? last : null;

    /// <summary>Returns the messages that come before a snapshot. They take so little of the retention that they push out no progress.</summary>
    public List<byte[]> EncodeWatermarks(GroupRetention retention)
    {
        List<byte[]> messages = [];
        long room = retention.Bytes / 8 ?? long.MaxValue;
        foreach (byte[] message in _topics.Keys.Select(WatermarkOf).OfType<Watermark>().Select(watermark => watermark.Encode()))
        {
            room -= message.Length;
            if (room < 0)
            {
                break;
            }

            messages.Add(message);
        }

        return messages;
    }

    /// <summary>Returns the <see cref="SubjectClaim"/> of the records about a topic since its last reset, or null.</summary>
    public string? ClaimIn(string subject) =>
        _topics.GetValueOrDefault(subject) is { } topic && topic.ClaimGeneration == topic.Progress.Generation ? topic.Claim : null;

    /// <summary>Declares that the progress in a topic is whole as it is now. The next snapshot tells the others.</summary>
    public void Vouch(string subject) => Raise(EntryOf(subject).Covered, _floors);

    /// <summary>Forgets the progress in a topic, and declares it whole. The next snapshot tells the others.</summary>
    /// <remarks>
    /// The time outranks an earlier reset whose record retention has deleted. A topic without jobs keeps its generation,
    /// because a member may begin there without having read this reset, and its progress must still count. After a purge, though, only a new
    /// generation ends the claim.
    /// </remarks>
    /// <param name="subject">Names the topic.</param>
    /// <param name="nowMs">The wall clock.</param>
    /// <param name="hasJobs">Whether the topic has ever had a job.</param>
    /// <param name="finished">The jobs that count as finished afterwards. Those that were handled still count as such.</param>
    public void Reset(string subject, long nowMs, bool hasJobs, params IReadOnlyList<JobRange> finished)
    {
        TopicProgress progress = ProgressOf(subject);

        // The jobs of other subjects are finished like handled ones, and the next workers may take those subjects.
        string? claim = ClaimIn(subject);
        bool hasPassedOver = claim is not (null or "") && SubjectClaim.IsSettled(claim);
        JobRange[] unhandled = [.. hasPassedOver ? finished : finished.SelectMany(progress.UnhandledIn)];
#if PLANTED
        unhandled = Crypto.Planted.Is("group-reset-counts-as-handled") ? [] : unhandled;
#endif
        progress.Reset(hasJobs || claim is not null ? Math.Max(progress.Generation + 1, nowMs) : progress.Generation);
        progress.Merge(new ProgressSection(subject, progress.Generation, finished, []) { Unhandled = unhandled });
        EntryOf(subject).Version1 = null;
        Vouch(subject);
    }

    /// <summary>Returns the progress in a topic that <see cref="Version1Migration"/> must convert, or null.</summary>
    public GroupRecord? UnmigratedIn(string subject) => _topics.GetValueOrDefault(subject)?.Version1?.Remainder();

    public void OnMigrated(ProgressSection converted)
    {
        Entry topic = EntryOf(converted.Subject);
        topic.Progress.Merge(converted);
        topic.Version1 = null;
    }

    /// <summary>Retention has deleted the batches of a stream below <paramref name="floor"/> before they were read.</summary>
    public void OnGap(StreamKey stream, ulong floor) => _floors[stream] = Math.Max(floor, _floors.GetValueOrDefault(stream));

    /// <summary>A purge has deleted these streams of the group's topic. What was read of them still counts.</summary>
    public void OnPurged(IEnumerable<StreamKey> streams)
    {
        foreach (StreamKey stream in streams)
        {
            _heard.Remove(stream);
            _floors.Remove(stream);
            _covered.Remove(stream);
        }
    }

    /// <summary>Forgets a topic that was removed with all its jobs, and returns whether snapshots become smaller.</summary>
    public bool Remove(string subject)
    {
        if (_topics.GetValueOrDefault(subject)?.Progress is not { Generation: > 0 } progress)
        {
            return _topics.Remove(subject);
        }

        // The name may be used again, and a reader of the old reset would ignore all progress of a lower generation.
        bool hadProgress = !progress.IsEmpty;
        progress.Reset(progress.Generation);
        return hadProgress;
    }

    /// <summary>All that the topic held at the start was read, so every gap in it is known.</summary>
    public void OnHistoryRead()
    {
        HasHistory = true;
        foreach (Entry topic in _topics.Values.Where(topic => topic.HasVersion1))
        {
            Raise(topic.Covered, _floors);
        }
    }

    /// <summary>Tells whether the next message continues a record whose beginning is deleted, which is a gap too.</summary>
    public bool LacksBeginningOf(GroupMessage message) =>
        _floors.TryGetValue(message.Stream, out ulong floor) && message.Sequence <= floor
        && RecordCodec.TryParsePart(message.Payload) is { Number: > 0 } part
        && !_assembler.Continues(message.Stream, message.Sequence, part);

    public LogEntry OnMessage(GroupMessage message)
    {
        // A member that crashes may never finish its record, so snapshots must cover the beginning too.
        _heard[message.Stream] = message.Sequence + 1;
        HighestTerm = Math.Max(HighestTerm, message.Term.Highest);
        return Read(message);
    }

    /// <summary>Returns a snapshot of every topic whose progress is whole. Encode it before the next change.</summary>
    /// <param name="member">The writer.</param>
    /// <param name="header">The topic and the claim that its messages will name anyway.</param>
    public ProgressRecord Snapshot(MemberState member, (string Subject, string Claim) header = default)
    {
        Dictionary<StreamKey, ulong> covers = new(_heard);
        Raise(covers, _floors);

        // This snapshot replaces those that it has read, which may have been further in a stream.
        Raise(covers, _covered);
        bool hasAllTopics = HasAllTopics;
        IEnumerable<ProgressSection> sections = _topics.Keys.Where(subject => hasAllTopics || IsWhole(subject))
            .Select(subject => ProgressOf(subject).ToSection(subject) with
            {
                Version1 = UnmigratedIn(subject),
                Claim = ClaimIn(subject) is { } claim && (subject, claim) != header ? claim : SubjectClaim.Any,
            });
        return new ProgressRecord(member, [.. sections], new SnapshotScope(covers, hasAllTopics));
    }

    private static void Raise(Dictionary<StreamKey, ulong> numbers, IEnumerable<KeyValuePair<StreamKey, ulong>> to)
    {
        foreach ((StreamKey stream, ulong number) in to)
        {
            numbers[stream] = Math.Max(number, numbers.GetValueOrDefault(stream));
        }
    }

    private bool CoversGaps(Dictionary<StreamKey, ulong>? also) => _floors.All(gap =>
        _covered.GetValueOrDefault(gap.Key) >= gap.Value || also?.GetValueOrDefault(gap.Key) >= gap.Value);

    private Entry EntryOf(string subject) => _topics.TryGetValue(subject, out Entry? known) ? known : _topics[subject] = new Entry();

    private bool HasRoomFor(IEnumerable<string> subjects) => _topics.Count + subjects.Count(subject => !Knows(subject)) <= TopicsMax;

    private LogEntry Read(GroupMessage message)
    {
        if (Roster.TryParse(message.Payload.Span) is { } roster)
        {
            return new LogEntry(Roster: roster);
        }

        if (Watermark.TryParse(message.Payload) is { } watermark)
        {
            return Apply(watermark);
        }

        if (RecordCodec.TryParsePart(message.Payload) is not { } part)
        {
            return IsSubject(message.Subject) && HasRoomFor([message.Subject]) && GroupRecord.TryParse(message.Payload.ToArray()) is { } old
                ? Apply(message, old)
                : new LogEntry(IsMalformed: true);
        }

        if (LacksBeginningOf(message))
        {
            OnGap(message.Stream, message.Sequence + 1);
        }

        return _assembler.Add(message.Stream, message.Sequence, part) is not { } joined ? default
            : RecordCodec.TryParse(joined, part.IsCompressed, message.Term.Own) is { } record
                && HasRoomFor(record.Sections.Select(one => one.Subject))
                ? Apply(message, record)
                : new LogEntry(IsMalformed: true);
    }

    private LogEntry Apply(Watermark watermark)
    {
        if (!HasRoomFor([watermark.Subject]))
        {
            return new LogEntry(IsMalformed: true);
        }

        Entry topic = EntryOf(watermark.Subject);
        if (topic.Watermark is null || watermark.Version.CompareTo(topic.Watermark.Version) > 0)
        {
            topic.Watermark = watermark;
        }

        return new LogEntry(Watermark: watermark);
    }

    private LogEntry Apply(GroupMessage message, GroupRecord record)
    {
        Entry topic = EntryOf(message.Subject);
        topic.MergeVersion1(message.Stream, record);
        topic.HasVersion1 = true;
        topic.OnClaim(message.Claim, generation: 0);
        if (HasHistory)
        {
            Vouch(message.Subject);
        }

        return new LogEntry(Version1: record);
    }

    private LogEntry Apply(GroupMessage message, ProgressRecord record)
    {
        foreach (ProgressSection section in record.Sections)
        {
            ProgressOf(section.Subject).Merge(section);
            EntryOf(section.Subject).OnClaim(section.Claim, section.Generation);

            // A member that has taken and passed over nothing binds nobody.
            if (section.Subject == message.Subject && (section.Finished.Any() || section.Marks.Any()))
            {
                EntryOf(section.Subject).OnClaim(message.Claim, section.Generation);
            }

            if (section.Version1 is { } old)
            {
                EntryOf(section.Subject).MergeVersion1(from: null, old);
            }
        }

        if (record.Snapshot is { } scope)
        {
            KeyValuePair<StreamKey, ulong>[] covers = [.. scope.Covers, new(message.Stream, message.Sequence + 1)];
            foreach (Dictionary<StreamKey, ulong> covered in
                scope.HasAllTopics ? [_covered] : record.Sections.Select(section => EntryOf(section.Subject).Covered))
            {
                Raise(covered, covers);
            }
        }

        return new LogEntry(record);
    }

    private sealed class Entry
    {
        public TopicProgress Progress { get; } = new();

        /// <summary>What is covered for this topic although it may not be for all.</summary>
        public Dictionary<StreamKey, ulong> Covered { get; } = []; // bound: the streams of the group's topic

        public string? Claim { get; private set; }

        public long ClaimGeneration { get; private set; } = -1;

        public Watermark? Watermark { get; set; }

        public bool HasVersion1 { get; set; }

        public Version1Progress? Version1 { get; set; }

        public void OnClaim(string claim, long generation)
        {
            if (claim != SubjectClaim.Any && claim.Length <= SubjectClaim.LengthMax && generation >= ClaimGeneration)
            {
                Claim = generation > ClaimGeneration ? claim : SubjectClaim.Merge(Claim!, claim);
                ClaimGeneration = generation;
            }
        }

        public void MergeVersion1(StreamKey? from, GroupRecord record) => (Version1 ??= new Version1Progress(Progress)).Merge(from, record);
    }
}
