using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Subscribing;

public sealed class ReceiverDriverTests : DriverFixture
{
    [Fact]
    public void R6_a_frame_of_a_subscription_that_was_closed_gives_back_room_and_memory()
    {
        PooledBuffer memory = PooledBuffer.Rent(100);
        BodyFrame body = new(new Slot(new StreamId(Sha256.Hash([1])), Sequence.Zero), memory.Memory, memory);
        ReceivedFrame received = Driver.NewValidator().Read(Server, SubscriptionChannel.Bodies, body);
        Assert.Equal(100, Driver.Credit.Bytes);

        received.Drop(Driver.Credit);

        Assert.Equal(0, Driver.Credit.Bytes);
        Assert.Throws<ObjectDisposedException>(() => memory.Memory);
    }

    [Fact]
    public void R6_a_body_that_nobody_waits_for_gives_back_room_and_memory()
    {
        PooledBuffer memory = PooledBuffer.Rent(100);
        Run(100);

        Driver.OnFrame(Server, SubscriptionChannel.Bodies, new BodyFrame(Cluster.Stream(1).Append().Reference.Slot, memory.Memory, memory));

        Assert.Equal(0, Driver.Credit.Bytes);
        Assert.Throws<ObjectDisposedException>(() => memory.Memory);
    }

    [Theory]
    [InlineData("certificate")]
    [InlineData("floor")]
    [InlineData("tip")]
    [InlineData("frame")]
    public void R4_a_witness_that_serves_what_no_correct_one_does_is_left(string lie)
    {
        VerifiedBatch batch = Cluster.Stream(1).Append();
        byte[] forged = Cluster.Certify(batch.Reference).Certificate.Bytes.ToArray();
        forged[^2] ^= 1; // of a signature: the path behind it is empty
        Run(100);

        Driver.OnFrame(Server, SubscriptionChannel.Bodies, lie switch
        {
            "certificate" => new CertifiedFrame(forged, [SignedStatement.From(batch.Statement)]),
            "floor" => new FloorFrame(batch.Reference.Slot, forged),
            "tip" => new TipFrame(new byte[1]),
            _ => new MalformedFrame(RejectReason.Malformed),
        });

        Assert.Null(Outputs.Serving);
    }

    [Fact]
    public void R5_an_answer_to_a_hand_over_that_proves_nothing_changes_nothing()
    {
        Run(100);

        Driver.OnHandOverReply(Server, new TipFrame(new byte[1]));
        Driver.OnHandOverReply(Server, new TipFrame(Cluster.Certify(Cluster.Stream(1).Append().Reference).Certificate.Bytes)); // of a stream that nobody asked about

        Assert.Equal(Server, Outputs.Serving);
        Assert.Equal(StartPosition.Earliest, Outputs.Starts[0].From);
    }

    [Fact]
    public void R5_tips_that_came_before_what_they_name_count_as_soon_as_that_is_served()
    {
        VerifiedBatch batch = Cluster.Stream(1).Append();
        Run(100);
        TipFromAll(batch);

        Serve(Server, batch);

        Assert.Equal([batch.Reference], Outputs.Delivered.Select(delivery => delivery.Batch.Reference));
    }

    [Fact]
    public void R4_a_witness_that_names_a_floor_may_still_serve_another_stream()
    {
        Protocol.Tests.Support.TestStream shortened = Cluster.Stream(1);
        (VerifiedBatch deleted, VerifiedBatch kept, VerifiedBatch other) = (shortened.Append(), shortened.Append(), Cluster.Stream(2).Append());
        Run(100);
        TipFromAll(other);

        Driver.OnFrame(Server, SubscriptionChannel.Bodies, new FloorFrame(kept.Reference.Slot, Cluster.Certify(deleted.Reference).Certificate.Bytes));
        Serve(Server, kept);
        Serve(Server, other);

        Assert.Equal([other.Reference], Outputs.Delivered.Select(delivery => delivery.Batch.Reference));
        Run(240);
        Assert.NotEqual(Server, Outputs.Serving);
    }

    [Fact]
    public void R4_who_begins_with_what_comes_knows_the_tips_that_it_began_behind()
    {
        Driver = NewDriver(Options with { From = StartFrom.Latest });
        VerifiedBatch batch = Cluster.Stream(1).Append();
        TipList told = new();
        told.Set(batch.Reference);
        Run(100);
        WitnessIndex[] watched = Outputs.Watched;
        TipFromAll(batch);
        for (int heartbeat = 0; heartbeat < 2; heartbeat++) // it begins with the first ones, and compares the next
        {
            Array.ForEach(watched, witness => Driver.OnFrame(witness, SubscriptionChannel.Tips, new HeartbeatFrame(told.ToDigest())));
        }

        Assert.Equal(watched, Outputs.Watched);
        Run(100);
        Assert.Equal([batch.Reference.Slot with { Sequence = new Sequence(1) }], Assert.Single(Outputs.Starts).Cursors);
        Assert.Equal(new Sequence(1), Outputs.StartedFrom?.PositionOf(batch.Reference.Stream).Next);
    }

