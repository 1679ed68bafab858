using Bft.Bench.Load;
using Bft.Bench.Results;
using Bft.Protocol.Membership;

namespace Bft.Bench.Planning;

/// <summary>Measures <see cref="StageCosts"/> on this machine, in about three minutes.</summary>
/// <remarks>Some stages can be timed alone. Short runs through real clusters say what a batch, a byte and a message cost each kind of process in all.</remarks>
public static class Calibration
{
    /// <exception cref="LoadFailedException">A cluster came to a halt, or hardly moved.</exception>
    public static async Task<StageCosts> MeasureAsync(IBenchOutput output, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(output);
        CalibrationRuns runs = await CalibrationRuns.MakeAsync(output, cancellationToken);
        output.Doing("hashing and signing");
        StageCosts costs = Fit(runs, $"{Machine.Here().Processor}, {Machine.Here().Date}", StageTimer.HashPerByte(), StageTimer.Signatures(), Environment.ProcessorCount);
        return costs.WhyIllegal() is { } reason
            ? throw new LoadFailedException($"The measured costs are not usable: {reason} Try again when the machine is less busy.")
            : costs;
    }

    /// <summary>A cluster such as a bench starts on this machine.</summary>
    internal static Deployment Here(int size, int witnesses, double cores) => new()
    {
        Witnesses = new CommitteeSize(witnesses),
        Size = size,
        Link = Link.Presets[0],
        Cores = cores,
        IsShared = true,
    };

    /// <summary>Splits what the runs took into what each part of a batch takes.</summary>
    internal static StageCosts Fit(CalibrationRuns runs, string machine, double hashPerByte, (double Sign, double Verify) signatures, double cores)
    {
        const int few = CalibrationRuns.Few;
        double crossPerByte = runs.Cross.PerByte;
        ProcessWork clients = WorkFit.Of(runs.Light, runs.Heavy, runs.Many, trial => trial.Clients);
        ProcessWork witness = WorkFit.Of(runs.Light, runs.Heavy, runs.Many, trial => trial.Witness);

        // The receivers of one process share their verifications, so the further ones showed none.
        // Each verifies the publisher's signature and those of a quorum.
        int signers = new CommitteeSize(few).Quorum;
        double verifying = signatures.Verify + (signers * signatures.Verify);
        ProcessWork receiver = Reading(Further(trial => trial.Clients), replay => replay.Receiver);
        ProcessWork serve = Reading(few * Further(trial => trial.Witness), replay => replay.Witnesses);
        receiver = receiver with { PerBatch = receiver.PerBatch + verifying };
        ProcessWork publisher = clients.Without(receiver);
        ProcessWork witnessAlone = witness.Without(serve.Times(1.0 / few));

        // What further witnesses add to a batch says what each of the others takes.
        double publisherPerPeer = Slope(trial => trial.Clients, publisher.PerBatch / (few + 1)); // the rest is above 0
        double witnessPerPeer = Slope(trial => trial.Witness, witnessAlone.PerBatch / few);
        double sendPerByte = Math.Min(crossPerByte / 2, publisher.PerByte / few);

        // Bodies cross n times and once for each receiver; acks, certificates and tips go between all pairs. What a run at its limit sends or writes twice is not theirs, so the lower of two counts.
        double wirePerByte = Math.Max(1, Math.Min(runs.Heavy.WireBytes / runs.Heavy.Bytes, runs.Many.WireBytes / runs.Many.Bytes) / (few + 1));
        double diskPerByte = Math.Max(1, Math.Min(runs.Heavy.DiskBytes / runs.Heavy.Bytes, runs.Many.DiskBytes / runs.Many.Bytes));
        const double pairs = (few * (few - 1)) + (2 * few);
        StageCosts costs = new()
        {
            Machine = machine,
            HashPerByte = hashPerByte,
            Sign = signatures.Sign,
            Verify = signatures.Verify,
            Flush = runs.Journal.Flush,
            WritePerByte = runs.Journal.PerByte,
            CrossPerFrame = runs.Cross.PerFrame,
            CrossPerByte = 2 * sendPerByte,
            Publisher = publisher with { PerBatch = publisher.PerBatch - (publisherPerPeer * few), PerPeer = publisherPerPeer, PerByte = publisher.PerByte - (sendPerByte * few) },
            Witness = witnessAlone with { PerBatch = witnessAlone.PerBatch - (witnessPerPeer * (few - 1)), PerPeer = witnessPerPeer },
            Serve = serve,
            Receiver = receiver,
            BeforeShare = Math.Clamp(runs.Certified / runs.Delivered, 0.3, 0.9),
            CertifiedRest = 0,
            DeliveredRest = 0,
            ProcessorShare = runs.Busy,
            WireBytesPerByte = wirePerByte,
            WireBytesPerPair = Math.Max(0, (runs.Light.WireBytes - (runs.Light.Bytes * wirePerByte * (few + 1))) / runs.Light.Batches / pairs),
            DiskBytesPerByte = diskPerByte,
            DiskBytesPerBatch = Math.Max(0, (runs.Light.DiskBytes - (runs.Light.Bytes * diskPerByte)) / runs.Light.Batches),
        };
        BatchTimes alone = new(costs, Here(CalibrationRuns.SmallSize, few, cores), 1);
        return costs with { CertifiedRest = Math.Max(0, runs.Certified - alone.Certified()), DeliveredRest = Math.Max(0, runs.Delivered - alone.Delivered()) };

        double Cpu(Trial trial, Func<Trial, double> cpuOf) => cpuOf(trial) / trial.Batches;

        double Further(Func<Trial, double> cpuOf) =>
            Math.Max(0, Cpu(runs.Fanned, cpuOf) - Cpu(runs.Light, cpuOf)) / (CalibrationRuns.Fan - 1);

        ProcessWork Reading(double perBatch, Func<ReplayCost, double> cpuOf)
        {
            double perByte = cpuOf(runs.LargeReplay) / runs.LargeReplay.Bytes;
            double rest = Math.Max(0, cpuOf(runs.SmallReplay) - (runs.SmallReplay.Bytes * perByte));
            return new ProcessWork(perBatch, 0, perByte, rest / runs.SmallReplay.Messages);
        }

        double Slope(Func<Trial, double> cpuOf, double max) => Math.Clamp((Cpu(runs.Wide, cpuOf) - Cpu(runs.Light, cpuOf)) / (CalibrationRuns.More - few), 0, max);
    }
}
