using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class LocalDiskTests : ClusterTest
{
    [Fact]
    public async Task A_consumer_whose_stop_has_run_out_of_time_still_writes_its_last_record()
    {
        int writes = 0;

        await LocalDisk.RetryAsync(Cluster.CreateBus("alice"), new Topic("jobs"), () => Task.FromResult(++writes), new(canceled: true));

        Assert.Equal(1, writes);
    }
}
