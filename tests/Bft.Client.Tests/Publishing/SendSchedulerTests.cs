namespace Bft.Client.Tests.Publishing;

public sealed class SendSchedulerTests
{
    private const int Batch = 128 * 1024;
    private const int Room = 2; // batches

    private readonly PublishMemory _memory = new(1024 * 1024);
    private readonly HashSet<MemoryShare> _told = [];
    private readonly SendScheduler _line;
    private long _nowMs;

    public SendSchedulerTests() => _line = new SendScheduler(Room * Batch, () => _nowMs);

    [Fact]
    public void Who_finds_no_room_waits_in_line_and_is_told_when_it_is_next()
    {
        SendScheduler.SendPermit first = Leave(NewPublisher());
        Leave(NewPublisher());
        (MemoryShare third, MemoryShare fourth) = (NewPublisher(), NewPublisher());
        Assert.False(_line.TryLeave(third, Batch, out _));
        Assert.False(_line.TryLeave(fourth, Batch, out _));
        Assert.False(_line.TryLeave(third, Batch, out _));
        Assert.Empty(_told);

        first.End();

        Assert.Equal([third], _told);
        Assert.False(_line.TryLeave(fourth, Batch, out _));
        Assert.False(_line.TryLeave(NewPublisher(), Batch, out _));
        Leave(third);
        Assert.True(_line.HasWaiting);
        Assert.False(_line.TryLeave(third, Batch, out _));
    }

    [Fact]
    public void Those_who_always_want_more_get_their_shares_by_weight()
    {
        SendScheduler.SendPermit underWay = Fill();
        MemoryShare[] publishers = [NewPublisher(weight: 1), NewPublisher(weight: 2), NewPublisher(weight: 4)];
        int[] left = [0, 0, 0];
        for (int turn = 0; turn < 71; turn++)
        {
            for (int i = 0; i < publishers.Length; i++)
            {
                while (_line.TryLeave(publishers[i], Batch, out SendScheduler.SendPermit? permit))
                {
                    (underWay, left[i]) = (permit!, left[i] + 1);
                }
            }

            underWay.End();
        }

        Assert.Equal([10, 20, 40], left);
    }

    [Fact]
    public void Who_was_still_filling_its_batch_when_its_turn_came_has_that_turn_later()
    {
        SendScheduler.SendPermit permit = Fill();
        (MemoryShare late, MemoryShare other) = (NewPublisher(), NewPublisher());
        foreach (MemoryShare who in new[] { late, other, other, other })
        {
            permit.End();
            permit = Leave(who);
        }

        foreach (MemoryShare who in new[] { late, late })
        {
            Assert.False(_line.TryLeave(other, Batch, out _));
            Assert.False(_line.TryLeave(late, Batch, out _));
            permit.End();
            permit = Leave(who);
        }
    }

    /// <summary>Otherwise it would send for minutes, and all others wait.</summary>
    [Fact]
    public void Who_sent_nothing_for_long_has_saved_up_2_MiB_and_no_more()
    {
        SendScheduler.SendPermit permit = Fill();
        (MemoryShare busy, MemoryShare late, MemoryShare later) = (NewPublisher(), NewPublisher(), NewPublisher());
        foreach (MemoryShare who in Enumerable.Repeat(busy, 100).Append(late))
        {
            permit.End();
            permit = Leave(who);
        }

        Assert.False(_line.TryLeave(busy, Batch, out _));
        int ahead = 0;
        while (!IsTurnOfBusy())
        {
            permit = Leave(later);
            ahead++;
        }

        Assert.InRange(ahead, 1, (2 * 1024 * 1024 / Batch) + 1);

        bool IsTurnOfBusy()
        {
            Assert.False(_line.TryLeave(later, Batch, out _));
            permit.End();
            return _line.TryLeave(busy, Batch, out _);
        }
    }

    [Fact]
    public void Who_sends_little_never_waits()
    {
        Fill();

        Assert.True(_line.TryLeave(NewPublisher(), SendScheduler.SmallBytes, out SendScheduler.SendPermit? permit));
        Assert.Null(permit);
    }

    [Fact]
    public void Who_ends_makes_room_in_the_line()
    {
        SendScheduler.SendPermit permit = Fill();
        (MemoryShare first, MemoryShare second) = (NewPublisher(), NewPublisher());
        _line.TryLeave(first, Batch, out _);
        _line.TryLeave(second, Batch, out _);
        permit.End();

        _line.Leave(first);

        Assert.Equal([first, second], _told);
        Leave(second);
        Assert.False(_line.HasWaiting);
    }

