using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>Changes of committee, each beside one danger.</summary>
internal static class CommitteeChanges
{
    private const string SwitchedOff = "leaver switched off (E11)";
    private const string SpreadProbe = "batch of a retired stream stored by the new committee";
    private const string Kept = "open batch kept (E6)";

    private static readonly RunPlan Load = new()
    {
        Changes = 2,
        Joiners = 8,
        Publishers = 2,
        Receivers = 2,
        Broadcasts = 30,
        BroadcastEveryMicroseconds = 300_000,
        DelayMaxMicroseconds = 30_000,
    };

    private static readonly RunPlan Colluding = Load with { Byzantine = [AdversaryKind.Colluder] };

    private static readonly RunPlan Plotting = Colluding with { ByzantinePublishers = 1, Broadcasts = 6, ChaosMilliseconds = 8_000 };

    private static readonly RunPlan Retiring = Plotting with
    {
        Changes = 1,
        ReplacedPerChange = 1,
        LiveIncarnations = 2,
        HasSmallLimits = true,
        TickMilliseconds = 200,
        ChaosMilliseconds = 55_000,
    };

    public static IReadOnlyList<Scenario> All { get; } =
    [
        new("committee-replaced-twice", "all witnesses are replaced under load, twice", Colluding with { ReplacedPerChange = 4 }, SwitchedOff),
        new("committee-split-vote", "operators approve rival changes, and a faulty member shows its votes late",
            Colluding with { SplitVotePpm = 1_000_000, PartitionPpm = 10_000 }, "vote repeated in a higher attempt (E3)"),
        new("committee-hidden-certificate", "a publisher signs two batches, and shows the certificate of one after two changes",
            Plotting, "hidden certificate stored") { Direct = HiddenCertificate },
        new("committee-forgotten-stream", "a stream with a hidden certificate is retired, and then all witnesses are replaced",
            Retiring with { ReplacedPerChange = 4 }, Kept) { Direct = RetiredStream },
        new("committee-late-certificate", "one witness stores a batch of a retired stream, and is cut off while the others change the committee",
            Retiring, SpreadProbe) { Direct = OneWitnessStores },
        new("committee-only-copy", "the same while retention would delete the body at that witness",
            Retiring with { RetainMilliseconds = 500 }, SpreadProbe) { Direct = OneWitnessStores },
        new("committee-slow-member", "a liar invents retirements and pads its inventory while a correct member is away, and a body is lost",
            Plotting with { Byzantine = [AdversaryKind.Mutator], HasSmallLimits = true, TakeOverFaultPpm = 1_000_000 }, "slot reserved without a body (E6)"),
        new("committee-late-hand-over", "a publisher is cut off with a fresh certificate while all witnesses are replaced",
            Load with { ReplacedPerChange = 4 }, SwitchedOff) { Direct = LateHandOver },
        new("committee-false-inventories", "faulty members withhold, pad and fork their inventories",
            Load with { Witnesses = 7, Byzantine = [AdversaryKind.Mutator, AdversaryKind.Twins], HasSmallLimits = true, PartitionPpm = 5_000 }, Kept),
        new("committee-history-cut", "retention deletes bodies and statements during the take-over",
            Load with { ReplacedPerChange = 2, RetainMilliseconds = 500, RetainHistoryMilliseconds = 500, SegmentBytes = 4_096, CheckpointPpm = 50_000 },
            "history given up by a laggard (S3)"),
        new("committee-crashes", "parties crash in their commits, and a witness loses its disk, while the committee changes",
            Load with { CrashAtCommitPpm = 60_000, CrashPpm = 5_000, WipePpm = 300_000, DownMilliseconds = 300 }, SwitchedOff),
        new("committee-stolen-keys", "a faulty member forges certificates with all retired keys",
            Colluding with { ReplacedPerChange = 3, TheftPpm = 1_000_000 }, "certificate forged with retired keys (E8)"),
    ];

