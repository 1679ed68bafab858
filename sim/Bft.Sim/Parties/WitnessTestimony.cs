using Bft.Node;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What the checkers are told of a witness: what it decided, what its disk took, and how much it keeps.</summary>
internal sealed class WitnessTestimony(SimulatedCluster cluster, WitnessParty witness)
{
    private const int AckWindows = 2;
    private const int PageEntriesMax = 2 * 2048;
    private const int SlotWindows = 6; // C3: two of what may come, four of what was left behind

    public WitnessProbes Probes { get; } = new(cluster, witness.Id);

    private List<Checker> Checks => cluster.ChecksOf(witness);

    public void OnDecided(WitnessEffects effects)
    {
        Probes.OnDecided(effects);
        foreach (InputChecker check in witness.InputChecks)
        {
            check.OnDecided(effects);
        }

        if (effects.Records.Count + effects.StoredTips.Count + effects.Evidence.Count == 0)
        {
            return; // as most inputs end
        }

        // All checkers see a purge before any of them judges the record that follows it.
        foreach (WitnessRecord record in effects.Records)
        {
            Checks.ForEach(check => check.OnRecord(witness.Id, record));
        }

        foreach (Checker check in Checks)
        {
            foreach (StoredTip tip in effects.StoredTips)
            {
                check.OnStored(witness.Id, tip);
            }

            foreach (VerifiedEvidence evidence in effects.Evidence)
            {
                check.OnEvidence(witness.Id, evidence);
            }
        }

        foreach (StoredTip tip in effects.StoredTips)
        {
            Note(TraceKind.Stored, () => FrameText.Of(tip.Certificate.Batch));
        }

        foreach (VerifiedEvidence evidence in effects.Evidence)
        {
            Note(TraceKind.Evidence, () => $"{evidence}");
        }
    }

    public void OnClock()
    {
        foreach (Checker check in Checks)
        {
            check.OnClock(witness.Id, witness.ClockMs);
        }
    }

    /// <summary>The simulator has no sessions, but it judges a hello with the product's own statement.</summary>
    public void OnHello(HelloFrame hello)
    {
        if (Hellos.StatementFor(cluster.Cluster, hello.Client, witness.Index.Value).IsSigned(
            hello.Signature, cluster.Scheme))
        {
            Checks.ForEach(check => check.OnAdmitted(witness.Id, hello));
        }
    }

    public void OnOffered(BatchInput? input)
    {
        foreach (Checker check in input is null ? [] : Checks)
        {
            check.OnOffered(witness.Id, input!.Batch);
        }
    }

    /// <summary>W3: a second batch in a slot that the witness has acked proves its publisher faulty.</summary>
    public void OnHandled(BatchInput? input)
    {
        if (input is { Use: BatchUse.Any, Batch: var batch } && witness.Role.Find(batch.Reference.Stream)?.AckedAt(batch.Sequence) is { } acked
            && acked.Digest != batch.Digest)
        {
            Checks.ForEach(check => check.OnProofShown(witness.Id, acked.Statement.Header.Publisher));
        }
    }

    /// <summary>W10: so does valid evidence from a peer.</summary>
    public void OnTold(IExchangeRequest told)
    {
        if (told is EvidenceFrame { Proof: var proof } && cluster.Verify.Evidence(proof.Span) is null
            && cluster.Sightings.Evidence(proof.Span) is { } seen && seen.Epoch <= witness.Known.Epoch.Value
            && witness.Known.Chain.Span.StartsWith(Sightings.ChainOf(proof.Span)))
        {
            Checks.ForEach(check => check.OnProofShown(witness.Id, seen.Publisher ?? cluster.KeyOf(seen.Witness, seen.Epoch)));
        }
    }

    public void OnMended(VerifiedCertificate certificate)
    {
        foreach (Checker check in Checks)
        {
            check.OnMended(witness.Id, certificate);
        }
    }

    public void OnSealed(JournalCommit commit)
    {
        foreach (Checker check in Checks)
        {
            check.OnSealed(witness.Id, commit.Mark);
        }
    }

    /// <summary>Whether it is durable, the disk says and not the witness.</summary>
    public void OnPerformed(JournalCommit commit)
    {
        if (witness.Disk.IsDurable)
        {
            foreach (Checker check in Checks)
            {
                check.OnDurable(witness.Id, commit.Mark);
            }
        }

        Note(TraceKind.Durable, () => $"commit {commit.Mark}");
    }

    /// <summary>C3: the acks in an input that count: of a stream that the witness knows, in the two windows above what it stores.</summary>
    public CountedAck[] CountedOf(CoreInput input) => input is not AcksInput acks ? [] :
    [
        .. acks.Acks
            .Where(ack => ack.Epoch == witness.Known.Epoch)
            .Select(ack => new CountedAck(ack, witness.Role.Find(ack.Batch.Stream)!))
            .Where(counted => counted.Collector is StreamWitness { StoredEnd: var end }
                && counted.Ack.Batch.Sequence >= end && counted.Ack.Batch.Sequence.Value < end.Value + (2 * (ulong)cluster.Plan.WindowSlots)),
    ];

    public void OnCounted(CountedAck[] counted)
    {
        if (counted.Length > 0)
        {
            foreach (Checker check in Checks)
            {
                check.OnAcksCounted(witness.Id, counted);
            }
        }
    }

    public void OnTick()
    {
        WitnessRole role = witness.Role;
        int ackedSlots = role.AckedSlotCountMax;
        int unknownAcks = role.UnknownAckCount;
        int slots = role.SlotCountMax;
        foreach (Checker check in Checks)
        {
            check.OnAmount(witness.Id, "held bytes", role.HeldBodyBytes, RunPlan.HeldBytesMax);
            check.OnAmount(witness.Id, "slots with acks of a stream", ackedSlots, AckWindows * cluster.Plan.WindowSlots);
            check.OnAmount(
                witness.Id, "acks of unknown streams", unknownAcks, RunPlan.UnknownAcksMax * witness.Known.Size.Count);
            check.OnAmount(witness.Id, "entries of one inventory", role.PendingEntriesMax, cluster.Plan.InventoryPendingMax + PageEntriesMax);
            check.OnAmount(witness.Id, "slots of a stream", slots, SlotWindows * cluster.Plan.WindowSlots);
        }
    }

    /// <summary>The text is made only where there is a log.</summary>
    private void Note(TraceKind kind, Func<string> text) => cluster.Simulation.Note(kind, witness.Id, cluster.Simulation.Trace is null ? "" : text());
}
