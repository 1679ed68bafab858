using System.Diagnostics;

namespace Bft.Client.Tests.Subscribing;

public sealed class ByteCreditTests
{
    private readonly ByteCredit _credit = new(max: 100);

    [Fact]
    public void R2_what_the_role_holds_stops_reading_for_half_a_second_and_R6_what_moves_for_as_long_as_it_moves()
    {
        _credit.SetHeld(100);
        Assert.False(_credit.HasRoom(heldForMs: 499));
        Assert.True(_credit.HasRoom(heldForMs: 500));

        _credit.Add(99);
        Assert.True(_credit.HasRoom(heldForMs: 500));
        _credit.Add(1);
        Assert.False(_credit.HasRoom(heldForMs: long.MaxValue));
        Assert.Equal(200, _credit.Bytes);

        _credit.Remove(1);
        _credit.SetHeld(0);
        Assert.True(_credit.HasRoom(heldForMs: 0));
    }

    /// <summary>Else one publisher, whose batches wait for a long stream before them, would have all others read two frames a second.</summary>
    [Fact]
    public async Task R2_the_half_second_is_for_what_is_held_and_not_for_each_frame()
    {
        _credit.SetHeld(100);
        long began = Stopwatch.GetTimestamp();
        for (int frame = 0; frame < 20; frame++)
        {
            await _credit.WaitForRoomAsync(TimeProvider.System, CancellationToken.None);
        }

        Assert.InRange(Stopwatch.GetElapsedTime(began), TimeSpan.FromMilliseconds(490), TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task R6_whoever_waits_reads_on_when_bytes_are_taken()
    {
        _credit.Add(150);
        Task waiting = _credit.WaitForRoomAsync(TimeProvider.System, CancellationToken.None).AsTask();
        _credit.Remove(50);
        Assert.False(waiting.IsCompleted);

        _credit.Remove(1);

        await waiting.WaitAsync(TimeSpan.FromMinutes(1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task R6_whoever_waits_is_woken_and_does_not_look_twice_a_second(bool isHeld)
    {
        Action fill = isHeld ? () => _credit.SetHeld(100) : () => _credit.Add(100);
        Action empty = isHeld ? () => _credit.SetHeld(0) : () => _credit.Remove(100);
        long began = Stopwatch.GetTimestamp();
        for (int i = 0; i < 20; i++)
        {
            fill();
            Task waiting = _credit.WaitForRoomAsync(TimeProvider.System, CancellationToken.None).AsTask();
            Assert.False(waiting.IsCompleted);
            empty();
            await waiting;
        }

        Assert.InRange(Stopwatch.GetElapsedTime(began), TimeSpan.Zero, TimeSpan.FromSeconds(5));
    }

    [Fact]
    public async Task Whoever_waits_can_give_up()
    {
        _credit.Add(100);
        using CancellationTokenSource over = new();
        Task waiting = _credit.WaitForRoomAsync(TimeProvider.System, over.Token).AsTask();

        await over.CancelAsync();

        await Assert.ThrowsAsync<OperationCanceledException>(() => waiting.WaitAsync(TimeSpan.FromMinutes(1)));
    }
}