    private static void HiddenCertificate(Stage stage)
    {
        stage.Puppet.IsScripted = true;
        stage.Cluster.Operators.MayChange = () => stage.Cluster.Now > 1_500_000_000;
        stage.At(1_000, () =>
        {
            Branch hidden = Hide(stage);
            stage.When(() => stage.Cluster.Operators.IsDone, () => stage.At(2_000, () => Show(stage, hidden)));
            stage.When(() => stage.IsStored(hidden.Batches[0].Reference), () => stage.Reached("hidden certificate stored"));
        });
    }

    private static void RetiredStream(Stage stage) => HideAndRetire(stage, hidden =>
    {
        ConspiringPublisher puppet = stage.Puppet;
        VerifiedBatch rival = puppet.Extend(puppet.Fork(hidden, 0, Sides.Both));
        stage.When(() => stage.Cluster.Operators.IsDone, () => puppet.Send(rival, puppet.CorrectWitnesses));
    });

    private static void OneWitnessStores(Stage stage) => HideAndRetire(stage, hidden => stage.At(37_000, () =>
    {
        WitnessParty holder = (WitnessParty)stage.Cluster.All[FirstCorrect(stage).First()];
        foreach (WitnessParty peer in stage.Correct.Where(peer => peer != holder))
        {
            stage.Cut(holder, peer, 15_000);
            stage.Cut(peer, holder, 15_000);
        }

        Lot lot = stage.Lot;
        BatchRef batch = hidden[Sequence.Zero].Reference;
        if (stage.Conspiracy.Certify(batch, ref lot) is { } certificate)
        {
            stage.Puppet.Send(hidden.Covered(certificate).Frame, [holder.Id]);
        }

        stage.When(() => stage.Cluster.Operators.IsDone && stage.StoredCount(batch) >= stage.Enough + 1, () => stage.Reached(SpreadProbe));
    }));

    /// <summary>Further incarnations retire a stream with a hidden certificate, before the committee changes at 40 s.</summary>
    private static void HideAndRetire(Stage stage, Action<Branch> then)
    {
        ConspiringPublisher puppet = stage.Puppet;
        stage.Cluster.Operators.MayChange = () => stage.Cluster.Now > 40_000_000_000;
        stage.At(1_000, () =>
        {
            Branch hidden = Hide(stage);
            stage.Every(31_000, 1_000, () => puppet.Send(puppet.Extend(puppet.Begin(hidden.Header.Topic, Sides.Both)), puppet.CorrectWitnesses));
            then(hidden);
        });
    }

    private static void LateHandOver(Stage stage)
    {
        PublisherParty publisher = stage.Cluster.Publishers.First();
        stage.Cluster.Operators.MayChange = () => stage.Cluster.Now > 1_500_000_000;
        stage.At(1_000, () => stage.WhenCovered(publisher, () =>
        {
            foreach (WitnessParty witness in stage.Correct)
            {
                stage.Cut(publisher, witness, 4_000);
            }
        }));
    }

    private static IEnumerable<int> FirstCorrect(Stage stage) => stage.Puppet.CorrectWitnesses.Where(witness => witness < stage.Cluster.Plan.Witnesses);

    /// <summary>A batch gets just enough correct acks for the colluders to certify it, and they keep that to themselves.</summary>
    private static Branch Hide(Stage stage)
    {
        Branch branch = stage.Puppet.Begin(stage.Cluster.Topics[0], Sides.Both);
        VerifiedBatch batch = stage.Puppet.Extend(branch);
        stage.Conspiracy.KeepSecret(batch.Reference);
        stage.Puppet.Send(batch, FirstCorrect(stage).Take(stage.Enough));

        // The others would fetch the batch and ack it too (W6), so they are given a rival.
        stage.Puppet.Send(stage.Puppet.Extend(stage.Puppet.Fork(branch, 0, Sides.Both)), FirstCorrect(stage).Skip(stage.Enough));
        return branch;
    }

    private static void Show(Stage stage, Branch branch)
    {
        Lot lot = stage.Lot;
        if (stage.Conspiracy.Certify(branch[Sequence.Zero].Reference, ref lot) is { } certificate)
        {
            stage.Puppet.Send(branch.Covered(certificate).Frame, stage.Puppet.CorrectWitnesses);
        }
    }
}
