using System.Diagnostics;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Diagnostics;

public sealed class StatusReportTests
{
    [Fact]
    public async Task A_witness_tells_of_itself_what_is_so()
    {
        long before = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        await using LocalCluster cluster = await LocalCluster.StartedAsync();
        long started = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        using TestPublisher publisher = await new TestPublisher(cluster).ConnectAsync(0, 1, 2, 3);
        await publisher.PublishManyAsync(3);
        StreamStatus stream = new(publisher.Header.Id, publisher.Header.Topic, publisher.Header.Publisher, publisher.Header.Incarnation, new Sequence(2), Sequence.Zero);
        using TestConnection connection = new(cluster, 1);
        long begun = Stopwatch.GetTimestamp();
        StatusFrame status;
        long bytes;
        do
        {
            // What is certified is stored a moment later.
            Assert.True(Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience, cluster[1].Log);
            bytes = BytesOf(cluster);
            status = await connection.StatusAsync(cluster.Reader);
        }
        while (!status.Streams.SequenceEqual([stream]) || !status.Peers.All(peer => peer.IsConnected));

        Assert.Equal((1, WitnessState.Serving, "", 0, 1, false), (status.Witness.Value, status.State, status.Text, status.EvidenceCount, status.StreamCount, status.IsStreamsTruncated));
        Assert.Equal([0, 2, 3], status.Peers.Select(peer => peer.Witness.Value));
        Assert.InRange(status.StartedUnixMs, before, started);
        Assert.InRange(status.JournalBytes, bytes, BytesOf(cluster));
        Assert.NotEqual(default, status.Run);
        Assert.NotEqual(default, status.Mark);
    }

    [Fact]
    public void A_file_that_goes_away_after_it_was_listed_counts_nothing()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory();
        FileInfo kept = new(Path.Combine(folder.FullName, "kept"));
        File.WriteAllBytes(kept.FullName, new byte[1000]);

        Assert.Equal(1000, StatusReport.BytesOf([kept, new FileInfo(Path.Combine(folder.FullName, "gone"))]));
        folder.Delete(recursive: true);
    }

    [Fact]
    public void A_folder_that_is_gone_measures_nothing()
    {
        string gone = Path.Combine(Path.GetTempPath(), Guid.NewGuid().ToString());

        Assert.Equal(0, StatusReport.Measured(() => StatusReport.BytesOf(new DirectoryInfo(gone).EnumerateFiles())));
        Assert.Equal(0, StatusReport.Measured(() => new DriveInfo(gone).AvailableFreeSpace));
    }

    [Theory]
    [InlineData(WitnessState.Serving, "", "")]
    [InlineData(WitnessState.Serving, "The disk is full", "The disk is full")]
    [InlineData(WitnessState.Recovering, "", "The witness acknowledges no batches until enough peers have answered its start-up rollback check. If this lasts, check that the other witnesses are running and reachable")]
    [InlineData(WitnessState.NotAcking, "The disk is full", "The witness has lost data and acknowledges no batches for two days. See docs/operations.md, 'A disk rolled back, a witness wiped'. The disk is full")]
    public void It_says_what_an_operator_should_know(WitnessState state, string disk, string text) => Assert.Equal(text, StatusReport.TextOf(state, disk));

    private static long BytesOf(LocalCluster cluster) => StatusReport.BytesOf(new DirectoryInfo(cluster.DataDirectory(1)).EnumerateFiles());
}
