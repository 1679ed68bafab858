using Bft.Protocol.Model;
using static Bft.Gateway.Tests.TestMessages;

namespace Bft.Gateway.Tests;

/// <summary>What sessions and retained messages keep when the gateway's topics or a user's rights change.</summary>
[Collection(GatewayClusterCollection.Name)]
[Trait("Category", "CI")]
public sealed class ChangedSettingsTests(GatewayCluster cluster) : IDisposable
{
    private static readonly string[] Jobs = [.. Enumerable.Range(0, 200).Select(number => $"{number}")];

    private readonly string _users = Path.GetTempFileName();
    private readonly Topic _extra = new($"extra-{Guid.NewGuid():n}");

    [Theory]
    [InlineData(128 << 20)]
    [InlineData(64 << 10)]
    public async Task A_shared_group_keeps_its_messages_when_a_topic_is_added(int queuedBytes)
    {
        Topic[] more = [];
        await using LocalGateway gateway = await cluster.StartAsync(
            options => options with { Topics = [.. options.Topics, .. more], Limits = new() { QueuedBytes = queuedBytes } });
        using (RawMqtt member = await gateway.ConnectAsync("member", isDurable: true))
        {
            await member.SubscribeAsync("$share/g/#");
            await gateway.PublishAsOtherAsync([.. Jobs.Select(job => Of("job", job))]);
            await member.ReadTextAsync();
        }

        more = [_extra];
        await gateway.RestartAsync();
        await gateway.RestartAsync(); // The move must have been saved.

        using RawMqtt newcomer = await gateway.ConnectAsync("newcomer");
        await newcomer.SubscribeAsync("$share/g/#");
        Assert.Equal(Jobs, await newcomer.TakeAsync(Jobs.Length));
    }

    [Fact]
    public async Task A_connected_member_gets_a_topic_that_its_user_is_granted_and_loses_nothing_in_flight()
    {
        ReloadRequest reload = new();
        string hash = PasswordHash.Of("secret"u8.ToArray(), PasswordHash.IterationsMin).ToString();
        await GrantAsync("gw*");
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Topics = [.. options.Topics, _extra],
            Users = UserFile.Load(_users),
            UsersPath = _users,
            Reload = reload,
        });
        using (RawMqtt member = await gateway.ConnectAsync("member", isDurable: true, Login("worker", "secret")))
        {
            await member.SubscribeAsync("$share/g/+/job");
            await gateway.PublishAsOtherAsync([.. Jobs.Select(job => Of("job", job))]);
            await member.ReadTextAsync();
            await GrantAsync("*");
            reload.Set();
            await gateway.LogsAsync("Reloaded");
        }

        using RawMqtt back = await gateway.ConnectAsync("member", isDurable: true, Login("worker", "secret"));
        Assert.Equal(Jobs, await back.TakeAsync(Jobs.Length));
        await gateway.PublishAsOtherAsync(_extra.Name, Of("job", "granted"));
        Assert.Equal(["granted"], await back.TakeAsync(1));

        Task GrantAsync(string read) =>
            File.WriteAllTextAsync(_users, $"users: [{{name: worker, password: '{hash}', read: ['{read}']}}]");
    }

    [Fact]
    public async Task A_session_outlives_the_removal_of_one_of_its_topics()
    {
        Topic[] more = [_extra];
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = [.. options.Topics, .. more] });
        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync($"{gateway.Name}/#");
            await reader.SubscribeAsync($"{_extra}/#");
        }

        await gateway.PublishAsOtherAsync(Of("a", "waiting"));
        more = [];
        await gateway.RestartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.True(back.Answer.IsSessionPresent);
        Assert.Equal(["waiting"], await back.TakeAsync(1));
    }

    [Theory]
    [InlineData(128 << 20, false)]
    [InlineData(128 << 20, true)]
    [InlineData(1024, false)] // The session has only a position.
    [InlineData(1024, true)]
    public async Task A_start_without_a_topic_takes_its_messages_from_a_session_only_if_asked_to(int queuedBytes, bool discards)
    {
        Topic[] more = [_extra];
        bool isAsked = false;
        await using LocalGateway gateway = await cluster.StartAsync(options => options with
        {
            Topics = [.. options.Topics, .. more],
            Limits = new() { QueuedBytes = queuedBytes },
            DiscardsUnserved = isAsked,
        });
        using (RawMqtt reader = await gateway.ConnectAsync("reader", isDurable: true))
        {
            await reader.SubscribeAsync("+/a");
        }

        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            await writer.PublishAsync(RawMqtt.Publish($"{_extra}/a", "one"));
            await writer.PublishAsync(RawMqtt.Publish($"{_extra}/a", "two", id: 2));
        }

        more = [];
        GatewayException refusal = await Assert.ThrowsAsync<GatewayException>(gateway.RestartAsync);
        Assert.Contains(_extra.Name, refusal.Message, StringComparison.Ordinal);
        isAsked = discards;
        more = discards ? [] : [_extra];
        await gateway.StartAsync();

        using RawMqtt back = await gateway.ConnectAsync("reader", isDurable: true);
        Assert.True(back.Answer.IsSessionPresent);
        if (!discards)
        {
            Assert.Equal(["one", "two"], await back.TakeAsync(2));
        }

        await gateway.PublishAsOtherAsync(Of("a", "later"));
        Assert.Equal(["later"], await back.TakeAsync(1));
    }

    [Fact]
    public async Task A_retained_message_whose_name_a_new_topic_takes_is_reported_and_stays_on_disk()
    {
        Topic[] topics = [];
        await using LocalGateway gateway = await cluster.StartAsync(options => options with { Topics = topics, Root = _extra });
        using (RawMqtt writer = await gateway.ConnectAsync("writer"))
        {
            await writer.PublishAsync(gateway.Packet("door", "open", isRetained: true));
        }

        topics = [new Topic(gateway.Name)];
        await gateway.RestartAsync();
        Assert.Contains($"such as {gateway.Name}/door, are not served", gateway.Log, StringComparison.Ordinal);
        topics = [];
        await gateway.RestartAsync();

        using RawMqtt reader = await gateway.ConnectAsync("reader");
        await reader.SubscribeAsync("#");
        Assert.Equal(["open"], await reader.TakeAsync(1));
    }

    public void Dispose() => File.Delete(_users);
}
