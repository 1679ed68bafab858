using Bft.Protocol;
using Bft.Protocol.Bodies;

namespace Bft.Client.Tests.Publishing;

public sealed class BatchFillerTests
{
    private static readonly PublisherOptions Options = new() { BatchBytesTarget = 4096, WaitingBatchesMax = 2 };

    [Fact]
    public void P4_full_batches_wait_in_order_and_then_nothing_more_is_taken()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());
        Message message = new(new byte[1000]);
        int accepted = 0;
        while (filler.TryAdd(message, false, out _) != AddOutcome.NoRoom)
        {
            accepted++;
        }

        Task freed = filler.RoomFreed;
        Assert.False(freed.IsCompleted);
        Assert.True(filler.TryTake(false, _ => true, out FilledBatch first));
        Assert.True(freed.IsCompleted);
        Assert.True(filler.TryTake(false, _ => true, out FilledBatch second));
        Assert.False(filler.TryTake(true, _ => true, out _));
        Assert.Equal(accepted, first.Builder.Count + second.Builder.Count);
    }

    [Theory]
    [InlineData(100)]
    [InlineData(1000)]
    public void A_full_batch_is_not_above_its_target(int bytes)
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());
        while (filler.TryAdd(new Message(new byte[bytes]), false, out _) != AddOutcome.NoRoom)
        {
        }

        Assert.True(filler.TryTake(false, _ => true, out FilledBatch full));
        Assert.InRange(full.Builder.BodyLength, Options.BatchBytesTarget / 2, Options.BatchBytesTarget);
    }

    [Fact]
    public void A_message_with_a_text_that_its_reader_would_see_changed_is_refused()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());

        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Subject = "\ud800" }, false, out _));
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { ContentType = "\ud800" }, false, out _));
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Headers = [new MessageHeader("\ud800", default)] }, false, out _));
        Assert.Equal(AddOutcome.AddedFirst, filler.TryAdd(new Message(default) { Subject = "größer", ContentType = "text/plain" }, false, out _));
    }

    [Fact]
    public void Compression_puts_more_into_a_batch_and_gives_back_all_memory()
    {
        PublishMemory memory = new(1 << 30);
        BatchFiller filler = new(ClusterLimits.Default, Options with { Compression = BatchCompression.Lz4, BatchBytesTarget = 64 * 1024 }, memory.Join());
        while (filler.TryAdd(new Message(new byte[1000]), false, out _) != AddOutcome.NoRoom)
        {
        }

        Assert.True(filler.TryTake(false, _ => true, out FilledBatch full));
        Assert.InRange(full.Builder.Count, 1000, int.MaxValue);
        Assert.InRange(full.Builder.BodyLength, 1, 64 * 1024);
        filler.Close(new InvalidOperationException());
        full.Pending.Fail(new InvalidOperationException());
        Assert.Equal(0, memory.Bytes);
    }

    [Fact]
    public void A_batch_that_is_not_full_is_taken_only_when_it_may()
    {
        PublishMemory memory = new(1 << 30);
        BatchFiller filler = new(ClusterLimits.Default, Options, memory.Join());
        Assert.Equal(AddOutcome.AddedFirst, filler.TryAdd(new Message("x"u8.ToArray()), false, out _));
        Assert.Equal(AddOutcome.Added, filler.TryAdd(new Message("y"u8.ToArray()), false, out PublishTicket ticket));

        Assert.Equal(1, ticket.Position);
        Assert.False(filler.TryTake(false, _ => true, out _));
        Assert.False(filler.TryTake(true, _ => false, out _));
        Assert.True(filler.TryTake(true, _ => true, out FilledBatch taken));
        Assert.Equal(2, taken.Builder.Count);
        Assert.Equal(taken.Builder.BodyLength, memory.Bytes);
    }

    [Theory]
    [InlineData(true, false)] // P4: its window is full, of what nobody answers
    [InlineData(false, true)] // too many are in flight for one that is not full
    public void Who_may_not_send_when_it_is_next_holds_up_no_other_in_the_line(bool evenIfNotFull, bool fits)
    {
        (BatchFiller next, BatchFiller last) = WaitingInLine();

        Assert.False(next.TryTake(evenIfNotFull, _ => fits, out _));

        Assert.True(last.TryTake(true, _ => true, out _));
        Assert.True(next.TryTake(true, _ => true, out _));
    }

    [Fact]
    public void Who_is_closed_when_it_is_next_holds_up_no_other_in_the_line()
    {
        (BatchFiller next, BatchFiller last) = WaitingInLine();

        next.Close(new InvalidOperationException());

        Assert.True(last.TryTake(true, _ => true, out _));
    }

    [Fact]
    public void P4_a_message_that_only_the_next_batch_could_hold_begins_none_beyond_the_bound()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options with { BatchBytesTarget = int.MaxValue }, new PublishMemory(1 << 30).Join());
        Message large = new(new byte[(ClusterLimits.Default.MessageBytesMax / 2) + 4096]);
        int accepted = 0;
        while (accepted < 100 && filler.TryAdd(large, false, out _) != AddOutcome.NoRoom)
        {
            accepted++;
        }

        Assert.True(filler.TryTake(true, _ => true, out FilledBatch first));
        Assert.True(filler.TryTake(true, _ => true, out FilledBatch second));
        Assert.False(filler.TryTake(true, _ => true, out _));
        Assert.Equal(accepted, first.Builder.Count + second.Builder.Count);
    }

    [Theory]
    [InlineData(2, true)]
    [InlineData(1, false)]
    public void P4_a_batch_that_has_no_room_for_the_next_message_counts_among_those_that_wait(int waitingMax, bool isNextBegun)
    {
        BatchFiller filler = new(ClusterLimits.Default, Options with { BatchBytesTarget = int.MaxValue, WaitingBatchesMax = waitingMax }, new PublishMemory(1 << 30).Join());
        for (int i = 0; i < 70; i++)
        {
            filler.TryAdd(new Message(new byte[ClusterLimits.Default.BatchBytesMax / 100]), false, out _);
        }

        Assert.Equal(isNextBegun ? AddOutcome.AddedFirst : AddOutcome.NoRoom, filler.TryAdd(new Message(new byte[ClusterLimits.Default.MessageBytesMax - 1024]), false, out PublishTicket ticket));

        Assert.Equal(0, ticket.Position);
        Assert.True(filler.TryTake(false, _ => true, out FilledBatch first));
        Assert.Equal(70, first.Builder.Count);
    }

    [Fact]
    public void Everybody_who_waits_for_room_is_told_when_there_is_some_and_when_it_is_over()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());
        Assert.True(filler.RoomFreed.IsCompleted);
        Task[] freed = Wait();
        filler.TryTake(false, _ => true, out _);
        Assert.All(freed, task => Assert.True(task.IsCompleted));

        Task[] closed = Wait();
        filler.Close(new InvalidOperationException());
        Assert.All(closed, task => Assert.True(task.IsCompleted));
        Assert.True(filler.RoomFreed.IsCompleted);

        Task[] Wait()
        {
            while (filler.TryAdd(new Message(new byte[1000]), false, out _) != AddOutcome.NoRoom)
            {
            }

            Task[] waiting = [filler.RoomFreed, filler.RoomFreed];
            Assert.All(waiting, task => Assert.False(task.IsCompleted));
            return waiting;
        }
    }

    [Fact]
    public void P5_the_body_is_kept_when_one_of_its_messages_wants_a_receipt()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());
        filler.TryAdd(new Message("x"u8.ToArray()), keepBody: true, out _);
        filler.TryAdd(new Message("y"u8.ToArray()), keepBody: false, out _);
        filler.TryAdd(new Message("z"u8.ToArray()), keepBody: true, out _);

        Assert.True(filler.TryTake(true, _ => true, out FilledBatch taken));
        Assert.True(taken.Pending.IsBodyKept);
    }

    [Fact]
    public void A_message_that_no_batch_can_hold_is_the_callers_mistake()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());

        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(new byte[ClusterLimits.Default.MessageBytesMax]), false, out _));
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Key = new byte[ClusterLimits.Default.MessageBytesMax] }, false, out _));
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Subject = new string('x', 256) }, false, out _));
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Subject = new string('€', 86) }, false, out _)); // 3 bytes each
        Assert.Throws<ArgumentException>(() => filler.TryAdd(new Message(default) { Headers = [new MessageHeader("", default)] }, false, out _));
    }

    [Fact]
    public async Task Closing_fails_what_was_not_taken_and_whoever_comes_later()
    {
        BatchFiller filler = new(ClusterLimits.Default, Options, new PublishMemory(1 << 30).Join());
        filler.TryAdd(new Message("x"u8.ToArray()), false, out PublishTicket ticket);
        InvalidOperationException reason = new("over");
        filler.Close(reason);

        Assert.Same(reason, await Assert.ThrowsAsync<InvalidOperationException>(() => ticket.Certified));
        Assert.Same(reason, Assert.Throws<InvalidOperationException>(() => filler.TryAdd(new Message("y"u8.ToArray()), false, out _)));
    }

    /// <summary>Two that waited behind a batch which is over now.</summary>
    private static (BatchFiller Next, BatchFiller Last) WaitingInLine()
    {
        PublishMemory memory = new(1024 * 1024);
        BatchFiller[] fillers = [.. Enumerable.Range(0, 3).Select(_ => new BatchFiller(ClusterLimits.Default, PublisherOptions.Default, memory.Join()))];
        fillers[0].TryAdd(new Message(new byte[300 * 1024]), false, out _);
        Assert.True(fillers[0].TryTake(true, _ => true, out FilledBatch underWay));
        foreach (BatchFiller waiting in fillers[1..])
        {
            waiting.TryAdd(new Message(new byte[2 * SendScheduler.SmallBytes]), false, out _);
            Assert.False(waiting.TryTake(true, _ => true, out _));
        }

        underWay.Pending.Fail(new InvalidOperationException());
        return (fillers[1], fillers[2]);
    }
}
