using System.Diagnostics;
using Bft.Cli.Tests.Support;
using Bft.Compatibility.Tests;
using Bft.Gateway.Tests;
using Bft.Protocol.Receiving;
using MQTTnet.Packets;

namespace Bft.Cli.Tests.Gateway;

/// <summary>What a gateway keeps when its process is killed, or when the cluster goes back to a backup.</summary>
[Trait("Category", "CI")]
public sealed class GatewayStateTests : IDisposable
{
    private static readonly int[] All = [0, 1, 2, 3];

    private readonly TestCluster _cluster = new();

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_large_state_file_moves_whole_although_the_move_is_killed()
    {
        const int Retained = 76_000;
        const int Sessions = 10_000;
        await _cluster.StartAsync(All);
        string[] options = ["--topic", "fleet", "--data", _cluster["data"]];
        using TestGateway gateway = await new TestGateway(_cluster, options).StartAsync();
        await gateway.KillAsync();
        string file = Path.Combine(Directory.GetDirectories(_cluster["data/gateway"]).Single(), "state.2.log");
        OldStateLog.Commit(file, OldStateLog.Fleet("fleet", new Cursor(new("fleet")).Encode(), Retained, Sessions));

        // The snapshot has about 35 MB, so the witnesses have only a part of it at each kill.
        for (int kills = 0; kills < 2 && File.Exists(file); kills++)
        {
            long before = StoredBytes();
            using BftProcess moving = BftProcess.Start(
                ["gateway", "--cluster", _cluster.Yaml, "--mqtt", "127.0.0.1:0", "--stop-with-input", .. options]);
            await Deadline.UntilAsync(() => StoredBytes() > before + (8 << 20), moving.Written);
            using Process running = Process.GetProcessById(moving.Id);
            running.Kill();
            await moving.EndAsync();
        }

        await gateway.StartAsync();

        using RawMqtt reader = await RawMqtt.ConnectAsync(gateway, "reader");
        await reader.SubscribeAsync("fleet/meter/#");
        HashSet<string> values = [];
        while (values.Count < Retained)
        {
            Assert.True(values.Add(await TakeAsync(reader)));
        }

        await Parallel.ForAsync(0, Sessions, new ParallelOptions { MaxDegreeOfParallelism = 100 }, async (i, _) =>
        {
            using RawMqtt device = await RawMqtt.ConnectAsync(gateway, $"device-{i}", isDurable: true, isV5: false);
            Assert.True(device.Answer.IsSessionPresent);
            Assert.Equal($"command {i}", await TakeAsync(device));
        });
        Assert.False(File.Exists(file));

        long StoredBytes() => new DirectoryInfo(DataOf(0)).EnumerateFiles("*.journal").Sum(journal => journal.Length);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task G10_messages_at_QoS_2_arrive_once_although_the_gateway_is_killed_under_load()
    {
        const int Window = 50;
        await _cluster.StartAsync(All);
        using TestGateway gateway = await new TestGateway(_cluster, "--topic", "pay-*").StartAsync();
        SortedDictionary<int, MqttPacket> open = [];
        int sent = 0;
        for (int kills = 4; kills >= 0; kills--)
        {
            using RawMqtt till = await RawMqtt.ConnectAsync(gateway, "till", isDurable: true);
            foreach (MqttPublishPacket repeat in open.Values.OfType<MqttPublishPacket>())
            {
                repeat.Dup = true;
            }

            await till.SendAsync(open.Values);
            for (int end = sent + 300; sent < end || (kills == 0 && open.Count > 0);)
            {
                if (sent < end && open.Count < Window)
                {
                    await till.SendAsync(open[sent] = RawMqtt.Publish("pay-1", $"{sent} ", 1 + (sent % Window), qos: 2));
                    sent++;
                    continue;
                }

                MqttPacketWithIdentifier answer = (MqttPacketWithIdentifier)await till.ReadAnyAsync();
                int number = open.Keys.Single(one => 1 + (one % Window) == answer.PacketIdentifier);
                open.Remove(number);
                if (answer is MqttPubRecPacket)
                {
                    await till.SendAsync(open[number] = new MqttPubRelPacket { PacketIdentifier = answer.PacketIdentifier });
                }
            }

            await gateway.KillAsync();
            await gateway.StartAsync();
        }

        string all = (await _cluster.OkAsync("subscribe", "pay-1", "--until-end", "--raw")).Output;
        Assert.Equal(Enumerable.Range(0, sent), all.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(int.Parse).Order());
    }

    [Fact]
    public async Task G9_a_restore_ends_only_the_session_whose_messages_waited_at_the_witnesses()
    {
        await _cluster.StartAsync(All);
        await _cluster.OkAsync("client", "add", "gw");
        await _cluster.OkAsync("topic", "add", "busy", "--publish", "gw", "--read", "gw");
        await _cluster.OkAsync("topic", "add", "calm", "--publish", "gw", "--read", "gw");
        using TestGateway gateway = await new TestGateway(
            _cluster, "--identity", "gw", "--topic", "busy", "--topic", "calm", "--limit", "queued-bytes=64KiB").StartAsync();
        await KeepAsync(gateway, "behind", "busy");
        _cluster.Stop(All);
        foreach (int witness in All)
        {
            Folders.Copy(DataOf(witness), _cluster[$"snapshot-{witness}"]);
        }

        await _cluster.StartAsync(All);
        await KeepAsync(gateway, "later", "calm");
        using (RawMqtt writer = await RawMqtt.ConnectAsync(gateway, "writer"))
        {
            await writer.PublishAsync(RawMqtt.Publish("calm", "kept"));
            for (int i = 0; i < 10; i++)
            {
                await writer.PublishAsync(RawMqtt.Publish("busy", new string('x', 4000)));
            }

            await writer.SubscribeAsync("+/read-back");
        }

        await RestoreAsync();
        await Deadline.UntilAsync(() => gateway.Process.Written().Split("ready on").Length > 2, gateway.Process.Written);
        gateway.FindPorts();

        using RawMqtt later = await RawMqtt.ConnectAsync(gateway, "later", isDurable: true);
        Assert.Equal("kept", await TakeAsync(later));
        await later.SendAsync(RawMqtt.Publish("calm", "after", id: 0, qos: 0));
        Assert.Equal("after", await TakeAsync(later));
        using RawMqtt behind = await RawMqtt.ConnectAsync(gateway, "behind", isDurable: true);
        while (await behind.ReadAnyAsync() is MqttPublishPacket message)
        {
            await behind.AckAsync(message);
        }

        using RawMqtt again = await RawMqtt.ConnectAsync(gateway, "behind", isDurable: true);
        Assert.False(again.Answer.IsSessionPresent);
    }

    public void Dispose() => _cluster.Dispose();

    private static async Task KeepAsync(TestGateway gateway, string id, string filter)
    {
        using RawMqtt client = await RawMqtt.ConnectAsync(gateway, id, isDurable: true);
        await client.SubscribeAsync(filter);
    }

    private static async Task<string> TakeAsync(RawMqtt client)
    {
        MqttPublishPacket message = await client.ReadAsync<MqttPublishPacket>();
        await (message.PacketIdentifier == 0 ? Task.CompletedTask : client.AckAsync(message));
        return RawMqtt.TextOf(message);
    }

    private string DataOf(int witness) => _cluster[$"cluster/witness-{witness}/data"];

    private async Task RestoreAsync()
    {
        _cluster.Stop(All);
        foreach (int witness in All)
        {
            Directory.Delete(DataOf(witness), recursive: true);
            Directory.Move(_cluster[$"snapshot-{witness}"], DataOf(witness));
        }

        foreach (string witness in new[] { "0", "1", "2" })
        {
            await _cluster.OkAsync("committee", "restore", _cluster["restore.bft"], "--index", witness, "--yes");
        }

        await _cluster.StartAsync(All);
        await _cluster.OkAsync("committee", "status", "--wait", "1m", "--index", "0");

        // B8: the witnesses refuse the gateway's key until then.
        await _cluster.OkAsync("directory", "confirm");
    }
}