    [Fact]
    public void What_nobody_answers_holds_up_no_other()
    {
        SendScheduler.SendPermit unanswered = Fill();
        MemoryShare next = NewPublisher();
        _nowMs += 5000;
        Assert.False(_line.TryLeave(next, Batch, out _));

        _nowMs++;
        Leave(next);
        Leave(NewPublisher());
        unanswered.End(); // counts no second time

        Assert.False(_line.TryLeave(NewPublisher(), Batch, out _));
    }

    [Fact]
    public void Who_does_not_come_when_it_is_next_holds_up_no_other()
    {
        SendScheduler.SendPermit permit = Fill();
        (MemoryShare stuck, MemoryShare next) = (NewPublisher(), NewPublisher());
        Assert.False(_line.TryLeave(stuck, Batch, out _));
        Assert.False(_line.TryLeave(next, Batch, out _));
        _nowMs += 4000;
        permit.End();
        _nowMs += 5000;
        Assert.False(_line.TryLeave(next, 2 * Batch, out _));

        _nowMs++;
        Assert.True(_line.TryLeave(next, 2 * Batch, out _));

        Assert.False(_line.TryLeave(stuck, Batch, out _)); // it has a place again
        Assert.True(_line.HasWaiting);
    }

    [Fact]
    public void Who_does_not_come_when_it_is_next_lets_no_line_stand_where_others_send_little()
    {
        SendScheduler.SendPermit permit = Fill();
        Assert.False(_line.TryLeave(NewPublisher(), Batch, out _));
        permit.End();
        _nowMs += 5001;

        Assert.True(_line.TryLeave(NewPublisher(), SendScheduler.SmallBytes, out _));

        Assert.False(_line.HasWaiting);
    }

    [Fact]
    public void Who_took_its_memory_before_a_crowd_came_does_not_wait_with_it()
    {
        Fill();
        MemoryShare early = NewPublisher();
        early.Take(4 * Batch);
        Assert.False(_line.TryLeave(early, Batch, out _));

        Crowd(7);

        Leave(early);
        Assert.False(_line.HasWaiting);
    }

    [Fact]
    public void One_message_that_is_larger_than_any_share_waits_like_others()
    {
        Fill();
        MemoryShare large = Crowd(8)[0];
        large.Take(4 * Batch);

        Assert.False(_line.TryLeave(large, 4 * Batch, out _));
    }

    [Fact]
    public void What_one_sent_alone_is_not_held_against_it_until_each_of_a_crowd_sent_as_much()
    {
        MemoryShare early = NewPublisher();
        Assert.True(_line.TryLeave(early, 16 * Batch, out SendScheduler.SendPermit? alone));
        alone!.End();
        MemoryShare[] crowd = Crowd(8);
        SendScheduler.SendPermit underWay = Fill();

        int before = 0;
        while (!_line.TryLeave(early, Batch, out _))
        {
            Assert.All(crowd, other => Assert.False(_line.TryLeave(other, Batch, out _)));
            _told.Clear();
            underWay.End();
            if (_told.Single() is { } next && next != early)
            {
                (underWay, before) = (Leave(next), before + 1);
            }
        }

        Assert.InRange(before, crowd.Length, 2 * crowd.Length);
    }

    /// <summary>So many that hold something, and so have a share.</summary>
    private MemoryShare[] Crowd(int count)
    {
        MemoryShare[] crowd = [.. Enumerable.Range(0, count).Select(_ => NewPublisher())];
        Array.ForEach(crowd, one => one.Take(1));
        return crowd;
    }

    /// <returns>The first that left.</returns>
    private SendScheduler.SendPermit Fill() => Enumerable.Range(0, Room).Select(_ => Leave(NewPublisher())).ToArray()[0];

    private SendScheduler.SendPermit Leave(MemoryShare who)
    {
        Assert.True(_line.TryLeave(who, Batch, out SendScheduler.SendPermit? permit));
        return permit!;
    }

    private MemoryShare NewPublisher(int weight = 1)
    {
        MemoryShare share = _memory.Join(weight);
        share.OnTurn = () => _told.Add(share);
        return share;
    }
}
