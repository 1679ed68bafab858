using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Support;

/// <summary>Lets witness 3 lie to a reader, however slow the machine is.</summary>
/// <remarks>R4 replaces a witness that is a second behind two others, so only one other runs until the lie is told.</remarks>
internal static class FirstLiar
{
    public static SubscriptionOptions Options { get; } =
        new() { FirstServing = new WitnessIndex(3), SilenceMax = TimeSpan.FromMinutes(1) };

    /// <summary>Waits until the witnesses store a stream, and then leaves only witness 0 and the liar running.</summary>
    public static async Task<ByzantineWitness> StartAsync(
        LocalCluster cluster, StreamId stream, Func<ISubscribeReply, ISubscribeReply> forge)
    {
        await using BftClient client = cluster.Connect();
        await client.WaitForTipsAsync(stream);
        await Task.WhenAll(cluster.StopAsync(1), cluster.StopAsync(2), cluster.StopAsync(3));
        return await ByzantineWitness.StartAsync(cluster, 3, honest: 0, forge);
    }

    /// <summary>Waits for the lie, and then starts the other correct witnesses again.</summary>
    public static async Task RestartOthersAsync(LocalCluster cluster, Func<bool> hasLied)
    {
        await Eventually.TrueAsync(hasLied);
        await Task.WhenAll(cluster.StartAsync(1), cluster.StartAsync(2));
    }
}
