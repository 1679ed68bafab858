using System.Diagnostics;
using System.Globalization;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Protocol.Bodies;

namespace Bft.Compatibility.Tests;

public sealed class CommitteeMeasurement
{
    private const int MessageBytes = 256 * 1024;

    /// <summary>BFT_MEASURE_GIB is the size of the history, and 1 by default.</summary>
    [MeasurementFact]
    public async Task The_pause_of_a_publisher_during_a_change()
    {
        int gibibytes = int.Parse(Environment.GetEnvironmentVariable("BFT_MEASURE_GIB") ?? "1", CultureInfo.InvariantCulture);
        await using ProcessCluster cluster = new(TimeSpan.FromHours(1));
        Operators operators = new(cluster);
        await cluster.InitAsync(Programs.Bft);
        ClusterFolder.Witnesses.ToList().ForEach(index => operators.Start(index));
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync("history");
        Message large = new(new byte[MessageBytes]);
        for (long sent = 0; sent < (long)gibibytes << 30; sent += MessageBytes)
        {
            await publisher.SendAsync(large, cluster.Timeout);
        }

        await publisher.FlushAsync(cluster.Timeout);
        await operators.ProposeAsync("change.bft", ["--remove", "3", .. await operators.CreateAsync(4)]);
        while ((await operators.WhenSettledAsync()).Events("witness").Select(witness => witness.GetProperty("storedBatches").GetInt64()).Distinct().Count() > 1)
        {
            await Task.Delay(TimeSpan.FromSeconds(5), cluster.Timeout);
        }

        await MeasureAsync("a witness is replaced", [0, 1, 2]);
        await operators.KillAsync(3);
        foreach (int member in new[] { 0, 1, 2, 4 })
        {
            await operators.ProposeAsync("change.bft", await operators.RotateAsync(member));
            await MeasureAsync("a key is rotated", [0, 1, 4]);
        }

        async Task MeasureAsync(string what, int[] voters)
        {
            await operators.ApproveAsync("change.bft", voters[0]);
            await operators.ApproveAsync("change.bft", voters[1]);
            PublishedMessage first = await publisher.PublishAsync("before", cluster.Timeout);
            Task last = operators.ApproveAsync("change.bft", voters[2]);
            TimeSpan longest = default;
            for (int after = 0; after < 200;)
            {
                long begun = Stopwatch.GetTimestamp();
                PublishedMessage message = await publisher.PublishAsync("during", cluster.Timeout);
                longest = TimeSpan.FromTicks(Math.Max(longest.Ticks, Stopwatch.GetElapsedTime(begun).Ticks));
                after += message.Batch.Certificate.Epoch == first.Batch.Certificate.Epoch ? 0 : 1;

                // A repeat would be in a new stream.
                Assert.Equal(first.Batch.Header.Id, message.Batch.Header.Id);
            }

            await last;
            await operators.WhenSettledAsync();
            MeasurementFactAttribute.Report($"{gibibytes} GiB of history, {what}: the slowest publish took {longest.TotalMilliseconds:0} ms.");
        }
    }
}
