namespace Bft.Client.Tests.Publishing;

public sealed class HandOverDelayTests
{
    [Fact]
    public void P5_a_loop_hands_over_one_certificate_in_several_and_none_waits_longer_than_16_ms()
    {
        (int handOvers, double longestMs) = Run(rounds: 1000, certifyMs: 2, pauseMs: 0.1);

        Assert.InRange(handOvers, 100, 150);
        Assert.InRange(longestMs, 12, 16);
    }

    [Theory]
    [InlineData(3, 2, 0.1, false)] // a few messages
    [InlineData(100, 2, 1.2, false)] // The caller may wait for each delivery.
    [InlineData(100, 100, 10, false)] // The witnesses are far away, and the caller works between its messages.
    [InlineData(100, 2, 0, true)] // The messages do not wait for certificates.
    public void P5_no_other_certificate_waits(int rounds, double certifyMs, double pauseMs, bool hasMessages) =>
        Assert.Equal((rounds, 0.0), Run(rounds, certifyMs, pauseMs, hasMessages));

    [Fact]
    public void P5_each_batch_carries_a_certificate_when_the_witnesses_are_far_away()
    {
        (int handOvers, double longestMs) = Run(rounds: 100, certifyMs: 50, pauseMs: 0.1);

        Assert.Equal(100, handOvers);
        Assert.InRange(longestMs, 0, 2);
    }

    [Theory]
    [InlineData(1, 1000)]
    [InlineData(8, 336)]
    public void P5_at_most_a_quarter_of_the_window_passes_a_certificate(int windowSlots, int expected) =>
        Assert.Equal(expected, Run(rounds: 1000, certifyMs: 0.5, pauseMs: 0.1, windowSlots: windowSlots).HandOvers);

    /// <summary>Plays the publisher's loop, and returns how long after its certificate a batch was covered by a hand-over.</summary>
    private static (int HandOvers, double LongestMs) Run(
        int rounds, double certifyMs, double pauseMs, bool hasMessages = false, int windowSlots = 256)
    {
        HandOverDelay delay = new(windowSlots);
        TimeSpan now = TimeSpan.FromSeconds(1), longest = TimeSpan.Zero;
        TimeSpan? oldest = null;
        int handOvers = 0;
        for (int round = 0; round < rounds; round++)
        {
            Pass(pauseMs);
            delay.OnBatch(now);
            Pass(certifyMs);
            delay.OnCertificate(now, TimeSpan.FromMilliseconds(certifyMs), hasMessages);
            oldest ??= now;
        }

        Pass(1000);
        return (handOvers, longest.TotalMilliseconds);

        void Pass(double ms)
        {
            now += TimeSpan.FromMilliseconds(ms);
            if (delay.Deadline <= now)
            {
                longest = new[] { longest, delay.Deadline.Value - oldest!.Value }.Max();
                oldest = null;
                handOvers++;
                delay.OnHandedOver();
            }
        }
    }
}
