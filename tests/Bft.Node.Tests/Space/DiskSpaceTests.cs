using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Node.Tests.Space;

/// <summary>A unit of this disk is 10 MiB.</summary>
public sealed class DiskSpaceTests
{
    private static readonly ClusterFile Cluster = NewCluster.Create(
        "small",
        new byte[32],
        [.. Enumerable.Range(0, 4).Select(i => new WitnessEntry(new WitnessIndex(i), new Uri($"https://w{i}:1"), KeyOf(i), default))],
        [],
        new ClusterLimits());

    [Theory]
    [InlineData("orders", 70)]
    [InlineData("dead/mill", 50)]
    [InlineData("$bft/parked/0/group/mill", 40)]
    [InlineData("group/mill", 20)]
    [InlineData("gateway/gw", 20)]
    public void S5_what_frees_space_is_taken_longest(string topic, int freeMiB)
    {
        Assert.True(WithFree(freeMiB + 1).Admits(StreamIn(topic)));
        Assert.False(WithFree(freeMiB).Admits(StreamIn(topic)));
    }

    [Fact]
    public void S5_dead_letters_and_copies_in_flight_leave_the_part_for_progress()
    {
        DiskSpace space = WithFree(51);
        foreach (StreamHeader stream in (StreamHeader[])[StreamIn("dead/mill"), StreamIn("$bft/parked/0/group/mill")])
        {
            while (space.HasRoomFor(stream))
            {
                space.OnRecorded(stream, 1 << 20);
            }
        }

        Assert.True(space.Admits(StreamIn("group/mill")));
    }

    private static DiskSpace WithFree(long freeMiB) => new(() => new DiskSize(freeMiB << 20, 400 << 20), () => Cluster, NullLogger.Instance);

    private static StreamHeader StreamIn(string topic) => new(Cluster.Committee.Cluster, KeyOf(9), new Topic(topic), new Incarnation(1, 1));

    private static PublicKey KeyOf(int party)
    {
        using Ed25519Signer signer = new(Enumerable.Repeat((byte)party, Ed25519Signer.SeedLength).ToArray());
        return signer.PublicKey;
    }
}
