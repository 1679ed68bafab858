using Bft.Client.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

public sealed class EndSearchTests : DriverFixture
{
    private static readonly WitnessIndex Ahead = new(2);
    private static readonly WitnessIndex Last = new(3);

    private readonly VerifiedBatch[] _batches;

    public EndSearchTests()
    {
        TestStream stream = Cluster.Stream(1);
        _batches = [stream.Append(), stream.Append(), stream.Append()];
        Driver = new EndSearchDriver(SetupOf(Options));
        Run(100);
    }

    private TopicEnd? FoundEnd => ((EndSearchDriver)Driver).FoundEnd;

    private ulong? End => FoundEnd?.Positions.PositionOf(_batches[0].Reference.Stream).Next.Value;

    [Fact]
    public void R9_lists_that_agree_give_the_end_at_once()
    {
        ListAll(_batches[0]);

        Assert.Equal(1UL, End);
        Assert.Empty(Outputs.Starts);
    }

    [Fact]
    public void R9_the_list_that_comes_after_n_minus_f_counts_too()
    {
        List(new WitnessIndex(0), _batches[0]);
        List(new WitnessIndex(1), _batches[0]);
        List(Ahead, _batches[2]);
        Run(100);
        List(Last, _batches[2]);

        Assert.Equal(3UL, End);
    }

    [Fact]
    public void R9_a_silent_witness_delays_the_end_only_briefly()
    {
        Array.ForEach(Outputs.Watched[..3], witness => List(witness, _batches[0]));
        Run(400);

        Assert.Equal(1UL, End);
    }

    [Fact]
    public void R9_what_one_witness_proves_is_read_from_it_and_handed_over()
    {
        ListAll(_batches[2]);
        Run(100);
        Assert.Equal(Ahead, Outputs.Serving);
        Serve(Ahead, _batches[1..]);
        Run(6000);
        Assert.Null(End);
        Assert.Contains(Outputs.HandedOver, sent => sent.Witness == Last && sent.Frame is CertifiedFrame);

        Driver.OnHandOverReply(Last, new TipFrame(Cluster.Certify(_batches[2].Reference).Certificate.Bytes));
        Run(100);

        Assert.Equal(3UL, End);
        Assert.Empty(FoundEnd!.Unconfirmed);
        Assert.Empty(Outputs.Delivered);
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("the slot above a hole")]
    [InlineData("statements without bodies")]
    public void R9_a_tip_that_is_not_served_is_reported_after_one_turn(string served)
    {
        ListAll(_batches[2]);
        Run(100);
        if (served is "the slot above a hole")
        {
            Serve(Ahead, _batches[2]);
        }
        else if (served is "statements without bodies")
        {
            ServeRange(Ahead, _batches[1..]);
        }

        Run(4200);

        UnconfirmedTip tip = Assert.Single(FoundEnd!.Unconfirmed);
        Assert.Equal((1UL, Ahead, 1UL, 2UL, null), (End, tip.Witness, tip.First.Value, tip.Last.Value, FoundEnd.Stuck));
    }

    [Fact]
    public void R9_a_stream_that_one_witness_names_and_does_not_serve_stays_out_of_the_end()
    {
        Tip(Ahead, Cluster.Stream(2).Append());
        ListAll(_batches[0]);
        Run(4300);

        Assert.Single(FoundEnd!.Positions.Positions);
        Assert.Single(FoundEnd!.Unconfirmed);
    }

    [Fact]
    public void R9_a_proven_batch_that_nobody_takes_fails_the_search()
    {
        ListAll(_batches[2]);
        Run(100);
        Serve(Ahead, _batches[1..]);
        Run(15_200);

        Assert.Equal(_batches[1].Reference.Slot, FoundEnd?.Stuck);
    }

    [Fact]
    public void R9_a_reader_that_knows_the_end_leaves_a_witness_that_does_not_reach_it()
    {
        Outputs.Open.Clear();
        Cursor end = new(new Topic("orders"));
        end.Advance(_batches[2].Reference);
        Driver = NewDriver(Options with { KnownEnd = end });
        Run(100);
        Assert.Equal(Server, Outputs.Serving);

        Run(1500);

        Assert.Equal(new WitnessIndex(1), Outputs.Serving);
    }

    [Fact]
    public void R11_an_end_waits_for_a_further_list_while_one_of_three_goes_beyond_it()
    {
        SearchByQuorum();
        List(new WitnessIndex(0), _batches[0]);
        List(new WitnessIndex(1), _batches[0]);
        List(Ahead, _batches[2]);
        Run(1800, silent: Last);
        Assert.Null(End);

        List(Last, _batches[0]);
        Run(20);

        Assert.Equal(1UL, End);
    }

    [Fact]
    public void R11_an_end_rises_to_a_single_tip_once_a_second_witness_has_it()
    {
        SearchByQuorum();
        List(new WitnessIndex(0), _batches[0]);
        List(new WitnessIndex(1), _batches[0]);
        List(Ahead, _batches[1]);

        Tip(Ahead, _batches[2]);
        Tip(new WitnessIndex(1), _batches[1]);
        Run(20);

        Assert.Equal(2UL, End);
    }

    [Fact]
    public void R11_a_reader_delivers_only_what_three_of_four_witnesses_hold()
    {
        Outputs.Open.Clear();
        Driver = NewDriver(Options with { RequireQuorum = true });
        Run(100);
        Serve(Server, _batches[0]);
        Tip(Ahead, _batches[0]);
        Run(100);
        Assert.Empty(Outputs.Delivered);

        Tip(Last, _batches[0]);

        Assert.Single(Outputs.Delivered);
    }

    private void SearchByQuorum()
    {
        Outputs.Open.Clear();
        Driver = new EndSearchDriver(SetupOf(Options with { RequireQuorum = true }));
        Run(100);
    }

    /// <summary>One witness lists this tip, and the others the first batch.</summary>
    private void ListAll(VerifiedBatch ahead) => Array.ForEach(Outputs.Watched, witness => List(witness, witness == Ahead ? ahead : _batches[0]));

    private void List(WitnessIndex witness, VerifiedBatch tip)
    {
        Tip(witness, tip);
        Driver.OnFrame(witness, SubscriptionChannel.Tips, new HeartbeatFrame());
    }
}
