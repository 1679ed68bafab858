using System.Diagnostics;
using Bft.Cluster.Tests.Support;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>Witnesses whose history is several times as large as their disks.</summary>
[Collection(TieredCluster.Collection)]
public sealed class SmallDiskTests(ITestOutputHelper output)
{
    [MountFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_all_is_read_back_although_the_witness_and_the_store_are_killed_at_random()
    {
        (int localMiB, int diskMiB, int publishedMiB) = (256, 1024, 5120);
        await using TieredCluster tiered = await TieredCluster.MadeAsync(ProcessCluster.Count, $"{localMiB}MiB");
        ProcessCluster cluster = tiered.Cluster;
        for (int witness = 0; witness < ProcessCluster.Count; witness++)
        {
            cluster.PutOnSmallDisk(witness, $"{diskMiB}m");
        }

        await cluster.StartAsync();
        int seed = Random.Shared.Next();
        output.WriteLine($"Seed {seed}");
        Random random = new(seed);
        Blobs blobs = new(cluster);
        (int witnessKills, int storeKills) = (0, 0);
        int nextKillMiB = 0;
        Stopwatch publishingTime = Stopwatch.StartNew();
        Task publishing = blobs.PublishAsync(publishedMiB);
        while (!publishing.IsCompleted || witnessKills == 0 || storeKills == 0)
        {
            await Wait.PassAsync(TimeSpan.FromMilliseconds(random.Next(200, 6_000)));
            Assert.All(Enumerable.Range(0, ProcessCluster.Count), witness => Assert.False(cluster[witness].HasExited));

            // On a slow machine, kills that follow the clock alone would end every upload, and so stop the publisher.
            if (blobs.SentMiB < nextKillMiB && !publishing.IsCompleted)
            {
                continue;
            }

            nextKillMiB = blobs.SentMiB + 64;
            int victims = random.Next(1, 4);
            if ((victims & 1) != 0)
            {
                witnessKills++;
                await cluster.KillAsync(0);
                cluster.Launch(0);
            }

            if ((victims & 2) != 0)
            {
                storeKills++;
                await tiered.Server.KillAsync();
                await tiered.Server.StartAsync();
            }
        }

        await publishing;

        // The killed witness can be gigabytes behind, so it gets as much time as the others took.
        await Levels.ReachedAsync(cluster, ProcessCluster.Patience + publishingTime.Elapsed);
        await tiered.EvictedAsync(0, localMiB);
        await blobs.AssertServedByAsync(0);
        await blobs.ReadAsync(0, publishedMiB * 4);
        Assert.DoesNotContain("damage", cluster[0].Log, StringComparison.OrdinalIgnoreCase);
        output.WriteLine($"{publishedMiB} MiB; {witnessKills} kills of the witness, {storeKills} of the store");
    }

    [MountFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_a_witness_takes_no_more_than_its_disk_holds_while_uploads_lag_and_catches_up_afterwards()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        cluster.PutOnSmallDisk(0, "160m");
        Assert.Null(OutsideProgram.ErrorOf("kill", "-STOP", $"{tiered.Server.ProcessId}"));
        await cluster.StartAsync();
        Blobs blobs = new(cluster);

        // The other three certify it all, and witness 0 tries to fetch from them what it did not take.
        await blobs.PublishAsync(170);
        await cluster[0].SaysAsync("warning[613]");

        // Without witness 3, a publisher needs witness 0, and so has to wait for the uploads.
        await cluster.KillAsync(3);
        Task publishing = blobs.PublishAsync(1);
        Assert.Null(OutsideProgram.ErrorOf("kill", "-CONT", $"{tiered.Server.ProcessId}"));
        await publishing;
        await cluster.StartAsync(3);
        await blobs.AssertServedByAsync(0);
    }

    [MountFact("minio")]
    [Trait("Category", "Long")]
    public async Task S4_a_witness_whose_disk_filled_during_an_outage_starts_and_goes_on_when_the_store_is_back()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        ProcessCluster cluster = tiered.Cluster;
        SmallDisk disk = cluster.PutOnSmallDisk(0, "160m");
        await tiered.Server.KillAsync();
        await cluster.StartAsync();
        Blobs blobs = new(cluster);
        await blobs.PublishAsync(170);
        await cluster[0].SaysAsync("warning[613]");
        await cluster.KillAsync(0);

        // The witness leaves some space free, which another program takes.
        disk.Fill();
        await cluster.StartAsync(0);
        await cluster[0].SaysAsync("error[510]");

        await tiered.Server.StartAsync();
        await tiered.EvictedAsync();
        disk.Free();
        await blobs.AssertServedByAsync(0);
    }
}
