using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Roles;

public sealed class ExchangeTests : IDisposable
{
    private static readonly WitnessIndex One = new(1);

    private readonly TestCluster _cluster = new();
    private readonly TestStream _stream;
    private readonly TestWitness _witness;

    public ExchangeTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(4);
        _witness = new TestWitness(_cluster);
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void W6_what_f_1_acked_is_fetched_from_those_that_may_have_it_and_acked()
    {
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference));
        _witness.OnTicks(200);
        Assert.Empty(_witness.Out.Fetches);

        _witness.OnAcks(_cluster.Ack(2, _stream[0].Reference));
        _witness.OnTicks(200);

        Assert.NotEmpty(_witness.Out.Fetches);
        Assert.All(_witness.Out.Fetches, fetch => Assert.Equal(_stream[0].Digest, fetch.Batch));
        _witness.OnBatch(_stream[0]);
        _witness.Flush();
        Assert.Single(_witness.AckLeaves);
        Assert.Equal(Sequence.Zero, _witness.Tip);
    }

    [Fact]
    public void W6_what_one_peer_acked_is_not_fetched_in_a_stream_that_is_known_either()
    {
        _witness.OnBatch(_stream[0]);
        _witness.OnAcks(_cluster.Ack(1, _stream[1].Reference));
        _witness.OnTicks(200);

        Assert.Empty(_witness.Out.Fetches);
    }

    [Fact]
    public void W6_what_is_fetched_is_the_slot_that_was_acked_though_lower_ones_are_missing_too()
    {
        _witness.OnAcks(_cluster.Ack(1, _stream[2].Reference), _cluster.Ack(2, _stream[2].Reference));
        _witness.OnTicks(200);

        Assert.NotEmpty(_witness.Out.Fetches);
        Assert.All(_witness.Out.Fetches, fetch => Assert.Equal((new Sequence(2), new Sequence(2), _stream[2].Digest), (fetch.From, fetch.To, fetch.Batch)));
    }

    [Fact]
    public void W6_who_acked_another_batch_in_the_slot_is_not_asked()
    {
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference), _cluster.Ack(3, _stream.Batch(0, Ancestor.None, "other").Reference));
        _witness.OnTicks(1000);

        Assert.Equal([1, 2], _witness.Out.Fetches.Select(fetch => fetch.Peer.Value).Distinct().Order());
    }

    [Fact]
    public void W7_one_certificate_stands_for_all_slots_that_its_acks_reach()
    {
        _witness.OnBatch([.. _stream.Batches]);
        _witness.Flush();
        _witness.OnAcks([.. new[] { 1, 2 }.SelectMany(peer => _stream.Batches.Select(batch => _cluster.Ack(peer, batch.Reference, 0)))]);
        _witness.Flush();

        Assert.Equal(_stream[3].Reference, Assert.Single(_witness.Journal.OfType<CertificateRecord>()).Certificate.Batch);
    }

    [Fact]
    public void W6_nothing_is_fetched_that_comes_by_itself()
    {
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference));
        _witness.OnTicks(5);
        _witness.OnBatch(_stream[0]);
        _witness.Flush();
        _witness.OnTicks(200);

        Assert.Empty(_witness.Out.Fetches);
    }

    [Fact]
    public void W5_what_a_quorum_of_the_others_acked_is_fetched()
    {
        _witness.OnAcks([.. new[] { 1, 2, 3 }.Select(peer => _cluster.Ack(peer, _stream[0].Reference))]);
        _witness.OnTicks(200);

        Assert.NotEmpty(_witness.Out.Fetches);
        Assert.All(_witness.Out.Fetches, fetch => Assert.Null(fetch.Batch));
    }

    /// <summary>The last ack came to this witness alone, and the publisher is gone: the others have the batch, and do not know that it is certified.</summary>
    [Fact]
    public void W6_a_batch_that_is_certified_here_alone_is_fetched_by_its_digest_once_all_were_asked_for_a_certified_one()
    {
        _witness.OnAcks([.. new[] { 1, 2, 3 }.Select(peer => _cluster.Ack(peer, _stream[0].Reference))]);
        for (int tick = 0; tick < 1000 && _witness.Out.Fetches.All(fetch => fetch.Batch is null); tick++)
        {
            _witness.OnTicks(1);
            _witness.Out.Fetches.ToList().ForEach(order => _witness.Do((role, effects) => role.OnFetchEnded(order, effects)));
        }

        Assert.Equal(_stream[0].Digest, _witness.Out.Fetches[^1].Batch);
        Assert.Equal([1, 2, 3], _witness.Out.Fetches.Where(fetch => fetch.Batch is null).Select(fetch => fetch.Peer.Value).Distinct().Order());
        _witness.OnBatch(_stream[0]);
        _witness.Flush();
        Assert.Equal(Sequence.Zero, _witness.Tip);
        _witness.Forget();
        _witness.OnTicks(1000);
        Assert.Empty(_witness.Out.Fetches);
    }

    [Fact]
    public void W10_a_publisher_that_is_proven_faulty_stops_nobody_with_the_highest_sequence()
    {
        _witness.OnBatch(_stream[0], _stream.Batch(0, Ancestor.None, "other"));
        _witness.Flush();

        _witness.OnBatch(_stream.Batch(Sequence.MaxValue, Ancestor.Previous(_stream[0].Digest), "the last"));

        Assert.Contains(IgnoreReason.OutOfWindow, _witness.Out.Ignored);
    }

    [Fact]
    public void C3_a_new_connection_begins_with_so_many_acks_and_the_others_come_with_the_ticks()
    {
        VerifiedBatch[] batches = [.. Enumerable.Range(0, 17).SelectMany(topic => _cluster.Stream(topic: $"topic {topic}").AppendMany(256))];
        _witness.OnBatch(batches);
        _witness.Flush();
        Assert.Equal([4096, 256], _witness.Out.PeerAcks.Select(bundle => bundle.Leaves.Count)); // what one root may hold

        _witness.OnPeer(1);

        Assert.Equal(4096, _witness.Out.PeerResends.Sum(resend => resend.Bundle.Leaves.Count));
        _witness.Forget();
        _witness.OnTicks(1000);
        Assert.True(_witness.Out.PeerResends.SelectMany(resend => resend.Bundle.Leaves).Select(leaf => leaf.Statement.Batch.Stream).Distinct().Count() == 17);
    }

    [Fact]
    public void W6_nothing_is_fetched_while_the_stream_comes_by_itself()
    {
        _witness.OnAcks(_cluster.Ack(1, _stream[3].Reference), _cluster.Ack(2, _stream[3].Reference));
        for (int i = 0; i < 3; i++)
        {
            _witness.OnTicks(8);
            _witness.OnBatch(_stream[i]);
            _witness.Flush();
        }

        _witness.OnTicks(8);
        Assert.Empty(_witness.Out.Fetches);

        _witness.OnTicks(8);
        Assert.NotEmpty(_witness.Out.Fetches);
    }

    [Theory]
    [InlineData(4, false)]
    [InlineData(5, true)]
    public void W8_a_stream_that_is_more_than_a_window_behind_is_fetched_at_once(int missing, bool isAtOnce)
    {
        using TestCluster cluster = new(limits: new ClusterLimits { WindowSlots = 4 });
        VerifiedBatch[] batches = cluster.Stream().AppendMany(missing);
        TestWitness witness = new(cluster);
        witness.OnCertificate(cluster.Certify(batches[^1].Reference));
        witness.OnTicks(1);

        Assert.Equal(isAtOnce, witness.Out.Fetches.Count > 0);
    }

    [Theory]
    [InlineData(1, 11)]
    [InlineData(16, 31)]
    [InlineData(100, 101)]
    public void W8_what_is_missing_is_waited_for_longer_when_much_is(int streams, int firstTick)
    {
        for (int i = 0; i < streams; i++)
        {
            _witness.OnCertificate(_cluster.Certify(_cluster.Stream(topic: $"topic {i}").Append().Reference));
        }

        _witness.OnTicks(firstTick - 1);
        Assert.Empty(_witness.Out.Fetches);
        _witness.OnTicks(1);
        Assert.NotEmpty(_witness.Out.Fetches);
    }

    [Theory]
    [InlineData("by itself", 3)]
    [InlineData("by a fetch", 1)]
    [InlineData("behind a hole", 1)]
    public void W8_after_a_large_batch_that_came_by_itself_and_in_order_the_next_is_waited_for_longer(string came, int waits)
    {
        TestStream stream = _cluster.Stream(topic: "large");
        VerifiedBatch[] batches = [.. Enumerable.Range(0, 2).Select(_ => stream.Append(new string('x', 3 * 256 * 1024)))];
        if (came == "by a fetch")
        {
            _witness.OnCertificate(_cluster.Certify(batches[0].Reference));
            _witness.OnTicks(NodeLimits.Default.FetchAfterTicks + 1);
            Assert.Single(_witness.Out.Fetches);
        }

        _witness.OnBatch(batches[came == "behind a hole" ? 1 : 0]);
        _witness.OnCertificate(_cluster.Certify(batches[0].Reference));
        _witness.Out.Fetches.ToList().ForEach(order => _witness.Do((role, effects) => role.OnFetchEnded(order, effects)));
        _witness.OnCertificate(_cluster.Certify(batches[1].Reference));
        _witness.Forget();

        _witness.OnTicks(waits * NodeLimits.Default.FetchAfterTicks);
        Assert.Empty(_witness.Out.Fetches);
        _witness.OnTicks(2);
        Assert.Single(_witness.Out.Fetches);
    }

    [Fact]
    public void W8_what_nobody_has_is_asked_for_ever_more_slowly()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1 });
        witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        List<int> begun = [];
        for (int tick = 0; tick < 1000; tick++)
        {
            witness.Forget();
            witness.OnTicks(1);
            begun.AddRange(witness.Out.Fetches.Where(order => order.Batch is null).Select(_ => tick));
            witness.Out.Fetches.ToList().ForEach(order => witness.Do((role, effects) => role.OnFetchEnded(order, effects)));
        }

        int[] waits = [.. begun.Skip(1).Zip(begun, (next, before) => next - before)];
        Assert.Equal([2, 2, 3, 3, 3, 5], waits[..6]);
        Assert.Equal(65, waits.Max());
    }

    [Fact]
    public void W6_fetching_another_batch_than_the_one_acked_here_proves_the_publisher()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        _witness.OnBatch(other);
        _witness.Flush();
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference));
        _witness.OnTicks(200);
        Assert.Contains(_witness.Out.Fetches, fetch => fetch.Batch == _stream[0].Digest);

        _witness.OnBatch(_stream[0]);
        Assert.Null(Assert.Single(_witness.Out.Evidence).Witness);
    }

    [Fact]
    public void W8_eight_fetches_run_at_once_and_one_that_ends_makes_room()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1, FetchTimeoutTicks = 1000 });
        for (int i = 0; i < 20; i++)
        {
            witness.OnCertificate(_cluster.Certify(_cluster.Stream(topic: $"topic {i}").Append().Reference));
        }

        witness.OnTicks(20);
        Assert.Equal(8, witness.Out.Fetches.Count);
        FetchOrder ended = witness.Out.Fetches[0];
        witness.Do((role, effects) => role.OnFetchEnded(ended, effects));

        Assert.Equal(9, witness.Out.Fetches.Count);
    }

    [Fact]
    public void W8_a_second_fetch_beside_a_slow_one_is_one_of_the_eight()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1, FetchTimeoutTicks = 20 });
        for (int i = 0; i < 8; i++)
        {
            witness.OnCertificate(_cluster.Certify(_cluster.Stream(topic: $"topic {i}").Append().Reference));
        }

        witness.OnTicks(18);

        Assert.Equal(8, witness.Out.Fetches.Count);
        Assert.Empty(witness.Out.Abandoned);
    }

    [Fact]
    public void W8_a_second_fetch_goes_to_another_peer_whatever_else_is_fetched_of_the_stream()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1, FetchTimeoutTicks = 20 });
        witness.OnAcks([.. _stream.Batches.Take(2).SelectMany(batch => new[] { _cluster.Ack(1, batch.Reference), _cluster.Ack(2, batch.Reference) })]);
        witness.OnTicks(18);

        Assert.Equal(4, witness.Out.Fetches.Count);
        Assert.Equal(4, witness.Out.Fetches.DistinctBy(fetch => (fetch.Batch, fetch.Peer)).Count());
    }

    [Fact]
    public void W8_a_stream_that_caught_up_is_fetched_again_when_it_is_behind_again()
    {
        for (int i = 0; i < 2; i++)
        {
            _witness.Forget();
            _witness.OnCertificate(_cluster.Certify(_stream[i].Reference));
            _witness.OnTicks(50);
            Assert.NotEmpty(_witness.Out.Fetches);

            _witness.OnBatch(_stream[i]);
            _witness.Flush();
            _witness.OnTicks(1);
        }
    }

    [Fact]
    public void W8_a_fetch_asks_for_what_is_known_certified_and_not_for_what_comes_by_itself_meanwhile()
    {
        _witness.OnCertificate(_cluster.Certify(_stream[2].Reference, 0), [.. _stream.Batches.Take(3)]);
        _witness.OnTicks(200);

        Assert.All(_witness.Out.Fetches, fetch => Assert.Equal((Sequence.Zero, _stream[2].Sequence), (fetch.From, fetch.To)));
        Assert.NotEmpty(_witness.Out.Fetches);
    }

    [Fact]
    public void W8_a_slow_fetch_gets_a_second_one_beside_it_and_is_given_up_though_it_trickles()
    {
        NodeLimits limits = new() { FetchAfterTicks = 1, FetchTimeoutTicks = 10 };
        TestWitness witness = new(_cluster, limits: limits);
        witness.OnCertificate(_cluster.Certify(_stream[3].Reference, 0), [.. _stream.Batches]);
        witness.OnTicks(4);
        FetchOrder first = Assert.Single(witness.Out.Fetches);
        for (int sequence = 0; sequence < 3; sequence++)
        {
            witness.OnBatch(_stream[sequence]);
            witness.OnTicks(5);
        }

        // Each batch was progress; and so it goes on with this peer alone, until its time is up.
        Assert.Single(witness.Out.Fetches);
        witness.OnTicks(4);
        Assert.Equal(2, witness.Out.Fetches.Count);
        Assert.NotEqual(first.Peer, witness.Out.Fetches[1].Peer);
        Assert.Empty(witness.Out.Abandoned);
        witness.OnTicks(60);
        Assert.Contains(first, witness.Out.Abandoned);
    }

    [Fact]
    public void W8_when_all_were_asked_in_vain_the_next_have_more_time_since_a_session_may_take_longer()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1, FetchTimeoutTicks = 10 });
        witness.OnCertificate(_cluster.Certify(_stream[3].Reference, 0), [.. _stream.Batches]);
        List<int> begun = [];
        List<int> lasted = [];
        for (int tick = 0; tick < 600; tick++)
        {
            witness.OnTicks(1);
            begun.AddRange(Enumerable.Repeat(tick, witness.Out.Fetches.Count - begun.Count));
            lasted.AddRange(witness.Out.Abandoned.Skip(lasted.Count).Select(order => tick - begun[witness.Out.Fetches.IndexOf(order)]).ToArray());
        }

        Assert.InRange(lasted[0], 10, 12);
        Assert.Contains(lasted, ticks => ticks is >= 80 and <= 82);
        Assert.DoesNotContain(lasted, ticks => ticks > 82);
    }

    [Fact]
    public void W8_a_fetch_that_lasts_too_long_is_given_up_whatever_it_brings()
    {
        using TestCluster cluster = new(limits: new ClusterLimits { WindowSlots = 64 });
        TestStream stream = cluster.Stream();
        stream.AppendMany(40);
        TestWitness witness = new(cluster, limits: new NodeLimits { FetchAfterTicks = 0, FetchTimeoutTicks = 10 });
        witness.OnCertificate(cluster.Certify(stream[39].Reference, 0), [.. stream.Batches]);
        foreach (VerifiedBatch batch in stream.Batches.Take(39))
        {
            witness.OnTicks(2);
            witness.OnBatch(batch);
        }

        Assert.NotEmpty(witness.Out.Abandoned);
        Assert.NotEqual(witness.Out.Fetches[0].Peer, witness.Out.Fetches[1].Peer);
    }

    [Fact]
    public void W8_uncertified_acks_are_told_again_ever_more_slowly_and_never_once_certified()
    {
        _witness.OnBatch(_stream[0], _stream[1]);
        _witness.Flush();
        _witness.OnTicks(3000);

        AckBundle[] again = [.. _witness.Out.PeerResends.Select(resend => resend.Bundle)];
        Assert.InRange(again.Length, 4, 10);
        Assert.All(again, bundle => Assert.Equal(2, _cluster.Verify(bundle).Length));
        Assert.All(_witness.Out.PeerResends, resend => Assert.Null(resend.Peer));

        _witness.OnCertificate(_cluster.Certify(_stream[1].Reference, 0, 1, 2, 3), _stream[0], _stream[1]);
        _witness.Flush();
        _witness.Forget();
        _witness.OnTicks(3000);
        Assert.Empty(_witness.Out.PeerResends);
    }

    [Fact]
    public void W8_uncertified_acks_are_told_again_soon_when_the_stream_went_on()
    {
        _witness.OnBatch(_stream[0], _stream[1]);
        _witness.Flush();
        _witness.OnTicks(700);
        _witness.Forget();
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        _witness.Flush();

        _witness.OnTicks(100);

        Assert.Equal(2, _witness.Out.PeerResends.Count);
    }

    [Fact]
    public void W8_nor_once_covered_while_a_lower_slot_is_not()
    {
        _witness.OnBatch(_stream[0], _stream[1]);
        _witness.Flush();
        _witness.OnCertificate(_cluster.Certify(_stream[1].Reference, 1));
        _witness.OnTicks(200);

        Assert.NotEmpty(_witness.Out.PeerResends);
        Assert.All(_witness.Out.PeerResends, resend => Assert.Equal(_stream[0].Reference, Assert.Single(resend.Bundle.Leaves).Statement.Batch));
    }

    [Fact]
    public void W8_what_was_acked_only_just_is_told_again_the_next_time()
    {
        _witness.OnBatch(_stream[0]);
        _witness.Flush();
        _witness.OnTicks(49);
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        _witness.OnBatch(_stream[1]);
        _witness.Flush();

        _witness.OnTicks(49);
        Assert.Empty(_witness.Out.PeerResends);
        _witness.OnTicks(50);
        Assert.Equal(_stream[1].Reference, Assert.Single(Assert.Single(_witness.Out.PeerResends).Bundle.Leaves).Statement.Batch);
    }

    [Fact]
    public void W8_32_acks_are_told_again_in_a_tick_the_lowest()
    {
        _stream.AppendMany(36);
        _witness.OnBatch([.. _stream.Batches]);
        _witness.Flush();
        for (int tick = 0; tick < 100 && _witness.Out.PeerResends.Count == 0; tick++)
        {
            _witness.OnTicks(1);
        }

        Assert.Equal(_stream.Batches.Take(32).Select(batch => batch.Reference), Assert.Single(_witness.Out.PeerResends).Bundle.Leaves.Select(leaf => leaf.Statement.Batch));
    }

    [Fact]
    public void W8_a_peer_that_connects_is_told_the_uncertified_acks_of_all_streams()
    {
        TestStream other = _cluster.Stream(publisher: 1);
        _witness.OnBatch(_stream[0], other.Append());
        _witness.Flush();
        _witness.OnPeer(1);

        Assert.All(_witness.Out.PeerResends, resend => Assert.Equal(One, resend.Peer));
        Assert.Equal(new[] { _stream.Id, other.Id }.Order(), _witness.Out.PeerResends.SelectMany(resend => resend.Bundle.Leaves).Select(leaf => leaf.Statement.Batch.Stream).Order());
    }

    [Fact]
    public void W8_a_peer_that_connects_is_told_all_tips_with_the_ticks_each_once()
    {
        const int Streams = 1000;
        int bytes = 0;
        List<StreamId> ids = [];
        for (int i = 0; i < Streams; i++)
        {
            TestStream stream = _cluster.Stream(topic: $"topic {i}");
            stream.AppendMany(1);
            ids.Add(stream.Id);
            _witness.OnBatch(stream[0]);
            VerifiedCertificate certificate = _cluster.Certify(stream[0].Reference, 0, 1, 2, 3);
            bytes = certificate.Certificate.Bytes.Length;
            _witness.OnCertificate(certificate, stream[0]);
        }

        _witness.Flush();
        _witness.OnTicks(100);
        _witness.Forget();

        _witness.OnPeer(1);
        int atOnce = _witness.Out.PeerTips.Count;
        Assert.InRange(atOnce * bytes, 1, 150_000);
        _witness.OnTicks(1);
        Assert.InRange(_witness.Out.PeerTips.Count, atOnce + 1, 3 * atOnce);
        _witness.OnTicks(100);

        Assert.All(_witness.Out.PeerTips, tip => Assert.Equal(One, tip.Peer));
        Assert.Equal(ids.Order(), _witness.Out.PeerTips.Select(tip => tip.Tip.Stream));
    }

    [Fact]
    public void W8_a_lost_tip_is_told_again_while_the_peer_s_digest_differs()
    {
        Store();
        _witness.OnTicks(100);
        Digest mine = _witness.Out.PeerHeartbeat!.Tips;
        _witness.Forget();
        _witness.Do((role, effects) => role.OnHeartbeat(One, mine, null, effects));
        _witness.Do((role, effects) => role.OnHeartbeat(One, mine, null, effects));
        Assert.Empty(_witness.Out.PeerTips);

        _witness.Do((role, effects) => role.OnHeartbeat(One, default(Digest), null, effects));
        _witness.Do((role, effects) => role.OnHeartbeat(One, default(Digest), null, effects));

        PeerTip tip = Assert.Single(_witness.Out.PeerTips);
        Assert.Equal(One, tip.Peer);
        Assert.Equal(_stream[0].Reference, tip.Tip);
    }

    [Fact]
    public void W8_of_many_tips_the_next_ones_are_told_each_time()
    {
        for (int i = 0; i < 100; i++)
        {
            VerifiedBatch first = _cluster.Stream(topic: $"topic {i}").Append();
            _witness.OnBatch(first);
            _witness.OnCertificate(_cluster.Certify(first.Reference));
        }

        _witness.Flush();
        for (int i = 0; i < 4; i++)
        {
            _witness.Do((role, effects) => role.OnHeartbeat(One, default(Digest), null, effects));
            _witness.OnTicks(50);
        }

        PeerTip[] told = [.. _witness.Out.PeerTips.Where(tip => tip.Peer == One)];
        Assert.Equal(2 * 64, told.Length);
        Assert.Equal(100, told.Select(tip => tip.Tip.Stream).Distinct().Count());
    }

    /// <summary>A heartbeat is nothing to send, and 64 tips are much to look up and to write.</summary>
    [Fact]
    public void W8_tips_are_told_again_once_a_second_however_many_heartbeats_come()
    {
        Store();
        for (int i = 0; i < 1000; i++)
        {
            _witness.Do((role, effects) => role.OnHeartbeat(One, default(Digest), null, effects));
        }

        Assert.Single(_witness.Out.PeerTips, tip => tip.Peer == One);
    }

    /// <summary>W5 before W6: what one publisher had acked and nobody certified must not stand in the way of all others.</summary>
    [Fact]
    public void W8_what_is_certified_is_fetched_though_much_is_missing_that_only_some_acked()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1 });
        TestStream[] acked = [.. Enumerable.Range(0, 20).Select(i => _cluster.Stream(topic: $"topic {i}"))];
        witness.OnAcks([.. acked.Select(stream => stream.Append()).SelectMany(batch => new[] { _cluster.Ack(1, batch.Reference), _cluster.Ack(2, batch.Reference) })]);
        witness.OnTicks(40);
        Assert.InRange(witness.Out.Fetches.Count, 1, 6);

        witness.Forget();
        witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        witness.OnTicks(40);

        Assert.Contains(witness.Out.Fetches, fetch => fetch.Stream == _stream.Id);
    }

    /// <summary>W6: nothing is known of it but that others ack there, and they say so again as long as it matters (W8).</summary>
    [Fact]
    public void C3_a_stream_in_which_only_others_ack_is_forgotten_when_they_are_silent()
    {
        TestStream stream = _cluster.Stream(topic: "hearsay");
        VerifiedAck[] acks = [_cluster.Ack(1, stream.Append().Reference), _cluster.Ack(2, stream[0].Reference)];
        _witness.OnAcks(acks);
        int known = _witness.Role.StreamCount;
        _witness.Pass(TimeSpan.FromSeconds(500));
        _witness.OnAcks(acks);
        _witness.Pass(TimeSpan.FromSeconds(500));
        Assert.Equal(known, _witness.Role.StreamCount);

        _witness.Pass(TimeSpan.FromSeconds(200));
        Assert.Equal(known - 1, _witness.Role.StreamCount);

        _witness.OnAcks(acks);
        Assert.Equal(known, _witness.Role.StreamCount);
    }

    [Fact]
    public void W8_tips_digest_is_the_published_one_and_survives_a_restart()
    {
        Store();
        _witness.Restart();
        _witness.OnTicks(50);

        byte[] entry = new byte[72];
        _stream.Id.Digest.CopyTo(entry);
        _stream[0].Digest.CopyTo(entry.AsSpan(40));
        byte[] parts = new byte[256 * Digest.Length];
        Span<byte> id = stackalloc byte[Digest.Length];
        _stream.Id.Digest.CopyTo(id);
        for (int part = 0; part < 256; part++)
        {
            (part == id[0] ? Sha256.Hash(entry) : Sha256.Hash([])).CopyTo(parts.AsSpan(part * Digest.Length));
        }

        Assert.Equal(Sha256.Hash(parts), _witness.Out.PeerHeartbeat!.Tips);
    }

    [Fact]
    public void W8_tips_digest_changes_with_each_tip()
    {
        Store();
        _witness.OnTicks(50);
        Digest before = _witness.Out.PeerHeartbeat!.Tips;
        _witness.OnBatch(_stream[1]);
        _witness.OnCertificate(_cluster.Certify(_stream[1].Reference));
        _witness.Flush();
        _witness.OnTicks(50);

        Assert.NotEqual(before, _witness.Out.PeerHeartbeat!.Tips);
    }

    [Fact]
    public void W10_evidence_of_a_peer_is_kept_and_passed_on_once_per_offender()
    {
        VerifiedEvidence evidence = EvidenceOf(publisher: 0);
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(evidence, effects));
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(evidence, effects));

        Assert.Single(_witness.Out.Evidence);
        Assert.Single(_witness.Journal.OfType<EvidenceRecord>());
        _witness.OnBatch(_stream[0]);
        _witness.Flush();
        Assert.Empty(_witness.Out.PeerAcks);
    }

    [Fact]
    public void W10_evidence_of_a_peer_ends_the_fresh_acks_in_a_stream_that_is_known()
    {
        _witness.OnBatch(_stream[0]);
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.OnBatch(_stream[1]);

        Assert.Equal(_stream[0], Assert.Single(_witness.BatchRecords).Batch);
        Assert.Equal(RefusalReason.ProvenFaulty, Assert.Single(_witness.Out.Refusals).Refusal.Reason);
    }

    [Fact]
    public void W10_what_was_held_by_then_is_not_acked_when_its_predecessor_is_stored()
    {
        _witness.OnBatch(_stream[1]);
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        _witness.OnBatch(_stream[0]);
        _witness.Flush();

        Assert.Equal(Sequence.Zero, _witness.Tip);
        Assert.Empty(_witness.AckLeaves);
    }

    [Fact]
    public void W10_evidence_against_a_witness_is_none_against_the_stream_s_publisher()
    {
        _witness.OnBatch(_stream[0]);
        WitnessEquivocation equivocation = new(Ack(_stream[0]), Ack(_stream.Batch(0, Ancestor.None, "other")));
        Assert.True(new EvidenceVerifier(_cluster.Committee, Ed25519.Instance).TryVerify(equivocation, out VerifiedEvidence? evidence, out _));
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(evidence, effects));
        _witness.OnBatch(_stream[1]);

        Assert.Equal(2, _witness.BatchRecords.Count());

        AckWithChain Ack(VerifiedBatch batch) => new(_cluster.Bundle(1, new AckStatement(batch.Reference, Sequence.Zero)), []);
    }

    [Fact]
    public void W10_more_evidence_about_one_publisher_is_kept_only_in_a_stream_that_is_known()
    {
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0, topic: "other"), effects));
        Assert.Single(_witness.Out.Evidence);

        _witness.OnBatch(_cluster.Stream(topic: "other").Append());
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0, topic: "other"), effects));
        Assert.Equal(2, _witness.Out.Evidence.Count);
    }

    [Fact]
    public void W10_nothing_uncertified_is_fetched_of_a_publisher_that_is_proven_faulty()
    {
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, _stream[0].Reference));
        _witness.OnTicks(200);

        Assert.Empty(_witness.Out.Fetches);
    }

    [Fact]
    public void W8_offenders_digest_is_the_published_one_and_survives_a_restart()
    {
        int[] publishers = [0, 1, 2];
        foreach (int publisher in publishers)
        {
            _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher), effects));
        }

        _witness.Flush();
        _witness.Restart();
        _witness.OnTicks(50);

        IEnumerable<string> keys = publishers.Select(publisher => _cluster.Stream(publisher).Header.Publisher.ToString()).Order(StringComparer.Ordinal);
        Assert.Equal(Sha256.Hash(Convert.FromHexString(string.Concat(keys))), _witness.Out.PeerHeartbeat!.Offenders);
    }

    [Fact]
    public void W8_evidence_is_told_again_to_a_peer_whose_digest_differs_ever_more_slowly()
    {
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.OnTicks(50);
        Digest mine = _witness.Out.PeerHeartbeat!.Offenders;
        for (int i = 0; i < 100; i++)
        {
            _witness.Do((role, effects) => role.OnHeartbeat(One, null, default(Digest), effects));
        }

        Assert.InRange(_witness.Out.PeerEvidence.Count, 5, 10);
        _witness.Forget();
        for (int i = 0; i < 100; i++)
        {
            _witness.Do((role, effects) => role.OnHeartbeat(One, null, mine, effects));
        }

        Assert.Empty(_witness.Out.PeerEvidence);
    }

    [Fact]
    public void W8_evidence_found_here_is_told_again_to_a_peer_that_lacks_it()
    {
        _witness.OnBatch(_stream[0], _stream.Batch(0, Ancestor.None, "other"));
        VerifiedEvidence found = Assert.Single(_witness.Out.Evidence);
        for (int i = 0; i < 4; i++)
        {
            _witness.Do((role, effects) => role.OnHeartbeat(One, null, default(Digest), effects));
        }

        Assert.NotEmpty(_witness.Out.PeerEvidence);
        Assert.All(_witness.Out.PeerEvidence, told => Assert.Equal((One, found), told));
    }

    [Fact]
    public void W8_evidence_is_told_piece_by_piece_and_news_at_the_next_heartbeat()
    {
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 0), effects));
        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 1), effects));
        Beat(75);
        Assert.Equal(2, _witness.Out.PeerEvidence.Select(told => told.Evidence.Offender).Distinct().Count());
        _witness.Forget();

        _witness.Do((role, effects) => role.Conflicts.OnEvidence(EvidenceOf(publisher: 2), effects));
        Beat(1);
        Assert.Single(_witness.Out.PeerEvidence);

        void Beat(int times)
        {
            for (int i = 0; i < times; i++)
            {
                _witness.Do((role, effects) => role.OnHeartbeat(One, null, default(Digest), effects));
            }
        }
    }

    [Fact]
    public void C2_two_certificates_for_one_slot_name_each_witness_in_both()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        _witness.OnCertificate(_cluster.Certify(other.Reference, null, 0, 1, 2));

        Assert.Equal([1, 2], _witness.Out.Evidence.Select(evidence => evidence.Witness!.Value.Value).Order());
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_certificate_that_reaches_below_the_stored_tip_names_each_witness_in_both()
    {
        Store();
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedBatch above = _stream.Batch(1, Ancestor.Previous(other.Digest), "above");
        _witness.OnCertificate(_cluster.Certify(above.Reference, 0, 1, 2, 3), above);

        Assert.Equal([1, 2, 3], _witness.Out.Evidence.Where(evidence => evidence.Witness is not null).Select(evidence => evidence.Witness!.Value.Value).Order());
        Assert.Contains(IgnoreReason.ConflictingCertificate, _witness.Out.Ignored);
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_certificate_against_the_stored_slot_names_each_witness_in_both()
    {
        Store();
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedCertificate stored = _cluster.Certify(_stream[0].Reference, null, 1, 2, 3);
        _witness.Do((role, effects) => role.Conflicts.OnStoredFork(stored, [_stream[0].Statement], _cluster.Certify(other.Reference, null, 1, 2, 3), effects));

        Assert.Equal([1, 2, 3], _witness.Out.Evidence.Select(evidence => evidence.Witness!.Value.Value).Order());
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_certificate_that_does_not_reach_the_slot_names_nobody()
    {
        Store();
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedCertificate above = _cluster.Certify(_stream[1].Reference, 1, 1, 2, 3);
        _witness.Do((role, effects) => role.Conflicts.OnStoredFork(above, [_stream[0].Statement, _stream[1].Statement], _cluster.Certify(other.Reference, null, 1, 2, 3), effects));

        Assert.Empty(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_statement_that_comes_after_the_acks_completes_the_proof()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedBatch above = _stream.Batch(1, Ancestor.Previous(other.Digest), "above");
        _witness.OnBatch(_stream[0]);
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, other.Reference));
        _witness.OnAcks(_cluster.Ack(1, above.Reference, 0));
        Assert.Empty(_witness.Out.Evidence);

        _witness.OnBatch(above);

        Assert.Equal(1, Assert.Single(_witness.Out.Evidence).Witness!.Value.Value);
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_statement_between_two_claims_completes_the_proof_too()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedBatch between = _stream.Batch(1, Ancestor.Previous(other.Digest), "between");
        VerifiedBatch top = _stream.Batch(2, Ancestor.Previous(between.Digest), "top");
        _witness.OnBatch(_stream[0]);
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(2, other.Reference), _cluster.Ack(1, top.Reference, 0));
        _witness.OnBatch(top);
        Assert.Empty(_witness.Out.Evidence);

        _witness.OnBatch(between);

        Assert.Equal(1, Assert.Single(_witness.Out.Evidence).Witness!.Value.Value);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void C2_a_certificate_proves_who_acked_another_batch_in_a_slot_below_it(ulong from)
    {
        VerifiedBatch other = _stream.Batch(1, Ancestor.Previous(_stream[0].Digest), "other");
        VerifiedBatch above = _stream.Batch(2, Ancestor.Previous(other.Digest), "above");
        _witness.OnBatch(_stream[0], _stream[1]);
        _witness.OnAcks(_cluster.Ack(1, _stream[1].Reference));

        _witness.OnCertificate(_cluster.Certify(above.Reference, from, 1, 2, 3), other, above);

        Assert.Equal(1, Assert.Single(_witness.Out.Evidence).Witness!.Value.Value);
        AssertHold(_witness.Out.Evidence);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void C2_two_certificates_that_share_a_slot_below_one_of_them_name_each_witness_in_both(ulong from)
    {
        VerifiedBatch other = _stream.Batch(1, Ancestor.Previous(_stream[0].Digest), "other");
        VerifiedBatch above = _stream.Batch(2, Ancestor.Previous(other.Digest), "above");
        _witness.OnCertificate(_cluster.Certify(_stream[1].Reference, 1, 0, 1, 2), _stream[1]);

        _witness.OnCertificate(_cluster.Certify(above.Reference, from, 1, 2, 3), other, above);

        Assert.Equal([1, 2], _witness.Out.Evidence.Select(evidence => evidence.Witness!.Value.Value).Order());
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_nobody_is_accused_for_one_leaf_under_two_roots_in_acks_and_certificates()
    {
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 0, 1, 2));
        _witness.OnAcks(_cluster.Ack(1, _stream[0].Reference), _cluster.Ack(1, _stream[0].Reference));

        Assert.Empty(_witness.Out.Evidence);
    }

    [Fact]
    public void C2_a_stored_certificate_from_above_proves_over_the_statements_between()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedCertificate stored = _cluster.Certify(_stream[2].Reference, 0, 1, 2, 3);
        VerifiedStatement[] statements = [.. _stream.Batches.Take(3).Select(batch => batch.Statement)];
        _witness.Do((role, effects) => role.Conflicts.OnStoredFork(stored, statements, _cluster.Certify(other.Reference, null, 1, 2, 3), effects));

        Assert.Equal([1, 2, 3], _witness.Out.Evidence.Select(evidence => evidence.Witness!.Value.Value).Order());
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void W8_uncertified_acks_are_told_again_in_a_stream_that_was_idle_before()
    {
        Store();
        _witness.OnTicks(200);
        _witness.OnBatch(_stream[1]);
        _witness.Flush();
        _witness.Forget();

        _witness.OnPeer(1);
        Assert.Equal(_stream[1].Reference, Assert.Single(Assert.Single(_witness.Out.PeerResends).Bundle.Leaves).Statement.Batch);
        _witness.OnTicks(100);
        Assert.Contains(_witness.Out.PeerResends, resend => resend.Peer is null);
    }

    /// <summary>C3: comparing has a bound, and what it left out is made up for. Two acks in one slot are seen at once.</summary>
    [Fact]
    public void C2_a_witness_is_proven_faulty_though_others_used_up_the_comparisons_before()
    {
        VerifiedBatch other = _stream.Batch(0, Ancestor.None, "other");
        VerifiedAck astray = _cluster.Ack(1, other.Reference);
        _witness.OnBatch(_stream[0], _stream[1]);
        _witness.OnAcks([.. Enumerable.Repeat(astray, 5000)]);
        _witness.OnAcks(_cluster.Ack(2, _stream[1].Reference, 0), _cluster.Ack(2, other.Reference));
        _witness.OnAcks(_cluster.Ack(3, _stream[0].Reference), _cluster.Ack(3, other.Reference));
        Assert.Equal(3, Assert.Single(_witness.Out.Evidence).Witness!.Value.Value);

        _witness.OnTicks(200);

        Assert.Equal([3, 2], _witness.Out.Evidence.Select(evidence => evidence.Witness!.Value.Value));
        AssertHold(_witness.Out.Evidence);
    }

    [Fact]
    public void W8_a_witness_fetches_from_all_others_and_never_from_itself()
    {
        TestWitness witness = new(_cluster, index: 2);
        witness.OnCertificate(_cluster.Certify(_stream[0].Reference));
        witness.OnTicks(400);

        Assert.Equal([0, 1, 3], witness.Out.Fetches.Select(fetch => fetch.Peer.Value).Distinct().Order());
    }

    /// <summary>f that are silent would hold all places in turn, for a second or more each.</summary>
    [Fact]
    public void W8_no_peer_holds_more_than_half_of_the_fetches()
    {
        TestWitness witness = new(_cluster, limits: new NodeLimits { FetchAfterTicks = 1, FetchTimeoutTicks = 1000 });
        foreach (int topic in Enumerable.Range(0, 20))
        {
            witness.OnCertificate(_cluster.Certify(_cluster.Stream(topic: $"topic {topic}").Append().Reference));
        }

        witness.OnTicks(400);

        Assert.Equal(8, witness.Out.Fetches.Count);
        Assert.All(witness.Out.Fetches.CountBy(fetch => fetch.Peer), peer => Assert.InRange(peer.Value, 1, 4));
    }

    [Fact]
    public void W5_a_stream_that_is_known_certified_is_not_forgotten_though_others_are_silent()
    {
        TestStream stream = _cluster.Stream(topic: "hearsay");
        _witness.OnAcks(_cluster.Ack(1, stream.Append().Reference), _cluster.Ack(2, stream[0].Reference));
        _witness.OnCertificate(_cluster.Certify(stream[0].Reference));
        int known = _witness.Role.StreamCount;

        _witness.Pass(TimeSpan.FromSeconds(700));

        Assert.Equal(known, _witness.Role.StreamCount);
    }

    private void Store()
    {
        _witness.OnBatch(_stream[0]);
        _witness.OnCertificate(_cluster.Certify(_stream[0].Reference, null, 1, 2, 3));
        _witness.Flush();
        Assert.Equal(Sequence.Zero, _witness.Tip);
    }

    private VerifiedEvidence EvidenceOf(int publisher, string topic = "orders")
    {
        TestStream stream = _cluster.Stream(publisher, topic);
        PublisherEquivocation equivocation = new(
            SignedStatement.From(stream.Batch(0, Ancestor.None, "a").Statement), SignedStatement.From(stream.Batch(0, Ancestor.None, "b").Statement));
        Assert.True(new EvidenceVerifier(_cluster.Committee, Ed25519.Instance).TryVerify(equivocation, out VerifiedEvidence? evidence, out _));
        return evidence;
    }

    private void AssertHold(IEnumerable<VerifiedEvidence> all) => Assert.All(
        all,
        evidence => Assert.True(new EvidenceVerifier(_cluster.Committee, Ed25519.Instance).TryVerify(evidence.Evidence.Encode(), out _, out RejectReason reason), reason.ToString()));
}
