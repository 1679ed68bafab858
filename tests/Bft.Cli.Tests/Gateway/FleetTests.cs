using System.Diagnostics;
using System.Globalization;
using Bft.Cli.Tests.Support;
using Bft.Gateway.Tests;
using MQTTnet.Packets;
using MQTTnet.Protocol;

namespace Bft.Cli.Tests.Gateway;

[Trait("Category", "Long")]
public sealed class FleetTests(ITestOutputHelper output)
{
    private const int Filters = 20;
    private static readonly int Devices = TestRun.Size(200, 10_000);
    private static readonly int Topics = TestRun.Size(40, 1000);

    /// <summary>Each device has a durable session, a will, a retained status, and filters in twenty topics.</summary>
    [Fact]
    public async Task A_fleet_works_in_one_gateway_within_a_gibibyte_and_across_a_restart()
    {
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        using TestGateway gateway = await new TestGateway(cluster, "--topic", "site-*").StartAsync();
        RawMqtt[] fleet = new RawMqtt[Devices];
        try
        {
            await StepAsync("connect and subscribe", async i =>
            {
                await ConnectAsync(i);
                string[] filters = ["+/all", .. Enumerable.Range(0, Filters - 1).Select(n => $"site-{(i + n) % Topics}/device/{i}/command/+")];
                await fleet[i].SendAsync(new MqttSubscribePacket
                {
                    PacketIdentifier = 1,
                    TopicFilters = [.. filters.Select(filter => new MqttTopicFilter { Topic = filter, QualityOfServiceLevel = MqttQualityOfServiceLevel.AtLeastOnce })],
                });
                Assert.Equal(Enumerable.Repeat(MqttSubscribeReasonCode.GrantedQoS1, Filters), (await fleet[i].ReadAsync<MqttSubAckPacket>()).ReasonCodes);
            });
            await StepAsync("publish a retained status", i => ReportAsync(i, "online"));
            await CommandAsync("first");
            await gateway.ShellAsync("$BFT publish site-7 broadcast --subject all -q");
            await StepAsync("receive a broadcast of another key", i => ExpectAsync(i, "broadcast"));
            AssertMemory();

            Stopwatch restart = Stopwatch.StartNew();
            gateway.Process.Terminate();
            Assert.Equal(0, (await gateway.Process.EndAsync()).ExitCode);
            await gateway.StartAsync();
            output.WriteLine($"restart: {restart.Elapsed.TotalSeconds:0.0} s");
            await StepAsync("connect again", async i => Assert.True(await ConnectAsync(i)));
            await StepAsync("publish a retained status", i => ReportAsync(i, "back"));
            await CommandAsync("second");
            using RawMqtt console = await RawMqtt.ConnectAsync(gateway, "console");
            await console.SubscribeAsync("+/device/+/status");
            for (int i = 0; i < Devices; i++)
            {
                MqttPublishPacket status = await console.ReadAsync<MqttPublishPacket>();
                Assert.Equal(("back", true), (RawMqtt.TextOf(status), status.Retain));
                await console.AckAsync(status);
            }

            AssertMemory();
        }
        finally
        {
            Array.ForEach(fleet, device => device?.Dispose());
        }

        async Task<bool> ConnectAsync(int i)
        {
            fleet[i]?.Dispose();
            fleet[i] = await RawMqtt.ConnectAsync(gateway, $"device-{i}", isDurable: true, connect =>
                (connect.WillFlag, connect.WillRetain, connect.WillTopic, connect.WillMessage) =
                    (true, true, StatusOf(i), "offline"u8.ToArray()));
            return fleet[i].Answer.IsSessionPresent;
        }

        async Task ReportAsync(int i, string text)
        {
            MqttPublishPacket status = RawMqtt.Publish(StatusOf(i), text);
            status.Retain = true;
            Assert.Equal(MqttPubAckReasonCode.Success, await fleet[i].PublishAsync(status));
        }

        async Task CommandAsync(string text)
        {
            await StepAsync("send a command to the next device", i =>
                fleet[i].SendAsync(RawMqtt.Publish($"site-{((i + 1) % Devices + 5) % Topics}/device/{(i + 1) % Devices}/command/run", text, 0, 0)));
            await StepAsync("receive it", i => ExpectAsync(i, text));
        }

        async Task ExpectAsync(int i, string text)
        {
            MqttPublishPacket message = await fleet[i].ReadAsync<MqttPublishPacket>();
            Assert.Equal(text, RawMqtt.TextOf(message));
            await (message.PacketIdentifier == 0 ? Task.CompletedTask : fleet[i].AckAsync(message));
        }

        void AssertMemory()
        {
            string peak = File.ReadLines($"/proc/{gateway.Process.Id}/status").Single(line => line.StartsWith("VmHWM:", StringComparison.Ordinal));
            long mebibytes = long.Parse(peak[6..^2], CultureInfo.InvariantCulture) / 1024;
            output.WriteLine($"peak memory of the gateway: {mebibytes} MiB");
            Assert.InRange(mebibytes, 1, 1023);
        }
    }

    private static string StatusOf(int device) => $"site-{device % Topics}/device/{device}/status";

    /// <summary>
    /// All devices act at once, as they do after a power failure. One process can only connect a part of them at a
    /// time.
    /// </summary>
    private async Task StepAsync(string name, Func<int, Task> act)
    {
        Stopwatch time = Stopwatch.StartNew();
        ParallelOptions options =
            new() { MaxDegreeOfParallelism = name.StartsWith("connect", StringComparison.Ordinal) ? 1000 : Devices };
        await Parallel.ForAsync(0, Devices, options, async (i, _) => await act(i));
        output.WriteLine($"{name}: {time.Elapsed.TotalSeconds:0.0} s");
    }
}
