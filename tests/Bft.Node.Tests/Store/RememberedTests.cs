using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;
using Bft.Storage;

namespace Bft.Node.Tests.Store;

/// <summary>W9, W11: what a witness must know after a restart beside its batches, from the records themselves and from a checkpoint.</summary>
public sealed class RememberedTests : IDisposable
{
    private static readonly NodeLimits Two = new() { LiveIncarnationsMax = 2, RetiredIncarnationsMax = 1 };

    private readonly TestCluster _cluster = new();
    private readonly SimulatedDisk _disk = new();
    private ulong _run;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_roots_of_earlier_runs_are_known_up_to_their_last_mark(bool hasCheckpoint)
    {
        TestStream stream = _cluster.Stream();
        ulong mark = 0;
        InRun(witness =>
        {
            witness.OnBatch(stream.Append());
            mark = witness.Journal.Journal.DurableMark;
        });
        InRun(witness => Checkpoint(witness, hasCheckpoint));

        InRun(witness =>
        {
            See(witness, new Mark(mark));
            Assert.False(witness.Role.IsSilenced);
            See(witness, new Mark(mark + 1));
            Assert.True(witness.Role.IsSilenced);
        });

        void See(StoringWitness witness, Mark shown) =>
            witness.Do((role, effects) => role.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(1), shown, new AckStatement(stream[0].Reference, Sequence.Zero))), effects));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_lost_memory_stays_lost(bool hasCheckpoint)
    {
        TestStream stream = _cluster.Stream();
        stream.AppendMany(2);
        InRun(witness =>
        {
            witness.Do((role, effects) => role.OnAcks(_cluster.Verify(_cluster.Bundle(0, new Run(55), new Mark(1), new AckStatement(stream[0].Reference, Sequence.Zero))), effects));
            Checkpoint(witness, hasCheckpoint);
        });

        InRun(witness =>
        {
            witness.OnBatch(stream[0]);
            Assert.True(witness.Role.IsSilenced);
            Assert.Empty(witness.Acks);
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_a_peer_is_told_its_highest_root(bool hasCheckpoint)
    {
        VerifiedAck ack = _cluster.Ack(2, _cluster.Stream().Append().Reference);
        InRun(witness =>
        {
            witness.Do((role, effects) => role.OnAcks([ack], effects));
            witness.Pass(1);
            Checkpoint(witness, hasCheckpoint);
        });

        InRun(witness => witness.Do((role, effects) =>
        {
            role.OnPeerConnected(new WitnessIndex(2), effects);
            Assert.Equal(ack.Root.Statement, Assert.Single(effects.Recalls).Bundle?.Root);
        }));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_a_retired_incarnation_stays_retired_and_a_forgotten_one_forgotten(bool hasCheckpoint)
    {
        TestStream[] streams = [.. Enumerable.Range(1, 4).Select(incarnation => _cluster.Stream(incarnation: (ulong)incarnation))];
        InRun(witness =>
        {
            foreach (TestStream stream in streams)
            {
                witness.OnBatch(stream.Append());
                witness.Pass(31_000);
            }

            Checkpoint(witness, hasCheckpoint);
        });

        InRun(witness =>
        {
            Assert.Equal([true, true, true, true], streams.Select(stream => witness.Store.TryFind(stream.Id, out _)));
            Assert.Equal(4, witness.Role.StreamCount);
            witness.OnBatch(streams[1].Append(), streams[2].Append());
            Assert.Equal(RefusalReason.Retired, Assert.Single(witness.Refusals).Reason);
            Assert.Equal(streams[2][1].Reference, Assert.Single(witness.Acks, ack => ack.Batch.Sequence == new Sequence(1)).Batch);
        });
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W11_what_was_retired_before_a_restart_stays_when_more_is_retired_after_it(bool hasCheckpoint)
    {
        InRun(witness =>
        {
            Begin(witness, 1);
            Begin(witness, 2);
            Begin(witness, 3);
            Checkpoint(witness, hasCheckpoint);
        });

        InRun(witness =>
        {
            witness.Pass(31_000);
            Begin(witness, 4);
            Assert.Equal(4, witness.Role.StreamCount);
            Assert.Single(witness.Log(_cluster.Stream(incarnation: 1)).RecordedAboveTip());
        });

        void Begin(StoringWitness witness, ulong incarnation)
        {
            witness.OnBatch(_cluster.Stream(incarnation: incarnation).Append());
            witness.Pass(31_000);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void W9_another_s_data_directory_is_refused_by_name(bool hasCheckpoint)
    {
        InRun(witness => Checkpoint(witness, hasCheckpoint));
        using TestCluster other = new(name: "other");

        Assert.Contains("belongs to witness 0", Assert.Throws<ForeignJournalException>(() => Open(_cluster, 1)).Message, StringComparison.Ordinal);
        Assert.Contains($"belongs to cluster {_cluster.Committee.Cluster}", Assert.Throws<ForeignJournalException>(() => Open(other, 0)).Message, StringComparison.Ordinal);

        void Open(TestCluster cluster, int index)
        {
            WitnessIndex self = new(index);
            WitnessRole role = new(cluster.Committee, self, cluster.SignerOf(self), NodeLimits.Default);
            WitnessJournal.Open(_disk, new JournalOptions { NewId = new JournalId(7), SegmentBytes = 4096 }, cluster.Committee, self, Ed25519.Instance, role, new BatchStore()).Dispose();
        }
    }

    private static void Checkpoint(StoringWitness witness, bool isWanted)
    {
        if (isWanted)
        {
            witness.Journal.Checkpoint(witness.Role);
        }
    }

    private void InRun(Action<StoringWitness> act)
    {
        using StoringWitness witness = new(_cluster, _disk, limits: Two, segmentBytes: 1 << 20, run: ++_run);
        act(witness);
    }
}
