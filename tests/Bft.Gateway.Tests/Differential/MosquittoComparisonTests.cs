using System.Globalization;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests.Differential;

/// <summary>Random scripts give each client the same from the gateway as from Mosquitto.</summary>
/// <remarks>BFT_MQTT_SEEDS=FIRST..LAST chooses other seeds.</remarks>
public sealed class MosquittoComparisonTests(ITestOutputHelper output)
{
    private static readonly int ScriptsAtOnce = TestRun.Size(5, 20);

    [ProgramFact("mosquitto")]
    public async Task Clients_receive_the_same_as_from_Mosquitto()
    {
        int[] range = [.. (Environment.GetEnvironmentVariable("BFT_MQTT_SEEDS") ?? TestRun.Size("1..15", "1..2000"))
            .Split("..").Select(seed => int.Parse(seed, CultureInfo.InvariantCulture))];
        int[] seeds = [.. Enumerable.Range(range[0], range[^1] - range[0] + 1)];
        long lines = 0;
        foreach (IGrouping<int, int> batch in seeds.GroupBy(seed => (seed - 1) / ScriptsAtOnce))
        {
            // With little memory, messages wait at the witnesses instead of in the gateway.
            lines += await CompareAsync([.. batch.Select(seed => new Script(seed))], (batch.Key % 3) switch { 0 => 128 << 20, 1 => 64 << 10, _ => 1024 });
        }

        output.WriteLine($"{seeds.Length} seeds, {lines} deliveries");
        Assert.True(lines > 20 * seeds.Length, "The scripts deliver too little to show anything.");
    }

    private static async Task<int> CompareAsync(Script[] scripts, int queuedBytes)
    {
        await using BftTestCluster witnesses = await BftTestCluster.StartAsync(new() { Clients = ["gw"], Groups = [] });
        await using Mosquitto mosquitto = await new Mosquitto(
            "queue_qos0_messages true", "allow_duplicate_messages true", "max_queued_messages 0", "max_inflight_messages 0").StartAsync();
        await using LocalGateway gateway = new(witnesses, "gw", options => options with
        {
            Topics = [new Topic("dev-*"), new Topic("home")],
            Root = new Topic("rest"),
            HasPublisherProperty = false,
            Limits = new() { QueuedBytes = queuedBytes },
        });
        await gateway.StartAsync();
        Player[] models = [.. scripts.Select(script => new Player(script, mosquitto, isMosquitto: true))];
        Player[] players = [.. scripts.Select(script => new Player(script, gateway, isMosquitto: false))];
        try
        {
            for (int part = 0; part <= Script.Restarts; part++)
            {
                await (part > 0 ? Task.WhenAll(mosquitto.RestartAsync(), gateway.RestartAsync()) : Task.CompletedTask);
                await Task.WhenAll(models.Select(model => Task.Run(() => model.PlayAsync(model: null))));
                await Task.WhenAll(players.Select((player, i) => Task.Run(() => player.PlayAsync(models[i]))));
            }

            return players.SelectMany(player => player.Seen).Sum(seen => seen.Split("client ").Length - 1);
        }
        finally
        {
            Array.ForEach([.. models, .. players], player => player.Dispose());
        }
    }
}
