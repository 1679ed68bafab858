using System.Buffers;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;
using Bft.Storage.Tests;

namespace Bft.Node.Tests.Store;

/// <summary>S2 over the role, the store and the journal of a witness.</summary>
public sealed class RetentionTests : IDisposable
{
    private const int MixesTried = 3;
    private static readonly RetentionPolicy ByBytes = new() { Bytes = 4000 };

    private readonly TestCluster _cluster = new();
    private readonly SimulatedDisk _disk = new();

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void S2_bytes_cut_the_oldest_bodies_over_all_streams_of_a_topic_and_keep_statements()
    {
        using StoringWitness witness = new(_cluster, _disk, ByBytes);
        TestStream first = _cluster.Stream();
        TestStream second = _cluster.Stream(publisher: 1);
        for (int i = 0; i < 6; i++)
        {
            Store(witness, first, 500);
            witness.Pass(2000);
            Store(witness, second, 500);
            witness.Pass(2000);
        }

        StreamLog log = witness.Log(first);
        Assert.InRange(log.Floor.Value, 1UL, 5UL);
        Assert.InRange(witness.Log(second).Floor.Value, log.Floor.Value - 1, log.Floor.Value);
        Assert.True(KeptBytes(witness, first) + KeptBytes(witness, second) <= 4000);
        Assert.Equal(Sequence.Zero, log.FirstKept);
        CheckReads(witness, first);
        CheckReads(witness, second);
        Assert.Throws<StoreDamageException>(() => log.ReadBody(Sequence.Zero, new byte[first[0].Body.Length]));
        Assert.Equal(0, witness.Store.Damages.Count); // what is cut is no damage
        Assert.True(QuorumCertificate.TryParse(log.ReadFloorCertificate(log.Floor).Span, out QuorumCertificate? proof));
        Assert.Equal(log.Floor, proof.Batch.Sequence.Following);
    }

