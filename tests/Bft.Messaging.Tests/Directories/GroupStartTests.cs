using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class GroupStartTests : DirectoryTest
{
    private const string Progress = "group/mill@acme";
    private const int Padding = 900;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Trait("Category", "Long")]
    public async Task A_member_skips_old_records_only_if_a_recent_snapshot_covers_them(bool hasSnapshot)
    {
        MessageBus ann = Start("ann");
        await PublishAsync(ann, "first");
        await WorkAsync(ann, "first");

        // The padding continues the member's own stream, and so buries the record of the first job.
        await using (Publisher padding = await ann.Client.OpenPublisherAsync(new Topic(Progress), null, Limit))
        {
            for (int i = 0; i < Padding; i++)
            {
                await padding.PublishAsync(Text("x"), Limit);
            }
        }

        if (hasSnapshot)
        {
            await PublishAsync(ann, "second");
            await WorkAsync(ann, "second");
        }

        await PublishAsync(ann, "last");
        MessageBus ben = Start("ben");
        await WorkAsync(ben, "last");

        Assert.Equal(hasSnapshot, ben.Client.BatchesTransferred < Padding / 2);
    }

    [Fact]
    public void A_removed_topic_keeps_the_generation_of_its_reset_and_calls_for_one_snapshot()
    {
        GroupLog log = new();
        log.ProgressOf("reset").Reset(7);
        foreach (string subject in (string[])["reset", "plain"])
        {
            log.ProgressOf(subject).Finish(new JobRange(default, default, new Offset(3, 0)));
            Assert.Equal((true, false), (log.Remove(subject), log.Remove(subject)));
        }

        ProgressSection left = Assert.Single(log.Snapshot(new MemberState()).Sections);
        Assert.Equal(("reset", 7), (left.Subject, left.Generation));
        Assert.Empty(left.Finished);
    }

    private async Task WorkAsync(MessageBus bus, string expected)
    {
        await using Consumer consumer = await bus.OpenConsumerAsync(Jobs, Mill);
        await (await TakeAsync(consumer, expected)).AckAsync();
    }
}
