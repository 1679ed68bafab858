using Bft.Protocol.Membership;

namespace Bft.Node.Tests.Hosting;

public sealed class IdleMemoryTrimmerTests
{
    private const long MiB = 1024 * 1024;
    private const long Rest = MiB;
    private const long Heap = 100 * MiB;

    [Theory]
    [InlineData(0, 11)]
    [InlineData(3, 14)]
    public void After_a_load_each_witness_collects_once_and_in_a_second_of_its_own(int witness, int second) =>
        Assert.Equal([second], Collections(witness, (1, 16 * MiB), (10_000, Rest)));

    [Fact]
    public void Nothing_is_collected_under_load_or_in_its_short_breaks() =>
        Assert.Empty(Collections(0, (100, 2 * MiB), (9, Rest), (1, 2 * MiB), (9, Rest)));

    [Fact]
    public void Small_loads_add_up_and_rest_does_not() =>
        Assert.Equal([1012], Collections(0, (1, 15 * MiB), (1000, Rest), (1, 2 * MiB), (20, Rest)));

    [Fact]
    public void A_large_heap_is_collected_again_only_after_as_much_was_allocated() =>
        Assert.Equal([11, 53], Collections(0, (1, Heap), (20, Rest), (1, Heap - MiB), (20, Rest), (1, 2 * MiB), (20, Rest)));

    /// <returns>The seconds in which it collected.</returns>
    private static List<int> Collections(int witness, params (int Seconds, long BytesEach)[] phases)
    {
        List<int> collections = [];
        int second = 0;
        long allocated = 0;
        IdleMemoryTrimmer trimmer = new(new WitnessIndex(witness), () =>
        {
            collections.Add(second);
            return Heap;
        });
        foreach (long bytes in phases.SelectMany(phase => Enumerable.Repeat(phase.BytesEach, phase.Seconds)))
        {
            second++;
            trimmer.OnSecond(allocated += bytes);
        }

        return collections;
    }
}
