namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class JobShareTests : DirectoryTest
{
    [Fact]
    public async Task A_sender_above_its_share_holds_up_no_other_and_its_jobs_keep_their_order()
    {
        const int Count = 120;
        MessageBus ann = Start("ann");
        MessageBus ben = Start("ben");
        for (int i = 0; i < Count; i++)
        {
            await ann.PublishAsync(Jobs, Text($"{i}") with { Key = "one"u8.ToArray() }, null, Limit);
        }

        await using Consumer consumer = await ben.OpenConsumerAsync(Jobs, Mill with { OpenMax = 40 }, Limit);
        Job first = await TakeAsync(consumer, "0");
        await PublishAsync(ben, "other");
        await (await TakeAsync(consumer, "other")).AckAsync();

        await first.AckAsync();
        for (int i = 1; i < Count; i++)
        {
            await (await TakeAsync(consumer, $"{i}")).AckAsync();
        }
    }
}
