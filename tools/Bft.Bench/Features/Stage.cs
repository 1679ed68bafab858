using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Cli.Processes;
using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Bench.Features;

/// <summary>A cluster with a gateway, and a client of each interface. Each interface has keys of its own.</summary>
internal sealed class Stage : IAsyncDisposable
{
    public const string AmqpTopic = "amqp";

    /// <summary>So many calls at once keep an interface busy that takes one message for each.</summary>
    private const int Callers = 16;

    private const int Orderers = 4;

    private readonly BenchCluster _cluster;
    private readonly WitnessProcess _gateway;
    private readonly int[] _ports = FreePorts.Take(3);
    private int _topics;

    private Stage(BenchCluster cluster, CancellationToken cancellationToken)
    {
        _cluster = cluster;
        Token = cancellationToken;
        Directory.CreateDirectory(cluster.Scratch);
        Sender = cluster.Connect(BenchCluster.PublisherName(0)).CreateBus();
        Recipient = cluster.Connect(RecipientName).CreateBus();
        Http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri($"http://127.0.0.1:{_ports[0]}/") };
        _gateway = WitnessProcess.Start(0, MeasuredProgram.Start(
            "gateway", "--cluster", cluster.ClusterPath, "--identity", GatewayName, "--http", $"127.0.0.1:{_ports[0]}",
            "--mqtt", $"127.0.0.1:{MqttPort}", "--amqp", $"127.0.0.1:{AmqpPort}", "--vhost", $"/={AmqpTopic}", "--topic", "http-*",
            "--topic", MqttLoadClient.Topic.Name, "--topic", BenchCluster.Topic.Name, "--allow-retention-loss", "--stop-with-input"));
    }

    public static string RecipientName => BenchCluster.ReceiverName(0);

    public static string CommandName => BenchCluster.ReceiverName(1);

    public static string GatewayName => BenchCluster.ReceiverName(2);

    public CancellationToken Token { get; }

    public MessageBus Sender { get; }

    public MessageBus Recipient { get; }

    public HttpClient Http { get; }

    public int MqttPort => _ports[1];

    public int AmqpPort => _ports[2];

    /// <summary>The processor time of all parties so far.</summary>
    public double CpuSeconds => ProcessorTime.SecondsOf([.. _cluster.ServerIds, _gateway.Id]);

    public static async Task<Stage> StartAsync(int witnesses, bool isOrdered, CancellationToken cancellationToken)
    {
        BenchCluster cluster = await BenchCluster.StartAsync(
            witnesses, hasSlowLinks: false, cancellationToken, receivers: 3, orderers: isOrdered ? Orderers : 0);
        Stage stage = new(cluster, cancellationToken);
        try
        {
            await stage._gateway.WhenReadyAsync(cancellationToken);
            await stage.Recipient.PublishEncryptionKeyAsync(cancellationToken: cancellationToken);
            await stage.RunAsync(["encryption-key"]);
            return stage;
        }
        catch
        {
            await stage.DisposeAsync();
            throw;
        }
    }

    /// <exception cref="LoadFailedException">A run has not moved all its messages.</exception>
    public static void Expect(long expected, long found)
    {
        if (found != expected)
        {
            throw new LoadFailedException($"A run has ended with {found} messages or bytes instead of {expected}.");
        }
    }

    /// <summary>The gateway serves only the topics whose names begin with http, so that it reads no others.</summary>
    public string NewTopic(string prefix = "topic") => $"{prefix}-{++_topics}";

    public string PathOf(string name) => Path.Combine(_cluster.Scratch, name);

    /// <summary>Writes the messages as the lines of a file, and returns its path.</summary>
    public async Task<string> WriteLinesAsync(Messages messages)
    {
        await using FileStream file = File.Create(PathOf("lines"));
        for (int index = 0; index < messages.Count; index++)
        {
            await file.WriteAsync(messages.Line, Token);
        }

        return file.Name;
    }

    /// <summary>Publishes through the library, and returns the topic.</summary>
    public async Task<string> FillAsync(string topic, Messages messages, Func<Message, int, Message>? encode = null)
    {
        await using Publisher publisher = await Sender.Client.OpenPublisherAsync(topic, cancellationToken: Token);
        Message message = new(messages.Line);
        for (int index = 0; index < messages.Count; index++)
        {
            await publisher.SendAsync(encode?.Invoke(message, index) ?? message, Token);
        }

        await publisher.FlushAsync(Token);
        return topic;
    }

    /// <summary>Makes one call for each message, with several at once.</summary>
    public Task ForEachAsync(Messages messages, Func<Task> call) => Parallel.ForAsync(
        0, messages.Count, new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = Token }, async (_, _) => await call());

    /// <summary>Runs a command to its end, with its output in a file.</summary>
    /// <exception cref="LoadFailedException">It has failed.</exception>
    public async Task RunAsync(string[] arguments, string output = "/dev/null")
    {
        string[] identity = arguments[0] == "verify" ? [] : ["--identity", CommandName];
        ProcessStartInfo start = MeasuredProgram.Start([.. arguments, "--cluster", _cluster.ClusterPath, .. identity]);
        foreach (string word in (string[])[start.FileName, output, """exec "$@" > "$0" """, "-c"])
        {
            start.ArgumentList.Insert(0, word);
        }

        start.FileName = "/bin/sh";
        using Process command = Process.Start(start)!;
        try
        {
            string error = await command.StandardError.ReadToEndAsync(Token);
            await command.WaitForExitAsync(Token);
            if (command.ExitCode != 0)
            {
                throw new LoadFailedException($"`bft {arguments[0]}` has failed: {error}");
            }
        }
        finally
        {
            command.Kill();
        }
    }

    /// <summary>Returns the gateway's answer, or null if it has none.</summary>
    /// <exception cref="LoadFailedException">The request has failed.</exception>
    public async Task<JsonDocument?> CallAsync(HttpMethod method, string path, ReadOnlyMemory<byte> body = default)
    {
        using HttpRequestMessage request = new(method, path);
        if (method == HttpMethod.Post)
        {
            request.Content = new ReadOnlyMemoryContent(body) { Headers = { ContentType = new MediaTypeHeaderValue("application/json") } };
        }

        using HttpResponseMessage answer = await Http.SendAsync(request, Token);
        byte[] content = await answer.Content.ReadAsByteArrayAsync(Token);
        if (!answer.IsSuccessStatusCode)
        {
            throw new LoadFailedException($"{method} {path} has failed: {await answer.Content.ReadAsStringAsync(Token)}");
        }

        return answer.StatusCode == HttpStatusCode.NoContent ? null : JsonDocument.Parse(content);
    }

    public async Task PostAsync(string path, ReadOnlyMemory<byte> body = default)
    {
        using JsonDocument? answer = await CallAsync(HttpMethod.Post, path, body);
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        await _gateway.KillAsync();
        _gateway.Dispose();
        await Sender.DisposeAsync();
        await Recipient.DisposeAsync();
        await _cluster.DisposeAsync();
    }
}
