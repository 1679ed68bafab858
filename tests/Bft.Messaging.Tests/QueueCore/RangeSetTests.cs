namespace Bft.Messaging.Tests;

public sealed class RangeSetTests
{
    [Fact]
    public void Ranges_that_touch_become_one()
    {
        RangeSet set = new();

        Assert.True(set.Add(At(0), At(2)) && set.Add(At(3), At(9)));
        Assert.Equal((At(2), At(2), At(9)), (set.Skip(At(0)), set.Skip(At(2)), set.Skip(At(3))));
        Assert.True(set.Add(At(2), At(3)));
        Assert.Equal([(At(0), At(9))], set.Ranges);
    }

    [Fact]
    public void An_empty_range_adds_nothing()
    {
        RangeSet set = new();

        Assert.False(set.Add(At(5), At(5)) || set.Add(At(6), At(5)));
        Assert.Empty(set.Ranges);
    }

    /// <summary>The long sets have thousands of ranges, so blocks are split, and long ranges remove whole blocks.</summary>
    [Theory]
    [InlineData(40, 300)]
    [InlineData(20_000, 4)]
    public void It_agrees_with_a_flag_for_each_offset(int length, int seeds)
    {
        for (int seed = 0; seed < seeds; seed++)
        {
            (Random random, RangeSet set, bool[] flags) = (new(seed), new(), new bool[length + 1]);
            for (int step = 0; step < length / 2; step++)
            {
                int from = seed % 2 == 0 && step < length / 8 ? 8 * step : random.Next(length);
                int to = Math.Min(length, from + 1 + random.Next(step > length / 4 && random.Next(300) == 0 ? length / 2 : 2));
                Assert.Equal(flags.AsSpan(from..to).Contains(false), set.Add(At(from), At(to)));
                flags.AsSpan(from..to).Fill(true);

                int probe = random.Next(length);
                Assert.Equal(At(Array.IndexOf(flags, false, probe)), set.Skip(At(probe)));
            }

            IEnumerable<int> starts = Enumerable.Range(0, length).Where(i => flags[i] && (i == 0 || !flags[i - 1]));
            Assert.Equal(starts.Select(i => (At(i), At(Array.IndexOf(flags, false, i)))), set.Ranges);
        }
    }

    private static Offset At(int number) => new((ulong)(number / 4), number % 4);
}
