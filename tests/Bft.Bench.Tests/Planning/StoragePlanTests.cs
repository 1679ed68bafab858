using Bft.Bench.Planning;

namespace Bft.Bench.Tests.Planning;

/// <summary>The expected values are worked out by hand. A month has 2,592,000 seconds and 720 hours.</summary>
public sealed class StoragePlanTests
{
    private const long MiB = 1 << 20;
    private const long GiB = 1 << 30;

    /// <summary>Four witnesses keep 1 MiB and 10 batches a second for 100 days, which is 8,640,000 MiB.</summary>
    private static StoragePlan Planned(Tiering tiering) => new(tiering, 4, MiB, 10, 8_640_000.0 * MiB);

    [Fact]
    public void A_witness_pays_for_its_segments_its_listings_and_its_reads()
    {
        StoragePlan plan = Planned(new Tiering(10 * GiB) { ReadBackBytes = 4000 * MiB });

        Assert.Equal((64.0 * MiB, 135_000.0), (plan.SegmentBytes, plan.Objects));
        Assert.Equal(
            new StorageUse(
                StoredBytes: 8_640_000.0 * MiB,
                Puts: 40_500, // 2,592,000 / 64
                Lists: 97_200, // 720 · 135
                Gets: 8_641_720, // 8,640,000 for the scrub, 4,000 / 4 read back, 720 for the owner object
                Heads: 81_000,
                Deletes: 40_500,
                ReadBytes: 8_641_000.0 * MiB),
            plan.PerWitness);
    }

    [Fact]
    public void The_cluster_stores_a_copy_for_each_witness_but_reads_history_back_once()
    {
        StoragePlan plan = Planned(new Tiering(10 * GiB) { ReadBackBytes = 4000 * MiB, IsScrubbed = false });

        Assert.Equal(
            new StorageUse(34_560_000.0 * MiB, 162_000, 388_800, 4000 + 2880, 324_000, 162_000, 4000.0 * MiB),
            plan.PerCluster);
        Assert.Equal(0, plan.ScrubBytesPerSecond);
    }

    [Theory]
    [InlineData(512, 64, 40_500, 8_640_720)]
    [InlineData(256, 32, 81_000, 8_640_720)]
    [InlineData(12, 1.5, 1_728_000, 11_520_720)] // Each of the 5,760,000 objects takes two GETs.
    public void A_small_local_size_makes_smaller_and_more_objects(int local, double segment, int puts, int gets)
    {
        StoragePlan plan = Planned(new Tiering(local * MiB));

        Assert.Equal((segment * MiB, puts, gets), (plan.SegmentBytes, plan.PerWitness.Puts, plan.PerWitness.Gets));
    }

    [Theory]
    [InlineData(1, 720)]
    [InlineData(64_000, 720)]
    [InlineData(64_001, 1440)]
    public void A_listing_takes_a_request_for_each_thousand_objects(int keptMebibytes, int lists)
    {
        StoragePlan plan = Planned(new Tiering(GiB)) with { KeptBytes = keptMebibytes * MiB };

        Assert.Equal(lists, plan.PerWitness.Lists);
    }

    [Fact]
    public void The_index_is_in_memory_once_and_on_the_disk_twice()
    {
        StoragePlan plan = Planned(new Tiering(10_000_000_000));

        Assert.Equal(4_492_800_000, plan.IndexBytes); // 86,400,000 batches · 52
        Assert.Equal(1_347_840_000, plan.IndexBytesPerMonth); // 25,920,000 batches · 52
        Assert.Equal(18_985_600_000, plan.DiskBytes);
    }

    [Fact]
    public void An_outage_adds_what_arrives_meanwhile_to_the_disk()
    {
        StoragePlan plan = Planned(new Tiering(10 * GiB) { Outage = TimeSpan.FromHours(6) });

        Assert.Equal(21_600.0 * MiB, plan.OutageDiskBytes - plan.DiskBytes);
    }

    [Fact]
    public void The_disk_never_holds_more_than_retention_keeps()
    {
        StoragePlan plan = Planned(new Tiering(10 * GiB)) with { KeptBytes = 100 * MiB };

        Assert.Equal(104_961_600, plan.DiskBytes); // 100 MiB, and 1,000 batches · 104
        Assert.Equal(104_961_600, plan.OutageDiskBytes);
    }

    [Fact]
    public void Each_price_applies_to_its_own_amounts()
    {
        StoragePrices prices = new() { Storage = 2, Put = 3, Get = 5, Delete = 7, Egress = 11 };

        StorageBill bill = prices.BillFor(new StorageUse(1000, 10, 20, 400, 50, 6, 70));

        Assert.Equal(new StorageBill(2000, 90, 2250, 42, 770), bill);
        Assert.Equal(5152, bill.Total);
    }

    [Fact]
    public void A_missing_price_is_not_a_price_of_zero()
    {
        StorageUse use = new(1000, 10, 20, 400, 50, 6, 70);

        Assert.Null(new StoragePrices().BillFor(use).Total);
        Assert.Equal(0, new StoragePrices { Delete = 0 }.BillFor(use).Total);
        Assert.Equal(new StorageBill(null, 90, null, null, null), new StoragePrices { Put = 3 }.BillFor(use));
    }
}
