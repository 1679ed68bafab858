using System.Text;
using Bft.Gateway.Migrations;
using Bft.Messaging;
using Bft.Protocol.Receiving;

namespace Bft.Gateway.Tests;

[Collection(GatewayClusterCollection.Name)]
public sealed class StateFileMoveTests(GatewayCluster cluster)
{
    private const int Retained = 50;

    [Fact]
    public async Task A_state_file_moves_whole_and_only_once_wherever_a_move_has_crashed()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.StopAsync();
        string file = WriteFile(gateway);
        await gateway.PublishAsOtherAsync(TestMessages.Of("command/1", "meanwhile"));

        // One move has crashed during its snapshot.
        await gateway.RollBackAsync(
            StateOf(gateway).ToDictionary(pair => $"\0{pair.Name}", pair => Encoding.UTF8.GetBytes(pair.Json!), StringComparer.Ordinal),
            isWhole: false);
        await gateway.StartAsync();

        using (RawMqtt device = await gateway.ConnectAsync("device-1", isDurable: true))
        {
            Assert.Equal(["command 1", "meanwhile"], await device.TakeAsync(2));
            await device.SubscribeAsync($"{gateway.Name}/meter/#");
            Assert.Equal(Retained, (await device.TakeAsync(Retained)).Distinct().Count());
        }

        // Another has crashed after it.
        Assert.False(await HasSessionAsync(gateway, "latest"));
        await gateway.StopAsync();
        File.Move($"{file}.old", file);
        File.Delete(Path.Combine(gateway.StateFolder, StateFileMove.MovedFileName));
        await gateway.StartAsync();
        Assert.True(await HasSessionAsync(gateway, "latest"));
        Assert.False(File.Exists(file));
    }

    [Fact]
    public async Task A_state_file_replaces_other_sessions_only_when_the_operator_says_so_and_leaves_their_gateway_alone()
    {
        bool replaces = false;
        await using LocalGateway old = await cluster.StartAsync(options => options with { ReplacesState = replaces });
        await old.StopAsync();
        WriteFile(old);
        await using LocalGateway early = old.Twin(isStandby: false);
        await early.StartAsync();
        await HasSessionAsync(early, "newcomer");

        GatewayException refusal = await Assert.ThrowsAsync<GatewayException>(() => old.StartAsync());

        Assert.Contains("--replace-state", refusal.Message, StringComparison.Ordinal);
        Assert.True(await HasSessionAsync(early, "newcomer"));
        await early.StopAsync();
        replaces = true;
        await old.StartAsync();
        Assert.Equal((true, false), (await HasSessionAsync(old, "device-0"), await HasSessionAsync(old, "newcomer")));
    }

    [Fact]
    public async Task The_witnesses_see_no_message_of_a_state_file_that_its_gateway_may_have_decrypted()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await using (MessageBus own = gateway.Client.CreateBus())
        {
            await own.PublishEncryptionKeyAsync();
        }

        await gateway.StopAsync();
        WriteFile(gateway);

        await gateway.StartAsync();

        string saved = string.Concat((await gateway.SavedAsync()).Restore().Values.Select(Encoding.UTF8.GetString));
        Assert.DoesNotContain(Convert.ToBase64String("value "u8), saved, StringComparison.Ordinal);
        Assert.DoesNotContain(Convert.ToBase64String("command 1"u8), saved, StringComparison.Ordinal);
        using RawMqtt device = await gateway.ConnectAsync("device-1", isDurable: true);
        Assert.Equal(["command 1"], await device.TakeAsync(1));
        await device.SubscribeAsync($"{gateway.Name}/meter/7");
        Assert.Equal(["value 7"], await device.TakeAsync(1));
    }

    [Fact]
    public async Task A_damaged_file_of_the_first_version_is_logged_and_set_aside()
    {
        await using LocalGateway gateway = await cluster.StartAsync();
        await gateway.StopAsync();
        string file = Path.Combine(gateway.StateFolder, "session-0.1.json");
        await File.WriteAllTextAsync(file, "{\"clientId\":");

        await gateway.StartAsync();

        Assert.True(File.Exists($"{file}.old"));
        Assert.Contains($"Ignoring the damaged file {file}", gateway.Log, StringComparison.Ordinal);
    }

    private static IEnumerable<(string Name, string? Json)> StateOf(LocalGateway gateway) =>
        OldStateLog.Fleet(gateway.Name, new Cursor(new(gateway.Name)).Encode(), Retained, sessions: 3);

    private static string WriteFile(LocalGateway gateway)
    {
        string file = Path.Combine(gateway.StateFolder, StateLog.Name);
        OldStateLog.Commit(file, StateOf(gateway));
        return file;
    }

    private static async Task<bool> HasSessionAsync(LocalGateway gateway, string id)
    {
        using RawMqtt client = await gateway.ConnectAsync(id, isDurable: true);
        return client.Answer.IsSessionPresent;
    }
}
