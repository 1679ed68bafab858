using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Node.Tests.Publishing;

public sealed class AckFilterTests
{
    private readonly AckFilter _interest = new();

    [Fact]
    public void A_listener_hears_all_until_it_speaks()
    {
        _interest.IsListening = true;
        Assert.True(_interest.Hears(At(1, 0)));

        _interest.Add(At(0, 0));

        Assert.Equal([true, false], new[] { At(0, 0), At(1, 0) }.Select(_interest.Hears));
    }

    [Fact]
    public void P3_a_batch_that_is_sent_again_takes_no_answer_from_later_ones()
    {
        _interest.Add(At(0, 5));
        _interest.Add(At(0, 3));

        Assert.Equal([true, true, false], new[] { At(0, 3), At(0, 5), At(0, 6) }.Select(_interest.Hears));
    }

    [Fact]
    public void C3_a_call_with_more_streams_than_are_remembered_hears_all()
    {
        for (int stream = 0; stream < 2 * AckFilter.StreamsMax; stream++)
        {
            Assert.Equal(stream > AckFilter.StreamsMax, _interest.Hears(At(stream, 0)));
            _interest.Add(At(stream, 0));
            Assert.True(_interest.Hears(At(stream, 0)));
        }
    }

    private static Slot At(int stream, ulong sequence) => new(new StreamId(Sha256.Hash(BitConverter.GetBytes(stream))), new Sequence(sequence));
}
