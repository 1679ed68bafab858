using Bft.Client.Tests.Support;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

/// <summary>A reader's position against witnesses that were restored without a declaration, and have other batches now.</summary>
public sealed class SavedPositionTests : DriverFixture
{
    private readonly VerifiedBatch[] _read;
    private readonly VerifiedBatch[] _now;

    public SavedPositionTests()
    {
        TestStream before = Cluster.Stream(1);
        TestStream after = Cluster.Stream(1);
        _read = [before.Append("same"), before.Append("lost 0", "lost 1")];
        _now = [after.Append("same"), after.Append("new 0", "new 1")];
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R1_a_position_within_a_batch_holds_only_for_that_batch(bool isRestored)
    {
        Begin(new CursorPosition(_read[1].Sequence, _read[1].Digest, MessagesTaken: 1));
        VerifiedBatch served = isRestored ? _now[1] : _read[1];

        Serve(Server, served);
        TipFromAll(served);

        Assert.Equal(isRestored, Outputs.Fork is not null);
        Assert.Equal(isRestored ? 0 : 1, Outputs.Delivered.Count);
    }

    [Fact]
    public void R1_a_position_within_a_batch_may_have_the_digest_of_the_batch_before()
    {
        Begin(new CursorPosition(_read[1].Sequence, _read[0].Digest, MessagesTaken: 1));

        Serve(Server, _read[1]);
        TipFromAll(_read[1]);

        Assert.Single(Outputs.Delivered);
    }

    [Fact]
    public void R1_an_end_with_another_digest_is_not_reached_and_its_tip_shows_the_fork()
    {
        Cursor start = After(_read[1]);
        Assert.True(new ReadingEnd(start, After(_read[1])).IsReached);
        Assert.False(new ReadingEnd(start, After(_now[1])).IsReached);

        Begin(start.Positions.Values.Single());
        TipFromAll(_now[1]);
        Run(200);

        Assert.Equal(_now[1].Reference.Slot, Outputs.Fork?.Slot);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R12_a_position_beyond_the_end_stops_a_reader_unless_it_allows_gaps(bool allowsGaps)
    {
        Begin(After(_read[1]).Positions.Values.Single(), allowsGaps);
        TipList list = new();
        list.Set(_now[0].Reference);

        TipFromAll(_now[0]);
        foreach (WitnessIndex witness in Outputs.Watched)
        {
            Driver.OnFrame(witness, SubscriptionChannel.Tips, new HeartbeatFrame(list.ToDigest()));
        }

        Assert.Equal(!allowsGaps, Outputs.StoppedBy is CursorAheadException);
        Assert.Equal(allowsGaps, Outputs.Notices.OfType<PositionBeyondEnd>().Any());
    }

    private static Cursor After(VerifiedBatch batch)
    {
        Cursor cursor = new(new Topic("orders"));
        cursor.Advance(batch.Reference);
        return cursor;
    }

    private void Begin(CursorPosition position, bool allowsGaps = false)
    {
        Cursor start = new(new Topic("orders"));
        start.Set(_read[0].Reference.Stream, position);
        Driver = NewDriver(Options with { StartAt = start, AllowGaps = allowsGaps });
        Run(100);
    }
}
