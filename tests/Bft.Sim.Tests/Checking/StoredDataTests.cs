using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Sim.Tests.Checking;

/// <summary>The read-back, tried on the store of a real witness after a calm run.</summary>
public sealed class StoredDataTests
{
    private readonly SimulatedCluster _cluster =
        new(new Simulation(new Choices(1)), new RunPlan { Broadcasts = 5, ChaosMilliseconds = 1_000 });

    public StoredDataTests() => _cluster.Run();

    private WitnessParty Witness => _cluster.Witnesses.First();

    [Fact]
    public void A_sound_store_has_no_fault_and_a_damaged_body_is_one()
    {
        StreamLog log = Witness.Store.Streams.Single();
        Assert.Equal(5UL, log.End.Value);
        Assert.Null(new ReadBack(_cluster).FindFault(log, mayBeDamaged: false));

        JournalPosition body = log.RecordedBodies(Sequence.Zero, Sequence.Zero, long.MaxValue).Single().Position;
        Lot lot = new(1, default);
        Witness.Disk.FlipBit($"{body.Segment:D16}.journal", body.Offset, body.Length, ref lot);

        Assert.StartsWith(
            "cannot read", new ReadBack(_cluster).FindFault(log, mayBeDamaged: false), StringComparison.Ordinal);
    }

    [Fact]
    public void What_the_simulator_has_no_record_of_signing_is_a_fault()
    {
        SimulatedCluster other = new(new Simulation(new Choices(1)), _cluster.Plan);

        string? fault = new ReadBack(other).FindFault(Witness.Store.Streams.Single(), mayBeDamaged: true);

        Assert.Contains("did not sign", fault, StringComparison.Ordinal);
    }

    [Fact]
    public void A_durable_record_that_a_replay_does_not_restore_is_missing()
    {
        Assert.True(Witness.Store.Streams.Single().TryReadTip(out VerifiedCertificate? tip));
        DurableRecords records = new(_cluster);
        records.Append(new CertificateRecord(tip));
        records.Seal(1);
        records.Durable(1);
        WitnessContents empty = new(
            new WitnessRole(_cluster.Committee, Witness.Index, Witness.Signer, _cluster.NodeLimits), new BatchStore());

        Assert.Null(records.FindMissing(_cluster.ContentsAfterPowerCut(Witness.Id)!));
        Assert.StartsWith("lacks the tip", records.FindMissing(empty), StringComparison.Ordinal);
    }
}
