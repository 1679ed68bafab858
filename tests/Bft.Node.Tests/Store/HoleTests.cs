using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;

namespace Bft.Node.Tests.Store;

/// <summary>B4: a witness stores three batches of a closed stream, and its peers' floors lie above them.</summary>
public sealed class HoleTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly SimulatedDisk _disk = new();
    private readonly TestStream _stream;
    private StoringWitness _witness;
    private ulong _runs = 1;

    public HoleTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(16);
        _witness = new StoringWitness(_cluster, _disk);
        Store(0, 1, 2);
        _witness.Do((role, effects) => role.Changes.OnCommittee(_cluster.Restored(), effects));
        _witness.Certify(_cluster, _stream[15]);
    }

    private StreamLog Log => _witness.Log(_stream);

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void B4_floors_leave_holes_and_delete_nothing_also_after_a_restart(bool hasCheckpoint)
    {
        MakeHoles();
        AssertKept(bodies: [0, 1, 2, 6, 7, 14, 15], statements: [0, 1, 2, 3, 4, 5, 6, 7, 12, 13, 14, 15]);

        Restart(hasCheckpoint);

        AssertKept(bodies: [0, 1, 2, 6, 7, 14, 15], statements: [0, 1, 2, 3, 4, 5, 6, 7, 12, 13, 14, 15]);
        Assert.Equal([0UL, 6, 14, 14], ((ulong[])[0, 3, 8, 13]).Select(slot => Log.NextBody(new Sequence(slot)).Value));
        Assert.Equal(new Sequence(14), Log.WholeFrom);
        Assert.Equal(_cluster.Certify(_stream[11].Reference).Certificate.Bytes.ToArray(), Log.ReadFloorCertificate(new Sequence(12)).ToArray());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void B4_S2_the_own_retention_deletes_across_holes(bool hasCheckpoint)
    {
        MakeHoles();
        Restart(hasCheckpoint, new RetentionPolicy { Bytes = 1, HistoryAge = TimeSpan.FromSeconds(1) });

        _witness.Pass(30_000);

        AssertKept(bodies: [15], statements: [14, 15]);
        Assert.Equal(0, Log.Bodiless.Count);
        Restart(hasCheckpoint);
        AssertKept(bodies: [15], statements: [14, 15]);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(60, true)]
    public void B4_a_promise_for_ever_leaves_nothing_to_delete(int? seconds, bool mayDelete)
    {
        TimeSpan? age = seconds is { } some ? TimeSpan.FromSeconds(some) : null;

        Assert.Equal(mayDelete, new RetentionPolicy { IsPromised = true, Age = age, Consumers = ["workers"] }.MayDelete);
    }

    /// <summary>The first hole keeps its statements. The second has lost those of the slots 8 to 11.</summary>
    private void MakeHoles()
    {
        NameFloor(6, isOfStatements: false);
        Show(3, 4, 5);
        Store(6, 7);
        NameFloor(14, isOfStatements: false);
        NameFloor(12, isOfStatements: true);
        Show(12, 13);
        Store(14, 15);
    }

    private void NameFloor(int floor, bool isOfStatements)
    {
        VerifiedCertificate proof = _cluster.Certify(_stream[floor - 1].Reference);
        foreach (int peer in (int[])[1, 2])
        {
            Slot slot = new(_stream.Id, new Sequence((ulong)floor));
            _witness.Do((role, effects) => role.Floors.OnFloor(new WitnessIndex(peer), slot, proof, isOfStatements, effects));
        }
    }

    private void Show(params int[] slots)
    {
        foreach (VerifiedBatch batch in slots.Select(slot => _stream[slot]))
        {
            _witness.Do((role, effects) => role.OnCertificate(_cluster.Certify(batch.Reference), [batch.Statement], effects));
        }
    }

    private void Store(params int[] slots)
    {
        foreach (int slot in slots)
        {
            Show(slot);
            _witness.OnBatch(_stream[slot]);
        }
    }

    private void Restart(bool hasCheckpoint, RetentionPolicy? policy = null)
    {
        if (hasCheckpoint)
        {
            _witness.Journal.Checkpoint(_witness.Role);
        }

        _witness.Dispose();
        _witness = new StoringWitness(_cluster, _disk, policy, run: ++_runs);
    }

    private void AssertKept(int[] bodies, int[] statements)
    {
        Assert.Equal(_stream[15].Reference, Log.Tip);
        for (int slot = 0; slot < 16; slot++)
        {
            VerifiedBatch batch = _stream[slot];
            Assert.Equal((slot, bodies.Contains(slot)), (slot, Log.HasBody(batch.Sequence)));
            Assert.Equal((slot, statements.Contains(slot)), (slot, Log.RangeFrom(batch.Sequence) is not null));
            if (statements.Contains(slot))
            {
                Assert.True(Log.Stores(batch.Reference));
                Assert.Equal(batch.Sequence, Log.RangeFrom(batch.Sequence)!.Value.To);
            }

            if (bodies.Contains(slot))
            {
                byte[] body = new byte[Log.BodyLength(batch.Sequence)];
                Log.ReadBody(batch.Sequence, body);
                Assert.Equal(batch.Body.ToArray(), body);
            }
        }
    }
}