    [Fact]
    public void R4_a_witness_that_is_watched_again_tells_its_list_anew()
    {
        Run(100);
        WitnessIndex witness = Outputs.Watched[0];
        Tip(witness, Cluster.Stream(1).Append());
        Break(witness, SubscriptionChannel.Tips);
        Run(200);
        Break(Outputs.Watched[^1], SubscriptionChannel.Tips); // which took its place
        Run(200);

        Driver.OnFrame(witness, SubscriptionChannel.Tips, new HeartbeatFrame(new TipList().ToDigest())); // it has told nothing yet

        Assert.Contains(witness, Outputs.Watched);
    }

    [Fact]
    public void R4_a_tip_that_proves_nothing_ends_the_watch_before_anything_is_read_too()
    {
        Driver = NewDriver(Options with { From = StartFrom.Latest });
        QuorumCertificate proof = Cluster.Certify(Cluster.Stream(1).Append().Reference).Certificate;
        Run(100);
        WitnessIndex liar = Outputs.Watched[0];

        Driver.OnFrame(liar, SubscriptionChannel.Tips, new TipFrame(new QuorumCertificate(Cluster.Stream(2).Append().Reference, proof.Epoch, proof.Entries).Bytes));

        Assert.DoesNotContain(liar, Outputs.Watched);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R4_a_watched_witness_that_serves_what_nobody_asked_for_loses_its_place(bool isBody)
    {
        VerifiedBatch batch = Cluster.Stream(1).Append();
        Run(100);
        WitnessIndex watched = Outputs.Watched[0];
        PooledBuffer memory = PooledBuffer.Rent(100);

        Driver.OnFrame(watched, SubscriptionChannel.Tips, isBody
            ? new BodyFrame(batch.Reference.Slot, memory.Memory, memory)
            : new CertifiedFrame(Cluster.Certify(batch.Reference).Certificate.Bytes, [SignedStatement.From(batch.Statement)]));

        Assert.DoesNotContain(watched, Outputs.Watched);
        Assert.Equal(0, Driver.Credit.Bytes);
        if (isBody)
        {
            Assert.Throws<ObjectDisposedException>(() => memory.Memory);
        }
    }

    [Fact]
    public void R4_a_tip_that_proves_nothing_ends_the_watch_and_tips_that_wait_are_bounded()
    {
        QuorumCertificate proof = Cluster.Certify(Cluster.Stream(1).Append().Reference).Certificate;
        Run(100);
        WitnessIndex few = Outputs.Watched[0];
        WitnessIndex many = Outputs.Watched[1];
        Forge(few, 0);
        for (int i = 0; i < 1024; i++)
        {
            Forge(many, i);
        }

        Assert.Contains(many, Outputs.Watched);
        Forge(many, 1024); // one too many to wait: it is looked at now
        Assert.DoesNotContain(many, Outputs.Watched);
        Assert.Contains(few, Outputs.Watched);

        Run(100);
        Assert.Contains(Outputs.Notices, notice => notice is WitnessMisbehaved misbehaved && misbehaved.Witness == few);

        void Forge(WitnessIndex from, int stream)
        {
            BatchRef batch = new(new StreamId(Sha256.Hash(BitConverter.GetBytes(stream))), Sequence.Zero, Sha256.Hash([1]));
            Driver.OnFrame(from, SubscriptionChannel.Tips, new TipFrame(new QuorumCertificate(batch, proof.Epoch, proof.Entries).Bytes));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void R4_f_plus_1_witnesses_that_refuse_at_a_time_end_it_and_fewer_do_not(bool isByCall)
    {
        Run(100);
        WitnessIndex[] watched = Outputs.Watched;
        Refuse(watched[0]);
        Assert.Null(Outputs.RefusedWhy);
        Assert.DoesNotContain(watched[0], Outputs.Watched);

        // Its cluster.yaml is read again, and when there is a place for it, it serves.
        Break(watched[1], SubscriptionChannel.Tips);
        Run(3000);
        Assert.Contains(watched[0], Outputs.Watched);
        Refuse(watched[2]);
        Assert.Null(Outputs.RefusedWhy);

        Refuse(watched[0]);
        Assert.NotNull(Outputs.RefusedWhy);

        void Refuse(WitnessIndex witness)
        {
            if (isByCall)
            {
                Break(witness, SubscriptionChannel.Tips, isRefusal: true);
            }
            else
            {
                Driver.OnFrame(witness, SubscriptionChannel.Tips, new EndFrame(EndReason.NotAllowed, "no."));
            }
        }
    }

    [Fact]
    public void R5_witnesses_without_a_place_for_its_calls_end_it_when_that_lasts_and_fewer_than_f_plus_1_are_left()
    {
        Run(100);
        Driver.OnFull(new WitnessIndex(0), "full");
        Driver.OnFull(new WitnessIndex(1), "full");
        Run(60_000);
        Assert.Null(Outputs.RefusedWhy);

        foreach (int witness in (int[])[0, 1, 2])
        {
            Driver.OnFull(new WitnessIndex(witness), "full, still");
        }

        Driver.OnOpened(new WitnessIndex(0), SubscriptionChannel.Bodies); // a dead process's calls were forgotten
        Driver.OnFrame(new WitnessIndex(0), SubscriptionChannel.Bodies, new HeartbeatFrame());
        Driver.OnTick(Now + 40_000);
        foreach (int witness in (int[])[0, 1, 2])
        {
            Driver.OnFull(new WitnessIndex(witness), "full, still");
        }

        Driver.OnTick(Now + 69_000);
        Assert.Null(Outputs.RefusedWhy);
        Driver.OnTick(Now + 70_000);
        Assert.EndsWith("full, still", Outputs.RefusedWhy, StringComparison.Ordinal);
    }

    [Fact]
    public void D8_witnesses_that_keep_refusing_it_for_their_memory_end_it()
    {
        while (Outputs.RefusedWhy is null && Now < 60_000)
        {
            Run(20, [.. Cluster.Committee.Members]);
            foreach ((WitnessIndex witness, SubscriptionChannel channel) in Outputs.Open.ToArray())
            {
                Driver.OnFrame(witness, channel, new EndFrame(EndReason.OverLimit, "no memory"));
            }
        }

        Assert.EndsWith("no memory", Outputs.RefusedWhy, StringComparison.Ordinal);
        Assert.InRange(Now, 30_000, 40_000);
    }

    [Fact]
    public void D8_it_goes_on_if_the_last_witness_has_the_memory_to_serve_it()
    {
        for (int refusals = 0; refusals < 3; refusals++)
        {
            Run(3000);
            Driver.OnFrame(Outputs.Serving!.Value, SubscriptionChannel.Bodies, new EndFrame(EndReason.OverLimit, "no memory"));
        }

        Run(60_000);
        Assert.Null(Outputs.RefusedWhy);
    }

    /// <summary>No witness takes a longer list.</summary>
    [Fact]
    public void R3_a_subscription_names_as_many_streams_as_it_may_and_leaves_out_where_it_read_least()
    {
        using TemporaryFolder data = new();
        Cursor start = new(new Topic("orders"));
        for (int stream = 0; stream <= FrameLimits.CursorsMax; stream++)
        {
            start.Set(new StreamId(Sha256.Hash(BitConverter.GetBytes(stream))), new CursorPosition(new Sequence((ulong)stream + 1)));
        }

        using CursorStore cursor = CursorStore.Open(FileDisk.At(data.Path), new JournalId(7), start.Topic);
        cursor.Begin(start);
        Driver = NewDriver(Options, cursor);
        Run(20);

        IReadOnlyList<Slot> named = Outputs.Starts[^1].Cursors;
        Assert.Equal(FrameLimits.CursorsMax, named.Count);
        Assert.DoesNotContain(named, slot => slot.Sequence == new Sequence(1));
    }

    [Fact]
    public void R4_a_witness_that_never_comes_to_the_end_of_its_tips_keeps_nobody_from_beginning()
    {
        Driver = NewDriver(Options with { From = StartFrom.Latest });
        Run(100);
        WitnessIndex liar = Outputs.Watched[0];
        for (int stream = 0; Outputs.Starts.Count == 0; stream++)
        {
            Assert.InRange(stream, 0, 20);
            if (Outputs.Watched.Contains(liar))
            {
                Tip(liar, Cluster.Stream(publisher: stream).Append());
            }

            Run(1000, liar);
        }
    }

    [Fact]
    public void R4_what_a_witness_tells_again_after_a_broken_call_is_not_the_end_of_its_tips()
    {
        Driver = NewDriver(Options with { From = StartFrom.Latest });
        VerifiedBatch batch = Cluster.Stream(1).Append();
        Run(100);
        WitnessIndex witness = Outputs.Watched[0];
        Tip(witness, batch);
        Break(witness, SubscriptionChannel.Tips);
        Run(200);
        Break(Outputs.Watched[^1], SubscriptionChannel.Tips); // which took its place
        Run(200);
        Assert.Contains(witness, Outputs.Watched);

        Tip(witness, batch);
        foreach (WitnessIndex other in Outputs.Watched.Where(other => other != witness))
        {
            Driver.OnFrame(other, SubscriptionChannel.Tips, new HeartbeatFrame());
        }

        Run(100);
        Assert.Empty(Outputs.Starts);
        Driver.OnFrame(witness, SubscriptionChannel.Tips, new HeartbeatFrame());
        Run(100);
        Assert.Single(Outputs.Starts);
    }
}
