namespace Bft.Node.Tests.Store;

public sealed class RisenStreamsTests
{
    [Theory]
    [InlineData(1023, true)]
    [InlineData(1024, false)] // the first place may be being written again
    public void Whoever_is_as_far_behind_as_is_remembered_looks_at_all(int rises, bool isKnown)
    {
        RisenStreams risen = new();
        for (int place = 0; place < rises; place++)
        {
            risen.Add(place);
        }

        Assert.Equal(isKnown, risen.TryRead(0, risen.Count, []));
    }

    [Fact]
    public void The_places_of_those_that_rose_are_given_in_their_order()
    {
        RisenStreams risen = new();
        foreach (int place in (int[])[7, 3, 7, 9])
        {
            risen.Add(place);
        }

        List<int> places = [];
        Assert.True(risen.TryRead(1, 3, places));
        Assert.Equal([3, 7], places);
    }
}
