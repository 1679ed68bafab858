using System.Diagnostics;
using System.Text.Json.Nodes;
using Bft.Cli.Groups;
using Bft.Client;
using Bft.Configuration;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Dashboard;

/// <summary>A group's status, or why it is unknown.</summary>
internal sealed record GroupReading(string Name, GroupStatus? Status, string? Problem);

/// <summary>The dashboard's consumer groups, with their members and dead letters.</summary>
internal sealed class GroupViews(BftClient client)
{
    private const string Prefix = "group/";

    /// <summary>Each group costs calls to the witnesses, so the page shows at most this many.</summary>
    private const int GroupsMax = 16;

    private const int LettersMax = 100;

    private static readonly GroupAdminOptions Brief = new() { ReadBytesMax = 4 << 20 };
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1), Limit = TimeSpan.FromSeconds(25);

    private readonly Lock _gate = new();
    private Task<(GroupReading[] Groups, bool HasMore)>? _last;
    private long _staleAt;

    /// <summary>All parts of the page, and all its tabs, share a reading. A slow one is kept for longer.</summary>
    public Task<(GroupReading[] Groups, bool HasMore)> ReadAsync(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_last is null || (_last.IsCompleted && Stopwatch.GetTimestamp() > Volatile.Read(ref _staleAt)))
            {
                _last = Task.Run(ReadAllAsync, CancellationToken.None);
            }

            return _last.WaitAsync(cancellationToken);
        }
    }

    public async Task<JsonObject> PageAsync(CancellationToken cancellationToken)
    {
        (GroupReading[] groups, bool hasMore) = await ReadAsync(cancellationToken);
        return new JsonObject
        {
            ["hasMore"] = hasMore,
            ["groups"] = groups.Select(ViewOf).ToJson(),
        };
    }

    /// <summary>Reads one group by itself, because the shared reading has only the first groups.</summary>
    public async Task<JsonObject> OneAsync(string name, CancellationToken cancellationToken)
    {
        ClusterFile cluster = await DirectoryViews.PresentAsync(client, cancellationToken);
        string group = cluster.GroupNamed(name, client.Identity);
        if (await EntryAsync(cluster, group, cancellationToken) is not { } entry)
        {
            return new JsonObject { ["missing"] = $"There is no consumer group named “{PlainText.Escape(name)}”." };
        }

        GroupReading reading = new(group, null, "This identity may not read the group's progress.");
        if (cluster.MayRead(new Topic(Prefix + group), client.Identity))
        {
            await using MessageBus bus = client.CreateBus();
            reading = new(group, await new GroupAdmin(bus, group, Brief).GetStatusAsync(null, cancellationToken), null);
        }

        JsonObject view = ViewOf(reading);
        view["allowed"] = entry.Publishers.ToJson();
        return view;
    }

    public async Task<JsonObject> DeadLettersAsync(string group, CancellationToken cancellationToken)
    {
        await using MessageBus bus = client.CreateBus();
        DeadLetterList list = await new GroupAdmin(bus, group).ListDeadLettersAsync(null, cancellationToken);
        return new JsonObject
        {
            ["count"] = list.Letters.Count,
            ["letters"] = list.Letters.Take(LettersMax).Select(letter => new JsonObject
            {
                ["id"] = letter.Id,
                ["topic"] = PlainText.Escape(letter.Topic.Name),
                ["exactTopic"] = letter.Topic.Name,
                ["client"] = letter.SenderName,
                ["sender"] = PlainText.Escape(DeadLetterView.SenderOf(letter)),
                ["deliveries"] = letter.Deliveries,
                ["job"] = DeadLetterView.PreviewOf(letter),
                ["reason"] = PlainText.Escape(DeadLetterView.ReasonOf(letter)),
            }).ToJson(),
        };
    }

    private static JsonObject ViewOf(GroupReading group) => new()
    {
        ["name"] = group.Name,
        ["shown"] = PlainText.Escape(group.Name),
        ["problem"] = group.Problem,
        ["mayLackTopics"] = group.Status?.MayLackTopics == true,
        ["topics"] = (group.Status?.Topics ?? []).Select(ViewOf).ToJson(),
    };

    private static JsonObject ViewOf(GroupTopicStatus topic) => new()
    {
        ["exactName"] = topic.Topic.Name,
        ["name"] = PlainText.Escape(topic.Topic.Name),
        ["isProgressLost"] = topic.IsProgressLost,
        ["isExact"] = topic.IsExact,
        ["open"] = topic.Open,
        ["running"] = topic.Running,
        ["delayed"] = topic.Delayed,
        ["deadLetters"] = topic.DeadLetters,
        ["oldestSeconds"] = (DateTimeOffset.UtcNow - topic.Oldest)?.TotalSeconds,
        ["members"] = topic.Members.Select(member => new JsonObject
        {
            ["name"] = PlainText.Escape(GroupShowCommand.NameOf(member)),
            ["client"] = member.Name,
            ["state"] = GroupShowCommand.StateOf(member),
            ["jobs"] = member.Jobs,
            ["partitions"] = member.Partitions,
            ["ageSeconds"] = (DateTimeOffset.UtcNow - member.LastHeard).TotalSeconds,
        }).ToJson(),
    };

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
        long begun = Stopwatch.GetTimestamp();
        using CancellationTokenSource limit = new(Limit);
        await using MessageBus bus = client.CreateBus();
        TopicPage page = await client.GetTopicsAsync(Prefix, null, GroupsMax, limit.Token);
        List<GroupReading> groups = [];

        // A topic that only looks like a group's has no policy of its own.
        foreach (TopicInfo progress in page.Topics.Where(one => client.Cluster.PolicyFor(one.Topic) is { Pattern: not "*" }))
        {
            string name = progress.Topic.Name[Prefix.Length..];
            try
            {
                groups.Add(new GroupReading(name, await new GroupAdmin(bus, name, Brief).GetStatusAsync(null, limit.Token), null));
            }
            catch (Exception error) when (error is BftException or ArgumentException or OperationCanceledException)
            {
                groups.Add(new GroupReading(name, null, error is OperationCanceledException ? "The witnesses did not answer in time." : error.Message));
            }
        }

        long now = Stopwatch.GetTimestamp();
        Volatile.Write(ref _staleAt, now + (long)(Pause.TotalSeconds * Stopwatch.Frequency) + (2 * (now - begun)));
        return ([.. groups], page.Next is not null);
    }
}
