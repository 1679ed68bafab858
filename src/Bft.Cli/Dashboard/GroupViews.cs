using Bft.Cli.Dashboard.Answers;
using Bft.Cli.Groups;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>The dashboard's consumer groups, with their members and dead letters.</summary>
internal sealed class GroupViews(BftClient client, TimeProvider time)
{
    private const string Prefix = "group/";

    private const int GroupsAtOnce = 4;
    private const int DeadLettersPerPage = 100;

    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1), Limit = TimeSpan.FromSeconds(25);

    private readonly Lock _lock = new();
    private Task<(GroupReading[] Groups, bool HasMore)>? _last;
    private long _staleAt;

    /// <summary>All parts of the page, and all its tabs, share a reading. A slow one is kept for longer.</summary>
    public Task<(GroupReading[] Groups, bool HasMore)> ReadAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (_last is null || (_last.IsCompleted && time.GetTimestamp() > Volatile.Read(ref _staleAt)))
            {
                _last = Task.Run(ReadAllAsync, CancellationToken.None);
            }

            return _last.WaitAsync(cancellationToken);
        }
    }

    public async Task<GroupsAnswer> PageAsync(CancellationToken cancellationToken)
    {
        (GroupReading[] groups, bool hasMore) = await ReadAsync(cancellationToken);
        return new GroupsAnswer(hasMore, groups.OrderByDescending(TroubleOf).Select(ViewOf));
    }

    /// <summary>Reads one group by itself, so that its page does not wait for the others.</summary>
    public async Task<Answers.Answer> OneAsync(string name, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);
        string group = cluster.GroupNamed(name, client.Identity);
        if (await EntryAsync(cluster, group, cancellationToken) is not { } entry)
        {
            return new MissingAnswer($"There is no consumer group named “{PlainText.Escape(name)}”.");
        }

        GroupReading reading = new(group, null, "This identity may not read the group's progress.");
        if (cluster.MayRead(new Topic(Prefix + group), client.Identity))
        {
            await using MessageBus bus = client.CreateBus();
            reading = new(group, await new GroupAdmin(bus, group, GroupReading.Brief).GetStatusAsync(null, cancellationToken), null);
        }

        return ViewOf(reading) with { Allowed = entry.Publishers };
    }

    /// <summary>Returns a page of dead letters, with each writer's newest first.</summary>
    public async Task<DeadLettersAnswer> DeadLettersAsync(string group, int page, CancellationToken cancellationToken)
    {
        await using MessageBus bus = client.CreateBus();
        DeadLetterList list = await new GroupAdmin(bus, group).ListDeadLettersAsync(null, cancellationToken);
        int pages = Math.Max(1, (list.Letters.Count + DeadLettersPerPage - 1) / DeadLettersPerPage);
        page = Math.Clamp(page, 1, pages);
        IEnumerable<DeadLetter> shown = list.Letters.Reverse().Skip((page - 1) * DeadLettersPerPage).Take(DeadLettersPerPage);
        return new DeadLettersAnswer(list.Letters.Count, page, pages, DeadLetterView.WarningsOf(list), shown.Select(letter => new DeadLetterRow(
            Id: letter.Id,
            Topic: PlainText.Escape(letter.Topic.Name),
            ExactTopic: letter.Topic.Name,
            Client: letter.SenderName,
            Sender: PlainText.Escape(DeadLetterView.SenderOf(letter)),
            Deliveries: letter.Deliveries,
            Job: DeadLetterView.PreviewOf(letter),
            Reason: PlainText.Escape(DeadLetterView.ReasonOf(letter)))));
    }

    public async Task<Answers.Answer> DeadLetterAsync(string group, string id, CancellationToken cancellationToken)
    {
        await using MessageBus bus = client.CreateBus();
        try
        {
            DeadLetterDetails details = await new GroupAdmin(bus, group).GetDeadLetterAsync(id, cancellationToken);
            return new DeadLetterAnswer(
                DeadLetterView.FieldsOf(details).Select(field => new[] { field.Name, PlainText.Escape(field.Text) }), DeadLetterView.PayloadOf(details));
        }
        catch (DeadLetterException error)
        {
            return new MissingAnswer(error.Message);
        }
    }

    /// <summary>The list begins with the groups that need an operator most.</summary>
    private static (bool IsStopped, int Failing, long Dead, long Waiting) TroubleOf(GroupReading group)
    {
        IReadOnlyList<GroupTopicStatus> topics = group.Status?.Topics ?? [];
        long dead = topics.Sum(topic => topic.DeadLetters ?? 0) + (group.Status?.OtherLetters ?? 0);
        return (topics.Any(topic => topic.IsProgressLost), topics.Sum(topic => topic.Failing.Count),
            dead, topics.Sum(topic => topic.Open - topic.Delayed));
    }

    private GroupAnswer ViewOf(GroupReading group) => new(
        Name: group.Name,
        Shown: PlainText.Escape(group.Name),
        Problem: group.Problem,
        MayLackTopics: group.Status?.MayLackTopics == true,
        Topics: (group.Status?.Topics ?? []).Select(ViewOf));

    private GroupTopicRow ViewOf(GroupTopicStatus topic) => new(
        ExactName: topic.Topic.Name,
        Name: PlainText.Escape(topic.Topic.Name),
        IsProgressLost: topic.IsProgressLost,
        IsExact: topic.IsExact,
        Open: topic.Open,
        Running: topic.Running,
        Delayed: topic.Delayed,
        DeadLetters: topic.DeadLetters,
        OldestSeconds: (time.GetUtcNow() - topic.Oldest)?.TotalSeconds,
        Failing: topic.Failing.Select(job => PlainText.Escape(GroupShowCommand.TextOf(job, topic, time.GetUtcNow()))),
        Members: topic.Members.Select(member => new MemberRow(
            Name: PlainText.Escape(GroupShowCommand.NameOf(member)),
            Client: member.Name,
            State: GroupShowCommand.StateOf(member),
            Jobs: member.Jobs,
            Leader: member.IsLeader,
            AgeSeconds: (time.GetUtcNow() - member.LastHeard).TotalSeconds)));

    /// <summary>Returns the entry of a group that has been declared or has run, and otherwise null.</summary>
    private async Task<DirectoryTopic?> EntryAsync(ClusterFile cluster, string group, CancellationToken cancellationToken)
    {
        if (group.Length == 0 || Topic.WhyIllegal(Prefix + group) is not null)
        {
            return null;
        }

        Topic progress = new(Prefix + group);
        if (cluster.RulesOf(progress) is not { Entry: { Name: not "*" } entry, Source: var source })
        {
            return null;
        }

        bool isDeclared = cluster.Directory.GroupOf(group) is not null || (source != PolicySource.BuiltIn && entry.Name == progress.Name);
        return isDeclared || await TopicListing.FindAsync(client, progress, cancellationToken) is not null ? entry : null;
    }

    private async Task<(GroupReading[], bool)> ReadAllAsync()
    {
        long begun = time.GetTimestamp();
        using CancellationTokenSource limit = time.StartTimeout(Limit);
        await using MessageBus bus = client.CreateBus();
        TopicPage page = await client.GetTopicsAsync(Prefix, null, BftClient.TopicsPerPageMax, limit.Token);
        List<GroupReading> groups = [];
        foreach (string[] names in GroupReading.NamesIn(page.Topics, client.Cluster).Chunk(GroupsAtOnce))
        {
            groups.AddRange(await Task.WhenAll(names.Select(name => GroupReading.ReadAsync(bus, name, limit.Token))));
        }

        long now = time.GetTimestamp();
        Volatile.Write(ref _staleAt, now + (long)(Pause.TotalSeconds * time.TimestampFrequency) + (2 * (now - begun)));
        return ([.. groups], page.Next is not null);
    }
}
