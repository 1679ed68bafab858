namespace Bft.Compatibility.Tests;

/// <summary>Today's witness remembers the slots and streams in which a released one had promised not to ack.</summary>
public sealed class TakeOverRecordTests
{
    [Theory]
    [MemberData(nameof(Fixture.ReleasesWith), "reserved", MemberType = typeof(Fixture))]
    public async Task Reserved_slots_streams_set_aside_and_forgotten_marks_reach_the_next_checkpoint(string release)
    {
        await using ProcessCluster cluster = new Fixture(release).Restore("reserved");
        JournalSummary released = JournalSummary.Of(cluster.Folder.WitnessData(0));

        StoppedWitness.WriteCheckpointWithPages(cluster.Folder, 0);

        JournalSummary today = JournalSummary.Of(cluster.Folder.WitnessData(0));
        Assert.True(today is { StartsAtCheckpoint: true, HasChain: true, HasTakenOver: true });
        foreach (byte kind in new[] { JournalSummary.Reserved, JournalSummary.SetAside, JournalSummary.ForgottenMark })
        {
            string head = Assert.Single(released.HeadsOf(kind, inCheckpoint: false));
            Assert.Equal([head], today.HeadsOf(kind, inCheckpoint: true));
        }
    }
}
