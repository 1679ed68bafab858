using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Threading.Channels;
using MQTTnet;

namespace Bft.Compatibility.Tests;

/// <summary>Runs <c>bft gateway</c> for the topic "rates" on free ports, and connects clients to it.</summary>
internal sealed partial class GatewayProcess(ChildProcess process, Match ready, CancellationToken cancellationToken) : IAsyncDisposable
{
    public HttpClient Http { get; } = new(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri(ready.Groups["http"].Value) };

    public int MqttPort => int.Parse(ready.Groups["mqtt"].Value, CultureInfo.InvariantCulture);

    public int AmqpPort => int.Parse(ready.Groups["amqp"].Value, CultureInfo.InvariantCulture);

    public static Task<GatewayProcess> StartAsync(string program, ClusterFolder folder, CancellationToken cancellationToken) =>
        StartAsync(program, folder, ["--identity", "client"], cancellationToken);

    public static async Task<GatewayProcess> StartAsync(
        string program, ClusterFolder folder, string[] options, CancellationToken cancellationToken)
    {
        string[] addresses = ["--mqtt", "127.0.0.1:0", "--http", "127.0.0.1:0"];
        string[] arguments = ["gateway", .. options, "--topic", "rates", .. addresses, "--stop-with-input"];
        ChildProcess process = new(program, folder.Root, arguments);
        while (!process.Output.Any(Addresses().IsMatch))
        {
            await (process.HasExited ? throw new InvalidOperationException($"The gateway ended: {process}") : Task.Delay(50, cancellationToken));
        }

        return new GatewayProcess(process, Addresses().Match(process.Output.First(Addresses().IsMatch)), cancellationToken);
    }

    /// <summary>Opens a session that never expires. Each delivery is written to the channel as "NAME PAYLOAD".</summary>
    public async Task<(IMqttClient Client, bool IsSessionPresent, ChannelReader<string> Deliveries)> ConnectAsync(string id)
    {
        Channel<string> deliveries = Channel.CreateUnbounded<string>();
        IMqttClient client = new MqttClientFactory().CreateMqttClient();
        client.ApplicationMessageReceivedAsync += delivery => deliveries.Writer.WriteAsync(
            $"{delivery.ApplicationMessage.Topic} {Encoding.UTF8.GetString(delivery.ApplicationMessage.Payload.ToArray())}", cancellationToken).AsTask();
        MqttClientOptions options = new MqttClientOptionsBuilder()
            .WithTcpServer("127.0.0.1", MqttPort)
            .WithClientId(id).WithCleanStart(false).WithSessionExpiryInterval(uint.MaxValue).Build();
        return (client, (await client.ConnectAsync(options, cancellationToken)).IsSessionPresent, deliveries.Reader);
    }

    /// <summary>Returns the id and the JSON of the first event after the cursor "ledger".</summary>
    public async Task<(string Id, string Json)> FirstEventAsync()
    {
        using StreamReader events = new(await Http.GetStreamAsync(new Uri("topics/rates?cursor=ledger", UriKind.Relative), cancellationToken));
        string id = "";
        while (await events.ReadLineAsync(cancellationToken) is { } line)
        {
            id = line.StartsWith("id: ", StringComparison.Ordinal) ? line["id: ".Length..] : id;
            if (line.StartsWith("data: ", StringComparison.Ordinal) && line.Contains("\"payload\"", StringComparison.Ordinal))
            {
                return (id, line["data: ".Length..]);
            }
        }

        throw new InvalidOperationException("The event stream ended.");
    }

    /// <summary>Acknowledges the oldest mail of the gateway's inbox, and returns its text.</summary>
    public async Task<string?> TakeMailAsync()
    {
        string json = await Http.GetStringAsync(new Uri("inbox", UriKind.Relative), cancellationToken);
        JsonElement mail = JsonSerializer.Deserialize<JsonElement>(json);
        Uri ack = new(mail.GetProperty("ack").GetString()!, UriKind.Relative);
        using HttpResponseMessage response = await Http.PostAsync(ack, null, cancellationToken);
        response.EnsureSuccessStatusCode();
        return mail.GetProperty("payload").GetString();
    }

    /// <summary>Stops the gateway cleanly, so that it saves its state.</summary>
    public Task StopAsync() => process.FinishAsync(cancellationToken);

    public ValueTask DisposeAsync()
    {
        Http.Dispose();
        return process.DisposeAsync();
    }

    [GeneratedRegex(
        @"(?<http>http://127\.0\.0\.1:\d+) and mqtt://127\.0\.0\.1:(?<mqtt>\d+)( and amqp://127\.0\.0\.1:(?<amqp>\d+))?",
        RegexOptions.ExplicitCapture)]
    private static partial Regex Addresses();
}
