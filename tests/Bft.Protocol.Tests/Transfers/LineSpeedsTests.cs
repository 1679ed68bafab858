using Bft.Protocol.Membership;
using Bft.Protocol.Transfers;

namespace Bft.Protocol.Tests.Transfers;

public sealed class LineSpeedsTests
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void R4_a_witness_may_be_slow_only_after_f_others_were(int slowOthers, bool isTolerated)
    {
        LineSpeeds speeds = new(new CommitteeSize(7), batchBytesMax: 4 << 20);
        for (int witness = 0; witness <= slowOthers; witness++)
        {
            Transfer slow = speeds.Begin(new WitnessIndex(witness), 0);
            slow.OnBytes(10_000, 1000);
            speeds.Record(slow, 1000);
        }

        Transfer again = speeds.Begin(new WitnessIndex(0), 0);
        again.OnBytes(10_000, 1000);

        Assert.Equal(isTolerated, again.IsProgressing(1000));
    }
}
