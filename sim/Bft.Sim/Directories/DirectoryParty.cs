using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// An admin or a tenant. It signs its batches without the client's driver and ignores refusals, so the checkers of
/// publishers take it for Byzantine. It remembers everything through a crash.
/// </summary>
internal abstract class DirectoryParty(SimulatedCluster cluster, int id, string name) : HostileClient(cluster, id, name)
{
    private Branch? _changes;

    protected DirectoryWorld World => Cluster.Directory!;

    protected override ulong CounterNow => Cluster.Plan.HasRestores ? Cluster.Operators.Newest.CounterAt(ClockMs) : base.CounterNow;

    protected bool AreChangesStored => _changes is null || Cluster.Changes.IsReadable(_changes.Batches[^1]);

    protected Lot NextLot() => Cluster.Simulation.Choices.Next(ChoiceStream.Directory, Id);

    /// <summary>Tells whether this tick is one of about so many in the time of the chaos.</summary>
    protected bool IsTurn(int turns, out Lot lot)
    {
        long ppm = 1_000_000L * turns * Cluster.Plan.TickMilliseconds / Math.Max(1, Cluster.Plan.ChaosMilliseconds);
        return Cluster.Simulation.Choices.Fault(ChoiceStream.Directory, Id, (int)Math.Min(ppm, 1_000_000), out lot);
    }

    protected void SendToAll(IFrame frame)
    {
        for (int witness = 0; witness < Cluster.Plan.AllWitnesses; witness++)
        {
            Send(witness, frame);
        }
    }

    protected void SendToAll(VerifiedBatch batch) => SendToAll(FrameOf(batch));

    protected static BatchFrame FrameOf(VerifiedBatch batch) =>
        new(new SignedBatch(batch.Statement.Statement.Bytes, batch.Statement.Signature, batch.Body));

    /// <summary>
    /// Returns what an admin can get without asking: the signatures of the Byzantine members, and its own for the
    /// others.
    /// </summary>
    protected PurgeConsent ForgeConsent(string organisation, IReadOnlyList<DirectoryRecord> records)
    {
        Committee first = Cluster.Committee;
        byte[] statement = PurgeConsent.Statement(first, Key, organisation, records);
        WitnessIndex[] liars = [.. first.Members.Where(member => Cluster.Witnesses.ElementAt(member.Value).IsByzantine)];
        IEnumerable<WitnessIndex> signers = NextLot().Below(3) switch
        {
            0 => liars,
            1 => first.Members.SelectMany(_ => liars).Take(first.Size.Quorum),
            _ => first.Members,
        };
        return new PurgeConsent(first.Epoch, [.. signers.Select(member =>
            (member, (liars.Contains(member) ? Cluster.SignerOf(member) : Cluster.SignerOf(this)).Sign(statement)))]);
    }

    protected Slot Publish(
        string organisation, IReadOnlyList<DirectoryRecord> records, bool isSigned = true, PurgeConsent? consent = null) =>
        Publish(new DirectoryChange(organisation, ClockMs, records) { Consent = consent }, isSigned);

    protected Slot Publish(DirectoryChange change, bool isSigned = true)
    {
        Lot lot = NextLot();
        VerifiedBatch batch = Sign(change, _changes ??= NewStream(ClusterDirectory.Topic, ref lot), isSigned);
        ResendChanges();
        return batch.Reference.Slot;
    }

    protected VerifiedBatch Sign(DirectoryChange change, Branch stream, bool isSigned = true)
    {
        byte[] message = change.Sign(Cluster.Cluster, isSigned ? Cluster.SignerOf(this) : Cluster.Stranger);
        VerifiedBatch batch = stream.Extend(Cluster, this, message);
        Cluster.Changes.Add(batch, message);
        string text = string.Join("; ", change.Records.Take(8).Select(record => $"{record.Entry.Describe()} v{record.Version}"));
        Cluster.Simulation.Note(TraceKind.Broadcast, Id, text);
        return batch;
    }

    /// <summary>B2: its next change begins a stream.</summary>
    protected void LeaveStream() => _changes = null;

    protected void ResendChanges()
    {
        foreach (VerifiedBatch batch in _changes?.Batches.Where(one => !Cluster.Changes.IsReadable(one)).Take(2) ?? [])
        {
            SendToAll(batch);
        }
    }
}
