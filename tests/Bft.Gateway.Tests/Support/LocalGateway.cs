using System.Collections.Concurrent;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using MQTTnet.Packets;

namespace Bft.Gateway.Tests;

/// <summary>A gateway in this process, on free ports of loopback.</summary>
internal sealed class LocalGateway(BftTestCluster cluster, string name, Func<GatewayOptions, GatewayOptions> change)
    : IMqttServer, IAsyncDisposable
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    private readonly LogLines _log = new();
    private BftClient _client = null!;
    private CancellationTokenSource? _stop;
    private Task _running = Task.CompletedTask;

    /// <summary>The name of the gateway's key, and of its topic.</summary>
    public string Name => name;

    public BftClient Client => _client;

    /// <summary>The key of a client of the directory, which the gateway then uses instead.</summary>
    public string? KeyFile { get; init; }

    /// <summary>A data directory other than that of the key.</summary>
    public string? DataDirectory { get; init; }

    public int MqttPort { get; private set; }

    public int AmqpPort { get; private set; }

    public HttpClient Http { get; private set; } = null!;

    public string Log => string.Join('\n', _log.Lines);

    public string StateFolder => Directory.GetDirectories(Path.Combine(_client.DataDirectory!, "gateway")).Single();

    /// <summary>Returns the state that the next run would load.</summary>
    public async Task<StateHistory> SavedAsync()
    {
        await using BftClient own = await ConnectAsOwnAsync();
        return await ReaderOf(own).LoadAsync(Task.CompletedTask, CancellationToken.None).WaitAsync(Deadline);
    }

    /// <summary>Returns the kinds of values that are saved for MQTT and HTTP clients.</summary>
    public async Task<string[]> SavedKindsAsync() =>
    [
        .. (await SavedAsync()).Restore().Keys.Where(TopicStore.IsJson).Select(key => key[1..].Split('/')[0])
            .Distinct().Order(StringComparer.Ordinal),
    ];

    /// <summary>Gives a stopped gateway an earlier state, as if it had crashed then.</summary>
    public async Task RollBackAsync(Dictionary<string, byte[]> values, bool isWhole = true)
    {
        await using BftClient own = await ConnectAsOwnAsync();
        RunId run = new(1 + ((await SavedAsync()).Writer?.Counter ?? 0), 0);
        List<byte[]> parts = [.. new StateRecord(RecordKind.Snapshot, IsLast: true, run, 1).Encode(values!, 1000)];
        await using Publisher publisher = await own.OpenPublisherAsync(
            StateTopic.TopicOf(own, "gateway/"), new() { KeepJournal = false, ReuseStreams = false });
        Message[] messages = [.. parts.SkipLast(isWhole ? 0 : 1).Select(part => new Message(part) { Subject = StateReader.Subject })];
        await (await publisher.SendManyAsync(messages)).Certified.WaitAsync(Deadline);
    }

    public static async Task UntilAsync(Func<bool> isMet)
    {
        using CancellationTokenSource deadline = new(Deadline);
        while (!isMet())
        {
            await Task.Delay(10, deadline.Token);
        }
    }

    public async Task StartAsync(ClusterFile? settings = null)
    {
        await (_stop is not null && _running.IsFaulted ? _client.DisposeAsync() : ValueTask.CompletedTask);
        IPEndPoint any = new(IPAddress.Loopback, 0);
        GatewayOptions options = change(new() { Topics = [new Topic(name)], Mqtt = any, Http = any, Log = _log });
        int starts = Starts().Count;
        BftClientOptions files = BftClientOptions.FromFiles(cluster.ClusterFilePath, KeyFile ?? cluster.KeyFileOf(name));
        _client = BftClient.Connect(DataDirectory is null ? files : files with { DataDirectory = DataDirectory });
        _stop = new CancellationTokenSource();
        _client.Reload(settings ?? _client.Cluster);
        _running = GatewayHost.RunAsync(_client, options, _stop.Token);
        await UntilAsync(() => _running.IsCompleted || Starts().Count > starts);
        await (_running.IsCompleted ? _running : Task.CompletedTask);
        GroupCollection addresses = Starts()[^1].Groups;
        MqttPort = addresses["mqtt"].Success ? int.Parse(addresses["mqtt"].Value, CultureInfo.InvariantCulture) : 0;
        AmqpPort = addresses["amqp"].Success ? int.Parse(addresses["amqp"].Value, CultureInfo.InvariantCulture) : 0;
        Http = new HttpClient(new SocketsHttpHandler { UseProxy = false, MaxResponseDrainSize = 0 })
        {
            BaseAddress = new Uri(addresses["http"].Value),
        };

        MatchCollection Starts() => Regex.Matches(
            Log, @"(?:ready|Listening) on (?<http>[^\s,]+)( and mqtts?://127.0.0.1:(?<mqtt>\d+))?( and amqps?://127.0.0.1:(?<amqp>\d+))?");
    }

    public async Task StopAsync()
    {
        if (_stop is not null)
        {
            Http?.Dispose();
            await _stop.CancelAsync();
            await _running.WaitAsync(Deadline);
            await _client.DisposeAsync();
            _stop = null;
        }
    }

    /// <summary>Makes another gateway with the same key and settings, and a disk of its own.</summary>
    public LocalGateway Twin(bool isStandby) => new(cluster, name, options => change(options) with { IsStandby = isStandby })
    {
        DataDirectory = Path.Combine(Path.GetDirectoryName(cluster.ClusterFilePath)!, $"twin-{Guid.NewGuid():n}"),
    };

    public async Task RestartAsync()
    {
        await StopAsync();
        await StartAsync();
    }

    public Task LogsAsync(string words, int times = 1) => UntilAsync(() => Log.Split(words).Length > times);

    public async Task<HttpStatusCode> PostAsync(string path, string body = "")
    {
        using StringContent content = new(body);
        using HttpResponseMessage answer = await Http.PostAsync(path, content);
        return answer.StatusCode;
    }

    public async Task<(HttpStatusCode Status, JsonElement Answer)> PostJsonAsync(string path, string body, string? idempotencyKey = null)
    {
        using HttpRequestMessage request = new(HttpMethod.Post, path) { Content = new StringContent(body) };
        request.Headers.TryAddWithoutValidation("Idempotency-Key", idempotencyKey);
        using HttpResponseMessage answer = await Http.SendAsync(request);
        return (answer.StatusCode, JsonElement.Parse(await answer.Content.ReadAsStringAsync()));
    }

    public Task<RawMqtt> ConnectAsync(string id, bool isDurable = false, Action<MqttConnectPacket>? change = null) =>
        RawMqtt.ConnectAsync(this, id, isDurable, change);

    /// <summary>Makes a PUBLISH packet for a subject of the gateway's topic.</summary>
    public MqttPublishPacket Packet(string subject, string text, bool isRetained = false)
    {
        MqttPublishPacket packet = RawMqtt.Publish($"{name}/{subject}", text);
        packet.Retain = isRetained;
        return packet;
    }

    /// <summary>Publishes in the gateway's topic with another key.</summary>
    public async Task PublishAsOtherAsync(params Message[] messages) => await PublishAsOtherAsync(name, messages);

    public async Task PublishAsOtherAsync(string topic, params Message[] messages)
    {
        await using BftClient other = cluster.Connect("other");
        await using Publisher publisher = await other.OpenPublisherAsync(new Topic(topic));
        await (await publisher.SendManyAsync(messages)).Certified.WaitAsync(Deadline);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        Assert.DoesNotContain("Internal error", Log, StringComparison.Ordinal);
    }

    private static StateReader ReaderOf(BftClient own) => new(own, StateTopic.TopicOf(own, "gateway/"));

    private async Task<BftClient> ConnectAsOwnAsync()
    {
        BftClient own = BftClient.Connect(BftClientOptions.FromFiles(cluster.ClusterFilePath, KeyFile ?? cluster.KeyFileOf(name)));
        await (KeyFile is null ? Task.CompletedTask : own.Directory.RefreshAsync());
        return own;
    }

    private sealed class LogLines : TextWriter
    {
        public ConcurrentQueue<string?> Lines { get; } = new();

        public override Encoding Encoding => Encoding.UTF8;

        public override void WriteLine(string? value) => Lines.Enqueue(value);
    }
}
