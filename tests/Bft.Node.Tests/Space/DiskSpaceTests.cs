using Bft.Configuration;
using Bft.Crypto;
using Bft.Node.Tests.Sharing;
using Bft.Node.Tests.Store;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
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
    [InlineData("dead/mill", 40)]
    [InlineData("$bft/parked/0/group/mill", 30)]
    [InlineData("group/mill", 20)]
    [InlineData("gateway/gw", 20)]
    public void S5_what_frees_space_is_taken_longest(string topic, int leftMiB)
    {
        DiskSpace space = WithFree(80);
        int freeMiB = 80;
        for (; space.Admits(StreamIn(topic)); freeMiB--)
        {
            space.OnRecorded(StreamIn(topic), 1 << 20);
        }

        Assert.InRange(freeMiB, leftMiB, leftMiB + 1);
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

    [Fact]
    public void S5_a_worker_goes_on_after_another_organisation_has_used_up_its_part()
    {
        using TestCluster cluster = new();
        using StoringWitness witness = new(cluster, new SimulatedDisk(), segmentBytes: 1 << 24);
        long freeBytes = 20 << 20;
        DiskSpace space = new(() => new DiskSize(freeBytes, 400 << 20), () => TwoOrganisations.Cluster, NullLogger.Instance);
        TestStream greedy = cluster.Stream(0, "group/g@greedy"), worker = cluster.Stream(TwoOrganisations.AcmeNumber, "group/mill@acme");
        Pass();
        Assert.False(space.Admits(worker.Header));
        freeBytes += 1 << 20;
        Pass();
        while (space.Admits(greedy.Header))
        {
            Store(greedy.Append(new string('x', 100_000)));
        }

        // Their blocks in the journal would fill the worker's part three times.
        for (int record = 0; record < 200; record++)
        {
            Assert.True(space.Admits(worker.Header));
            Store(worker.Append("done"));
        }

        Assert.False(space.HasRoomFor(greedy.Header));
        Assert.True(space.Admits(cluster.Stream(TwoOrganisations.AcmeNumber, "$bft/parked/0/group/mill@acme").Header));

        void Store(VerifiedBatch batch)
        {
            witness.OnBatch(batch);
            witness.Certify(cluster, batch);
            space.OnRecorded(batch.Statement.Statement.Header, batch.Body.Length);
            freeBytes -= batch.Body.Length + 1000;
            Pass();
        }

        void Pass()
        {
            for (int tick = 0; tick < 10; tick++)
            {
                space.OnTick(witness.Journal, witness.Store);
            }
        }
    }

    [Fact]
    public void S5_deleted_records_give_their_room_back_but_older_data_earns_none()
    {
        ReserveUse use = new();
        ReserveUser acme = new("acme", IsAdmin: false);
        use.OnMeasured(new() { [acme] = 1000 });
        use.OnWritten(acme, 500);
        Assert.Equal(500, use.BytesOf(acme));

        use.OnMeasured(new() { [acme] = 1020 });
        Assert.Equal(20, use.BytesOf(acme));

        use.OnMeasured(new() { [acme] = 100 });
        use.OnMeasured(new() { [acme] = 400 });
        Assert.Equal(300, use.BytesOf(acme));
    }

    private static DiskSpace WithFree(long freeMiB) => new(() => new DiskSize(freeMiB << 20, 400 << 20), () => Cluster, NullLogger.Instance);

    private static StreamHeader StreamIn(string topic) => new(Cluster.Committee.Cluster, KeyOf(9), new Topic(topic), new Incarnation(1, 1));

    private static PublicKey KeyOf(int party)
    {
        using Ed25519Signer signer = new(Enumerable.Repeat((byte)party, Ed25519Signer.SeedLength).ToArray());
        return signer.PublicKey;
    }
}