    [Fact]
    public void S2_as_many_bytes_as_are_kept_cut_nothing_and_one_more_cuts_a_range()
    {
        int length = _cluster.Stream(publisher: 1).Append(Text(500)).Body.Length;
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 2 * length });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        witness.Pass(60_000);
        Assert.Equal(Sequence.Zero, witness.Log(stream).Floor);

        Store(witness, stream, 1);
        witness.Pass(60_000);
        Assert.Equal(new Sequence(1), witness.Log(stream).Floor);
    }

    [Fact]
    public void S2_no_range_is_cut_when_what_is_left_is_as_much_as_is_kept()
    {
        int length = _cluster.Stream(publisher: 1).Append(Text(500)).Body.Length;
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 2 * length });
        TestStream stream = _cluster.Stream();
        for (int i = 0; i < 3; i++)
        {
            Store(witness, stream, 500);
        }

        witness.Pass(60_000);
        Assert.Equal(new Sequence(1), witness.Log(stream).Floor);
    }

    [Fact]
    public void S2_what_came_last_stays_though_it_is_more_than_is_to_be_kept()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 100 });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        witness.Pass(60_000);
        Assert.Equal(new Sequence(1), witness.Log(stream).Floor);

        Store(witness, stream, 500);
        witness.Pass(60_000);
        Assert.Equal(new Sequence(2), witness.Log(stream).Floor);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void S2_a_start_counts_the_bodies_that_are_kept_and_no_others(bool isCheckpointed)
    {
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 1500 }, segmentBytes: 1 << 20))
        {
            foreach (int bytes in (int[])[300, 500, 700, 900])
            {
                Store(witness, stream, bytes);
            }

            witness.Pass(60_000);
            Assert.Equal(new Sequence(3), witness.Log(stream).Floor);
            if (isCheckpointed)
            {
                witness.Journal.Checkpoint(witness.Role);
            }
        }

        using StoringWitness again = new(_cluster, _disk, segmentBytes: 1 << 20, run: 2);
        StreamLog log = again.Log(stream);
        Assert.Equal((new Sequence(3), stream[3].Body.Length), (log.Floor, log.BodyBytes));
        Assert.Equal(log.BodyBytes, log.Streams!.BodyBytes);
    }

    [Fact]
    public void S2_a_floor_is_in_force_when_its_record_is_durable()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 100 });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        StreamLog log = witness.Log(stream);
        TickUntilCutIsPlanned(witness, log);

        witness.Journal.OnTick(3_000_000);
        Assert.Equal(Sequence.Zero, log.Floor);
        CheckReads(witness, stream);

        witness.Journal.Journal.CommitAll();
        witness.Journal.OnTick(3_000_000);
        Assert.Equal(new Sequence(1), log.Floor);
    }

    [Fact]
    public void S2_what_is_mended_below_the_floor_has_no_body_any_more()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 100 }, segmentBytes: 1 << 20);
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        witness.Pass(60_000);
        StreamLog log = witness.Log(stream);
        Assert.Equal(new Sequence(1), log.Floor);

        witness.Journal.AppendMended(stream[0].Statement, stream[0].Body);
        Assert.InRange(witness.Journal.Journal.PendingBytes, 1, 500);

        witness.Pass(1);
        CheckReads(witness, stream);
    }

    [Fact]
    public void S2_a_slot_that_is_mended_while_its_body_is_cut_never_reads_as_an_empty_one()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 100 }, segmentBytes: 1 << 20);
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        StreamLog log = witness.Log(stream);
        TickUntilCutIsPlanned(witness, log);

        witness.Journal.AppendMended(stream[0].Statement, stream[0].Body);
        JournalCommit commit = witness.Journal.Journal.Seal()!;
        commit.Perform();
        witness.Journal.OnDurable(commit);

        CheckReads(witness, stream);
        Assert.Equal(new Sequence(1), log.Floor);
    }

    [Fact]
    public void S2_age_cuts_bodies_and_the_longer_age_what_is_left_of_them()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Age = TimeSpan.FromMinutes(1), HistoryAge = TimeSpan.FromMinutes(3) });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        witness.Pass(45_000);
        Store(witness, stream, 500);
        witness.Pass(20_000);

        Assert.Equal(new Sequence(2), witness.Log(stream).Floor);
        CheckReads(witness, stream);

        witness.Pass(1000_000); // however old the last range is, its certificate proves the floor
        Assert.Equal(new Sequence(3), witness.Log(stream).Floor);
        Assert.Equal(new Sequence(2), witness.Log(stream).FirstKept);
        Assert.Null(witness.Log(stream).RangeFrom(new Sequence(1)));
        Assert.True(QuorumCertificate.TryParse(witness.Log(stream).ReadFloorCertificate(new Sequence(2)).Span, out QuorumCertificate? below));
        Assert.Equal(stream[1].Reference, below.Batch);
        CheckReads(witness, stream);

        Store(witness, stream, 500);
        Assert.Equal(new Sequence(4), witness.Log(stream).End);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(12)] // So many streams are kept in the order of their age.
    public void S2_intact_bodies_and_certificates_stay_until_a_quorum_stores_their_slots_and_delay_no_other_stream(int count)
    {
        RetentionPolicy policy = new() { Age = TimeSpan.FromMinutes(1), HistoryAge = TimeSpan.FromMinutes(3) };
        using StoringWitness witness = new(_cluster, _disk, policy) { HasPeers = true };
        TestStream[] streams = [.. Enumerable.Range(1, count).Select(counter => _cluster.Stream(incarnation: (ulong)counter))];
        foreach (TestStream stream in streams.SelectMany(stream => Enumerable.Repeat(stream, 3)))
        {
            Store(witness, stream, 500);
            witness.Pass(2_000);
        }

        Array.ForEach(streams[1..], stream => ShowTips(stream, 2));
        witness.Pass(600_000);
        Assert.All(streams[1..], stream => Assert.Equal(new Sequence(3), witness.Log(stream).Floor));
        Assert.Equal(Sequence.Zero, witness.Log(streams[0]).Floor);
        Assert.Equal(Sequence.Zero, witness.Log(streams[0]).FirstKept);
        Assert.All(streams[1..], stream => Assert.Equal(new Sequence(2), witness.Log(stream).FirstKept));

        ShowTips(streams[0], 1);
        witness.Pass(20_000);
        Assert.Equal((new Sequence(2), new Sequence(1)), (witness.Log(streams[0]).Floor, witness.Log(streams[0]).FirstKept));

        witness.Store.Damages.Add(new DamagedPart(streams[0].Id, new Sequence(2)));
        witness.Pass(20_000);
        Assert.Equal((new Sequence(3), new Sequence(2)), (witness.Log(streams[0]).Floor, witness.Log(streams[0]).FirstKept));

        void ShowTips(TestStream stream, int slot)
        {
            witness.Role.Floors.OnPeerTip(new WitnessIndex(1), stream[slot].Reference.Slot);
            witness.Role.Floors.OnPeerTip(new WitnessIndex(2), stream[slot].Reference.Slot);
        }
    }

    [Fact]
    public void S2_no_newer_body_is_deleted_in_place_of_one_that_waits_for_the_peers()
    {
        using StoringWitness witness = new(_cluster, _disk, ByBytes) { HasPeers = true };
        TestStream waiting = _cluster.Stream(incarnation: 1), copied = _cluster.Stream(incarnation: 2);
        foreach (TestStream stream in (TestStream[])[waiting, waiting, waiting, copied, copied])
        {
            Store(witness, stream, 1500);
            witness.Pass(2_000);
        }

        witness.Role.Floors.OnPeerTip(new WitnessIndex(1), copied[1].Reference.Slot);
        witness.Role.Floors.OnPeerTip(new WitnessIndex(2), copied[1].Reference.Slot);
        witness.Pass(10_000);
        Assert.Equal((Sequence.Zero, Sequence.Zero), (witness.Log(waiting).Floor, witness.Log(copied).Floor));

        // The tips of the peers were lost, and their heartbeats say that they have the same ones.
        Digest? tips = null;
        witness.Do((role, effects) =>
        {
            while ((tips = effects.PeerHeartbeat?.Tips) is null)
            {
                role.OnTick(2_000_000, effects);
            }

            role.OnHeartbeat(new WitnessIndex(1), tips, null, effects);
            role.OnHeartbeat(new WitnessIndex(2), tips, null, effects);
        });
        witness.Pass(10_000);
        Assert.Equal((new Sequence(3), Sequence.Zero), (witness.Log(waiting).Floor, witness.Log(copied).Floor));
    }

    [Fact]
    public void S2_a_range_is_as_old_as_its_certificate_though_no_checkpoint_came_between()
    {
        RetentionPolicy policy = new() { Age = TimeSpan.FromMinutes(1) };
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = new(_cluster, _disk, policy, segmentBytes: 1 << 20))
        {
            Store(witness, stream, 500);
            witness.Pass(45_000);
            Store(witness, stream, 500);
            Assert.Equal(0, witness.Checkpoints);
        }

        using StoringWitness again = new(_cluster, _disk, policy, segmentBytes: 1 << 20, run: 2);
        again.Pass(20_000);

        Assert.Equal(new Sequence(1), again.Log(stream).Floor);
    }

    [Fact]
    public void S2_where_much_is_stored_retention_looks_sooner_than_after_a_second()
    {
        using StoringWitness witness = new(_cluster, _disk, ByBytes);
        TestStream stream = _cluster.Stream();
        for (int i = 0; i < 4; i++)
        {
            Store(witness, stream, 1500);
        }

        witness.Pass(1);

        Assert.NotEqual(Sequence.Zero, witness.Log(stream).Floor);
    }

    [Fact]
    public void S2_a_jump_of_the_clock_cuts_nothing()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Age = TimeSpan.FromMinutes(1) });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        witness.Jump(365L * 24 * 3600 * 1000);
        witness.Jump(-3_600_000);
        witness.Pass(30_000);

        Assert.Equal(Sequence.Zero, witness.Log(stream).Floor);
        witness.Pass(60_000);
        Assert.Equal(new Sequence(1), witness.Log(stream).Floor);
    }

    [Fact]
    public void S2_what_is_not_certified_is_never_cut()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 0, Age = TimeSpan.Zero });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        witness.OnBatch(stream.Append(Text(900)));
        witness.Pass(60_000);

        StreamLog log = witness.Log(stream);
        Assert.Equal((log.End, new Sequence(1)), (log.Floor, log.End));
        Assert.Equal(stream[1].Reference, Assert.Single(log.RecordedAboveTip()).Reference);
    }

    [Fact]
    public void S2_the_disk_that_is_used_is_bounded()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Bytes = 4000, HistoryAge = TimeSpan.FromSeconds(10) });
        TestStream slow = _cluster.Stream(publisher: 1, topic: "slow");
        TestStream stream = _cluster.Stream();
        witness.OnBatch(slow.Append(Text(300)));
        long most = 0;
        for (int i = 0; i < 120; i++)
        {
            Store(witness, stream, 1500);
            witness.Pass(1000);
            most = Math.Max(most, _disk.List().Sum(name => (long)_disk[name].Length));
        }

        Assert.True(witness.Checkpoints > 3);
        Assert.True(most < 120_000, $"{most} bytes");
        Assert.All(witness.Journal.Journal.CheckpointSegments, segment => Assert.Contains(SegmentName.Of(segment), _disk.List()));
        CheckReads(witness, stream);
        Assert.Equal(slow[0].Reference, Assert.Single(witness.Log(slow).RecordedAboveTip()).Reference);
        RecordedBody acked = Assert.Single(witness.Log(slow).RecordedBodies(Sequence.Zero, Sequence.Zero, bytesMax: 1));
        Assert.True(witness.Log(slow).TryRead(acked, new byte[acked.Length]));
    }

    /// <summary>Every start reads them before it comes to the cut, not only the next one.</summary>
    [Fact]
    public void S2_a_start_keeps_the_pages_that_the_checkpoint_names_though_what_they_say_was_cut_since()
    {
        RetentionPolicy policy = new() { Age = TimeSpan.FromMinutes(1), HistoryAge = TimeSpan.FromMinutes(2) };
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = new(_cluster, _disk, policy))
        {
            for (int i = 0; i < 30; i++)
            {
                Store(witness, stream, 1500);
                witness.Pass(20_000);
            }

            witness.Pass(600_000);
            Assert.DoesNotContain(SegmentName.Of(1), _disk.List());
            foreach (int count in new[] { 6, 2, 0 }) // so the last one names pages of both others
            {
                for (int i = 0; i < count; i++)
                {
                    Store(witness, stream, 10);
                }

                witness.Journal.Checkpoint(witness.Role);
            }

            Sequence first = witness.Log(stream).FirstKept;
            for (long now = 10_000_000; now < 10_600_000; now += 5000)
            {
                witness.Journal.OnTick(now); // a checkpoint may be due, and does not come to pass
                witness.Journal.Journal.CommitAll();
            }

            witness.Journal.OnTick(10_600_000);
            Assert.True(witness.Log(stream).FirstKept.Value > first.Value + 6);
        }

        for (ulong run = 2; run < 5; run++)
        {
            using StoringWitness again = new(_cluster, _disk, policy, run: run);
            Assert.Equal(new Sequence(38), again.Log(stream).End);
            CheckReads(again, stream);
        }
    }

    /// <summary>Whoever is served waits while what is left of half-empty segments is moved: it is moved in parts, and then there is an end to it.</summary>
    [Fact]
    public void S2_what_is_left_of_much_that_was_cut_at_once_is_moved_in_parts_and_is_on_the_disk_before_its_memory_is_given_back()
    {
        TestStream[] slow = [.. Enumerable.Range(0, 40).Select(i => _cluster.Stream(publisher: 1, topic: $"slow {i}"))];
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = new(_cluster, _disk, segmentBytes: 16_384))
        {
            foreach (TestStream waiting in slow)
            {
                Store(witness, stream, 15_000);
                witness.OnBatch(waiting.Append(Text(300)));
            }
        }

        using StoringWitness again = new(_cluster, new BusyDisk(_disk), ByBytes, segmentBytes: 16_384, run: 2);
        Assert.InRange(_disk.List().Count, 40, 60);
        again.Pass(120_000);
        Assert.InRange(again.Checkpoints, 2, 20);
        int checkpoints = again.Checkpoints;
        again.Pass(120_000);

        Assert.Equal(checkpoints, again.Checkpoints);
        Store(again, stream, 10); // what a checkpoint gives up goes with the next commit
        Assert.InRange(_disk.List().Count, 1, 24);
        CheckReads(again, stream);
        Assert.All(slow, waiting => Assert.True(again.Log(waiting).TryRead(Assert.Single(again.Log(waiting).RecordedBodies(Sequence.Zero, Sequence.Zero, 1)), new byte[waiting[0].Body.Length])));
    }

    /// <summary>The segment that retention is cutting its way through is half empty at each checkpoint, and empty at the next.</summary>
    [Fact]
    public void S2_what_is_soon_cut_is_not_moved_before()
    {
        const int segment = 512 << 10;
        CountingDisk disk = new(_disk);
        using StoringWitness witness = new(_cluster, disk, new RetentionPolicy { Bytes = 5 * segment }, segment);
        TestStream stream = _cluster.Stream();
        for (int i = 0; i < 100; i++)
        {
            Store(witness, stream, 60_000);
            witness.Pass(1000);
        }

        long stored = stream.Batches.Sum(batch => (long)batch.Body.Length);
        Assert.True(witness.Checkpoints > 5);
        Assert.InRange(disk.BytesWritten, stored, stored * 115 / 100); // statements, certificates and checkpoints are 7 %
    }

    [Fact]
    public void S2_a_checkpoint_remembers_acks_floors_tips_lists_and_evidence()
    {
        NodeLimits two = new() { LiveIncarnationsMax = 2 };
        TestStream[] streams = [.. Enumerable.Range(1, 4).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation))];
        TestStream forked = _cluster.Stream(publisher: 2);
        using (StoringWitness witness = new(_cluster, _disk, ByBytes, limits: two))
        {
            Store(witness, streams[0], 1500);
            Store(witness, streams[0], 1500);
            Store(witness, streams[0], 1500);
            witness.OnBatch(streams[1].Append(Text(800)), streams[1].Append(Text(800)));
            witness.Pass(40_000);
            witness.OnBatch(streams[0].Append(Text(100)));
            witness.OnBatch(streams[2].Append(Text(100))); // retires 2
            witness.OnBatch(forked.Append());
            witness.OnBatch(forked.Batch(0, Ancestor.None, "other"));
            witness.Journal.Checkpoint(witness.Role);
            Assert.DoesNotContain(witness.Refusals, refusal => refusal.Reason == RefusalReason.Full);
        }

        // Everything from before the checkpoint may rot: it is not replayed, and bodies are read when asked for.
        using StoringWitness again = new(_cluster, _disk, ByBytes, limits: two, run: 2);
        Assert.Equal(new Sequence(3), again.Log(streams[0]).End);
        Assert.NotEqual(Sequence.Zero, again.Log(streams[0]).Floor);
        CheckReads(again, streams[0]);
        Assert.Equal(1, again.Journal.EvidenceCount);

        // Acks above the tip are signed again, under the new run, with their bases.
        Assert.Equal(
            [streams[0][3].Reference, streams[1][0].Reference, streams[1][1].Reference, streams[2][0].Reference, forked[0].Reference],
            again.Acks.OrderBy(ack => Array.FindIndex(streams, stream => stream.Id == ack.Batch.Stream) is var at && at < 0 ? 9 : at).ThenBy(ack => ack.Batch.Sequence).Select(ack => ack.Batch));
        Assert.Equal(Sequence.Zero, again.Acks.Single(ack => ack.Batch == streams[1][1].Reference).Base);

        // Another batch in an acked slot, one at the tip, a retired and a newer incarnation.
        int acks = again.Acks.Count;
        again.OnBatch(streams[1].Batch(1, Ancestor.Previous(streams[1][0].Digest), "another"));
        Assert.Equal(RefusalReason.Conflict, again.Refusals[^1].Reason);
        again.OnBatch(streams[0].Batch(2, Ancestor.Previous(streams[0][1].Digest), "another"));
        again.OnBatch(streams[1].Batch(2, Ancestor.Previous(streams[1][1].Digest), "next"));
        Assert.Equal(RefusalReason.Retired, again.Refusals[^1].Reason);
        again.OnBatch(streams[3].Append());
        Assert.Equal(RefusalReason.Full, again.Refusals[^1].Reason);
        again.OnBatch(forked.Append());
        Assert.Equal(acks, again.Acks.Count);
        again.OnBatch(streams[0].Append());
        Assert.Equal(streams[0][4].Reference, again.Acks[^1].Batch);
    }

    [Fact]
    public void S2_a_retired_stream_whose_bodies_are_all_cut_stays_and_is_never_acked_in_again()
    {
        NodeLimits one = new() { LiveIncarnationsMax = 1 };
        RetentionPolicy brief = new() { Age = TimeSpan.FromSeconds(10), HistoryAge = TimeSpan.FromSeconds(20) };
        TestStream old = _cluster.Stream(incarnation: 1);
        using (StoringWitness witness = new(_cluster, _disk, brief, limits: one))
        {
            Store(witness, old, 100);
            Store(witness, old, 100);
            Store(witness, _cluster.Stream(incarnation: 2), 100); // retires 1
            witness.Pass(200_000);
            witness.Journal.Checkpoint(witness.Role);
        }

        using StoringWitness again = new(_cluster, _disk, brief, limits: one, run: 2);
        Assert.Equal(old[1].Reference, again.Log(old).Tip);
        Assert.Equal(new Sequence(2), again.Log(old).Floor);

        int acks = again.Acks.Count;
        again.OnBatch(old.Append());
        Assert.Equal(RefusalReason.Retired, again.Refusals[^1].Reason);
        Assert.Equal(acks, again.Acks.Count);
    }

    [Fact]
    public void S2_damage_before_the_checkpoint_is_no_lost_memory_and_is_never_served()
    {
        TestStream stream = _cluster.Stream();
        using (StoringWitness witness = new(_cluster, _disk))
        {
            for (int i = 0; i < 5; i++)
            {
                Store(witness, stream, 700);
            }

            witness.Journal.Checkpoint(witness.Role);
            foreach (long segment in witness.Journal.Journal.Archive)
            {
                byte[] bytes = _disk[SegmentName.Of(segment)];
                Array.Fill(bytes, (byte)0x55);
                _disk[SegmentName.Of(segment)] = bytes;
            }
        }

        using StoringWitness again = new(_cluster, _disk, run: 2);
        Assert.Equal(new Sequence(5), again.Log(stream).End);
        Assert.Throws<StoreDamageException>(() => again.Log(stream).ReadStatement(Sequence.Zero));
        Store(again, stream, 100);
        Assert.Equal(new Sequence(6), again.Log(stream).End);
    }

    [Fact]
    public void S2_nothing_that_was_promised_is_lost_whenever_the_power_goes()
    {
        int operations = Script(new SimulatedDisk(), new Promise());
        Assert.InRange(operations, 150, 2000);
        for (int cut = 5; cut <= operations; cut += 1 + (cut % 2))
        {
            SimulatedDisk disk = new() { PowerCutAt = cut };
            Promise promise = new();
            try
            {
                Script(disk, promise);
            }
            catch (PowerCutException)
            {
            }

            for (int mix = -2; mix < MixesTried; mix++)
            {
                SimulatedDisk after = disk.Clone();
                after.Crash(mix == -2 ? UnflushedFate.Lost : mix == -1 ? UnflushedFate.Kept : UnflushedFate.Mixed, mix);
                Verify(after, promise, $"Cut at {cut}, mix {mix}");
            }
        }
    }

    /// <summary>What left the witness, and what it showed.</summary>
    private sealed class Promise
    {
        public Dictionary<Slot, Digest> Acked { get; } = [];

        public Dictionary<StreamId, (Sequence End, Sequence Floor)> Shown { get; } = [];

        public TestStream[] Streams { get; set; } = [];

        public void Note(StoringWitness witness)
        {
            foreach (AckStatement ack in witness.Acks)
            {
                Assert.Equal(ack.Batch.Digest, Acked.GetValueOrDefault(ack.Batch.Slot, ack.Batch.Digest));
                Acked[ack.Batch.Slot] = ack.Batch.Digest;
            }

            foreach (StreamLog log in witness.Store.Streams)
            {
                Shown[log.Header.Id] = (log.End, log.Floor);
            }
        }
    }

    private int Script(SimulatedDisk disk, Promise promise)
    {
        TestStream stream = _cluster.Stream();
        TestStream slow = _cluster.Stream(publisher: 1);
        promise.Streams = [stream, slow];
        RetentionPolicy policy = new() { Bytes = 3000, HistoryAge = TimeSpan.FromSeconds(20) };
        for (int run = 1; run <= 2; run++)
        {
            using StoringWitness witness = new(_cluster, disk, policy, run: (ulong)run) { Flushed = promise.Note };
            promise.Note(witness);
            for (int i = 0; i < 7; i++)
            {
                Store(witness, stream, 1300);
                if (i == 2)
                {
                    Store(witness, slow, 200);
                    witness.OnBatch(slow.Append(Text(200)));
                }

                witness.Pass(6000);
            }

            Assert.True(witness.Checkpoints > 0);
            if (run == 1)
            {
                slow = _cluster.Stream(publisher: 1, incarnation: 2);
                promise.Streams = [.. promise.Streams, slow];
            }
        }

        return disk.Operations;
    }

    private void Verify(SimulatedDisk disk, Promise promise, string when)
    {
        using StoringWitness witness = new(_cluster, disk, ByBytes, run: 9);
        foreach (TestStream stream in promise.Streams.Where(stream => promise.Shown.ContainsKey(stream.Id)))
        {
            StreamLog log = witness.Log(stream);
            (Sequence end, Sequence floor) = promise.Shown[stream.Id];
            Assert.True(log.End >= end && log.Floor >= floor && log.Floor <= log.End, $"{when}: {log.Floor}–{log.End} instead of {floor}–{end}");
            Assert.True(log.End.Value <= (ulong)stream.Batches.Count, $"{when}: {log.FirstKept} {log.Floor} {log.End} of {stream.Batches.Count}");
            CheckReads(witness, stream);
            foreach (VerifiedBatch batch in stream.Batches)
            {
                Ancestor ancestor = batch.Sequence.IsFirst ? Ancestor.None : Ancestor.Previous(stream[(int)batch.Sequence.Value - 1].Digest);
                witness.OnBatch(stream.Batch(batch.Sequence.Value, ancestor, "another"));
            }
        }

        Assert.DoesNotContain(witness.Acks, ack => promise.Acked.TryGetValue(ack.Batch.Slot, out Digest acked) && acked != ack.Batch.Digest);
        foreach ((Slot slot, Digest digest) in promise.Acked)
        {
            StreamLog log = witness.Store.TryFind(slot.Stream, out StreamLog? found) ? found : throw new InvalidOperationException(when);
            Assert.True(slot.Sequence < log.End || log.RecordedAboveTip().Any(statement => statement.Digest == digest), $"{when}: the ack of {slot} is forgotten.");
        }
    }

    [Fact]
    public void R4_a_floor_whose_own_certificate_is_damaged_is_proven_by_the_tip_s()
    {
        using StoringWitness witness = new(_cluster, _disk, new RetentionPolicy { Age = TimeSpan.FromMinutes(1) });
        TestStream stream = _cluster.Stream();
        Store(witness, stream, 500);
        Store(witness, stream, 500);
        witness.Pass(45_000);
        Store(witness, stream, 500);
        witness.Pass(20_000);
        StreamLog log = witness.Log(stream);
        Assert.Equal(new Sequence(2), log.Floor);
        JournalPosition proof = log.RangeFrom(new Sequence(1))!.Value.Certificate;
        byte[] bytes = _disk[SegmentName.Of(proof.Segment)];
        bytes[proof.Offset] ^= 1;
        _disk[SegmentName.Of(proof.Segment)] = bytes;

        Assert.True(QuorumCertificate.TryParse(log.ReadFloorCertificate(log.Floor).Span, out QuorumCertificate? shown));
        Assert.Equal(stream[2].Reference, shown.Batch);
    }

    /// <summary>Its record is made, and not durable yet.</summary>
    private static void TickUntilCutIsPlanned(StoringWitness witness, StreamLog log)
    {
        for (long now = 2_000_000; log.Planned.Floor == Sequence.Zero; now += 1000)
        {
            witness.Journal.OnTick(now);
        }
    }

    private void Store(StoringWitness witness, TestStream stream, int bytes)
    {
        witness.OnBatch(stream.Append(Text(bytes)));
        witness.Certify(_cluster, stream.Batches[^1]);
    }

    private static string Text(int bytes) => new('x', bytes);

    private static long KeptBytes(StoringWitness witness, TestStream stream) =>
        stream.Batches.Where(batch => batch.Sequence >= witness.Log(stream).Floor).Sum(batch => (long)batch.Body.Length);

    private static void CheckReads(StoringWitness witness, TestStream stream)
    {
        StreamLog log = witness.Log(stream);
        for (Sequence sequence = log.FirstKept; sequence < log.End; sequence = sequence.Following)
        {
            VerifiedBatch batch = stream[(int)sequence.Value];
            Assert.True(log.ReadStatement(sequence).Bytes.Span.SequenceEqual(batch.Statement.Statement.Bytes.Span));
            StoredRange range = log.RangeFrom(sequence)!.Value;
            Assert.True(QuorumCertificate.TryParse(log.ReadCertificate(range).Span, out QuorumCertificate? certificate));
            Assert.Equal(range.To, certificate.Batch.Sequence);
            if (sequence >= log.Floor)
            {
                byte[] body = new byte[log.BodyLength(sequence)];
                log.ReadBody(sequence, body);
                Assert.True(body.AsSpan().SequenceEqual(batch.Body.Span));
            }
        }
    }

    /// <summary>Others in the process use all pooled memory that is free whenever something is written.</summary>
    private sealed class BusyDisk(IDisk disk) : IDisk
    {
        public IReadOnlyList<string> List() => disk.List();

        public IDiskFile Open(string name) => new BusyFile(disk.Open(name));

        public IDiskFile Create(string name, long preallocatedBytes = 0) => new BusyFile(disk.Create(name, preallocatedBytes));

        public void Delete(string name) => disk.Delete(name);

        public void Rename(string from, string to) => disk.Rename(from, to);

        public void FlushDirectory() => disk.FlushDirectory();

        private sealed class BusyFile(IDiskFile file) : IDiskFile
        {
            public long Length => file.Length;

            public int Read(long offset, Span<byte> destination) => file.Read(offset, destination);

            public void Write(long offset, IReadOnlyList<ReadOnlyMemory<byte>> pieces)
            {
                foreach (int bytes in new[] { 64, 128, 256, 512, 1024, 2048, 4096 })
                {
                    byte[][] used = [.. Enumerable.Range(0, 32).Select(_ => ArrayPool<byte>.Shared.Rent(bytes))];
                    foreach (byte[] one in used)
                    {
                        one.AsSpan().Fill(0xEE);
                        ArrayPool<byte>.Shared.Return(one);
                    }
                }

                file.Write(offset, pieces);
            }

            public void Flush() => file.Flush();

            public void Truncate(long length) => file.Truncate(length);

            public void Dispose() => file.Dispose();
        }
    }
}
