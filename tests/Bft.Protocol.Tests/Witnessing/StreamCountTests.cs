using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Witnessing;

public sealed class StreamCountTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly TestWitness _witness;

    public StreamCountTests() => _witness = new TestWitness(_cluster, limits: new NodeLimits { StreamsPerPublisherMax = 3, StreamsMax = 5, StreamsGuaranteed = 1, ProvenStreamsMax = 2 });

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void C3_a_publisher_begins_so_many_streams_and_known_ones_go_on()
    {
        TestStream[] streams = Begin(publisher: 0, count: 4);

        Refusal refusal = Assert.Single(_witness.Out.Refusals).Refusal;
        Assert.Equal((streams[3][0].Reference.Slot, RefusalReason.OverLimit), (refusal.Slot, refusal.Reason));
        Assert.Equal(ExceededLimit.KeyStreams, refusal.Limit);
        Assert.Contains(IgnoreReason.TooManyStreams, _witness.Out.Ignored);
        Assert.Equal(3, _witness.Role.StreamCount);

        _witness.Forget();
        _witness.OnBatch(streams[0].Append());
        _witness.Flush();
        Assert.Empty(_witness.Out.Refusals);
        Assert.Equal(streams[0][1].Reference, Assert.Single(_witness.AckLeaves).Statement.Batch);
    }

    [Fact]
    public void C3_all_together_begin_so_many_and_a_restart_counts_the_same()
    {
        Begin(publisher: 0, count: 3);
        Begin(publisher: 1, count: 2);
        _witness.Restart();
        _witness.Flush();
        Begin(publisher: 2, count: 2);
        Assert.Equal(RefusalReason.OverLimit, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        Assert.Equal(ExceededLimit.WitnessStreams, _witness.Out.Refusals[0].Refusal.Limit);
        Assert.Equal(6, _witness.Role.StreamCount); // few keys close it to nobody: each has its first
    }

    /// <summary>Each proof is kept, also when its stream is forgotten.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W10_a_publisher_that_is_proven_faulty_in_so_many_streams_begins_no_other(bool restarts)
    {
        foreach (TestStream stream in Begin(publisher: 0, count: 2))
        {
            _witness.OnBatch(stream.Batch(0, Ancestor.None, "another"));
        }

        _witness.Flush();
        if (restarts)
        {
            _witness.Restart();
            _witness.Flush();
        }

        _witness.Forget();
        _witness.OnBatch(_cluster.Stream(0, "one more").Append(), _cluster.Stream(1).Append());
        _witness.Flush();

        Assert.Equal(RefusalReason.ProvenFaulty, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        Assert.Single(_witness.AckLeaves);
    }

    [Fact]
    public void C3_what_is_certified_is_kept_beyond_the_bound()
    {
        TestStream[] streams = Begin(publisher: 0, count: 4);
        _witness.Forget();

        _witness.OnCertificate(_cluster.Certify(streams[3][0].Reference), streams[3][0]);
        _witness.OnBatch(streams[3][0]);
        _witness.Flush();

        Assert.Empty(_witness.Out.Refusals);
        Assert.Equal(streams[3][0].Reference, Assert.Single(_witness.Out.StoredTips).Certificate.Batch);
    }

    /// <summary>Whoever publishes to one witness alone would fill its memory, a little in each of many streams.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void C3_so_many_slots_of_a_publisher_are_acked_and_uncertified_over_all_its_streams_and_the_next_waits(bool restarts)
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { UncertifiedSlotsMax = 3 });
        TestStream[] streams = [.. Enumerable.Range(0, 3).Select(number => _cluster.Stream(0, $"topic {number}"))];
        witness.OnBatch([.. streams[0].AppendMany(2), streams[1].Append(), streams[2].Append(), _cluster.Stream(1).Append()]);
        witness.Flush();
        Assert.Equal(4, witness.BatchRecords.Count());
        if (restarts)
        {
            witness.Restart();
            witness.Flush();
        }

        witness.OnBatch(streams[2][0]);
        Assert.Equal(4, witness.BatchRecords.Count());
        witness.OnCertificate(_cluster.Certify(streams[0][1].Reference, 0));
        witness.Flush();
        witness.OnBatch(streams[2][0]);

        Assert.Equal(streams[2][0].Reference, witness.BatchRecords.Last().Batch.Reference);
    }

    /// <summary>Its publisher may be gone, and what freed the room is in another stream.</summary>
    [Fact]
    public void C3_what_waits_for_room_is_acked_when_there_is_some_though_it_does_not_come_again()
    {
        TestStream[] streams = [.. Enumerable.Range(0, 2).Select(number => _cluster.Stream(0, $"topic {number}"))];
        int body = streams[0].Append("x").Body.Length;
        TestWitness witness = new(_cluster, limits: new NodeLimits { UncertifiedBytesMax = body });
        witness.OnBatch(streams[0][0], streams[1].Append());
        witness.OnTicks(2);
        Assert.Equal(streams[0][0].Reference, Assert.Single(witness.BatchRecords).Batch.Reference);

        witness.OnCertificate(_cluster.Certify(streams[0][0].Reference));
        witness.Flush();
        witness.OnTicks(1);

        Assert.Equal(streams[1][0].Reference, witness.BatchRecords.Last().Batch.Reference);
    }

    /// <summary>A few are looked at in a tick, and what can never be acked must not stand before the others for ever.</summary>
    [Fact]
    public void C3_what_waits_for_room_gets_its_turn_behind_many_that_wait_in_vain()
    {
        TestStream[] streams = [.. Enumerable.Range(0, 2).Select(number => _cluster.Stream(0, $"topic {number}"))];
        int body = streams[0].Append("x").Body.Length;
        TestWitness witness = new(_cluster, limits: new NodeLimits { UncertifiedBytesMax = body });
        witness.OnBatch([.. Enumerable.Range(0, 40).Select(number => _cluster.Stream(1, $"topic {number}").AppendMany(2)[1])]);
        witness.OnBatch(streams[0][0], streams[1].Append());
        witness.OnCertificate(_cluster.Certify(streams[0][0].Reference));
        witness.Flush();

        witness.OnTicks(2);

        Assert.Equal(streams[1][0].Reference, witness.BatchRecords.Last().Batch.Reference);
    }

    /// <summary>Where each witness counts other batches as uncertified, none of them would get a quorum again.</summary>
    [Fact]
    public void C3_what_f_plus_1_acked_finds_room()
    {
        TestStream stream = _cluster.Stream();
        int body = stream.Append("x").Body.Length;
        TestWitness witness = new(_cluster, limits: new NodeLimits { UncertifiedBytesMax = body });
        TestStream other = _cluster.Stream(0, "another");
        witness.OnBatch(other.Append(), stream[0]);
        Assert.Single(witness.BatchRecords);

        witness.OnAcks(_cluster.Ack(1, stream[0].Reference), _cluster.Ack(2, stream[0].Reference));
        witness.OnTicks(1);

        Assert.Equal(stream[0].Reference, witness.BatchRecords.Last().Batch.Reference);
    }

    [Fact]
    public void D8_on_a_full_witness_a_key_may_use_the_whole_part_of_its_organisation()
    {
        StreamCounts counts = new(new NodeLimits { StreamsMax = 30, StreamsGuaranteed = 1 }, ownerOf: null);
        StreamHeader stream = _cluster.Stream(0, "orders").Header;

        counts.Add(stream, 9);
        Assert.True(counts.HasRoomFor(stream, all: 30, new AllOfAcme()));
        counts.Add(stream, 1);
        Assert.False(counts.HasRoomFor(stream, all: 31, new AllOfAcme()));
    }

    [Theory]
    [InlineData("reply/x@globex", "reply/y@globex", false)]
    [InlineData("reply/x@globex", "reply/y@initech", true)]
    [InlineData("reply/x@globex", "orders", true)]
    [InlineData("reply/x@acme", "reply/y@acme", true)]
    public void D8_the_topics_of_another_organisation_take_a_quarter_of_the_streams_of_a_key(string used, string next, bool hasRoom)
    {
        StreamCounts counts = new(new NodeLimits { StreamsPerPublisherMax = 8 }, topic => topic.Name.Split('@').ElementAtOrDefault(1));
        counts.Add(_cluster.Stream(0, used).Header, 2);

        Assert.Equal(hasRoom, counts.HasRoomFor(_cluster.Stream(0, next).Header, all: 2, new AllOfAcme()));
        Assert.Equal(ExceededLimit.GuestStreams == counts.LimitOf(_cluster.Stream(0, next).Header, new AllOfAcme()), !hasRoom);
    }

    [Fact]
    public void C3_any_number_of_keys_begin_twice_as_many_streams_at_most()
    {
        Begin(publisher: 0, count: 3);
        Begin(publisher: 1, count: 2);
        for (int publisher = 2; publisher < 8; publisher++)
        {
            Begin(publisher, count: 1);
        }

        Assert.Equal(RefusalReason.OverLimit, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
        Assert.Equal(10, _witness.Role.StreamCount);
    }

    private TestStream[] Begin(int publisher, int count)
    {
        TestStream[] streams = [.. Enumerable.Range(0, count).Select(number => _cluster.Stream(publisher, $"topic {number}"))];
        foreach (TestStream stream in streams)
        {
            _witness.OnBatch(stream.Append());
        }

        _witness.Flush();
        return streams;
    }

    private sealed class AllOfAcme : IDirectoryView
    {
        public IEnumerable<Slot> Tips => [];

        public int Organisations => 2;

        public bool HasApplied(Slot slot) => true;

        public bool Refuses(StreamHeader header) => false;

        public string OrganisationOf(Crypto.PublicKey key) => "acme";

        public bool HasNamed(string organisation, Crypto.PublicKey key) => organisation == "acme";
    }
}
