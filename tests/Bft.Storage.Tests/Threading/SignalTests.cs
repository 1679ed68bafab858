namespace Bft.Storage.Tests;

public sealed class SignalTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    private readonly Signal _signal = new();

    [Fact]
    public void Set_wakes_all_who_took_Next_before_it_and_nobody_after()
    {
        Task[] before = [_signal.Next, _signal.Next];
        Assert.DoesNotContain(before, task => task.IsCompleted);

        _signal.Set();

        Assert.All(before, task => Assert.True(task.IsCompletedSuccessfully));
        Assert.False(_signal.Next.IsCompleted);
    }

    [Fact]
    public async Task Sets_before_a_wait_end_that_wait_only()
    {
        _signal.Set();
        _signal.Set();
        Assert.True(_signal.WaitAsync(CancellationToken.None).AsTask().IsCompletedSuccessfully);

        Task second = _signal.WaitAsync(CancellationToken.None).AsTask();
        Assert.False(second.IsCompleted);
        _signal.Set();
        await second.WaitAsync(Timeout);
    }

    [Fact]
    public async Task A_wait_can_be_cancelled_also_when_the_signal_is_set()
    {
        using CancellationTokenSource stop = new();
        Task waiting = _signal.WaitAsync(stop.Token).AsTask();

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting.WaitAsync(Timeout));
        _signal.Set();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _signal.WaitAsync(stop.Token).AsTask());
    }

    [Fact]
    public async Task Two_loops_that_wake_each_other_miss_no_turn()
    {
        Signal other = new();
        int turn = 0;

        await Task.WhenAll(Task.Run(() => PlayAsync(0, _signal, other)), Task.Run(() => PlayAsync(1, other, _signal))).WaitAsync(Timeout);

        Assert.Equal(20_000, turn);

        async Task PlayAsync(int first, Signal mine, Signal theirs)
        {
            for (int next = first; next < 20_000; next += 2)
            {
                while (Volatile.Read(ref turn) != next)
                {
                    await mine.WaitAsync(CancellationToken.None);
                }

                Volatile.Write(ref turn, next + 1);
                theirs.Set();
            }
        }
    }
}
