using Bft.Bench.Measuring;
using Bft.Client;

namespace Bft.Bench.Planning;

/// <summary>Batches one by one through queues, with the stages' costs as delays: what <see cref="Plan"/> says by formula, played. The same seed, the same result.</summary>
/// <remarks>
/// A batch goes to every witness, and is acked when its commit is flushed. A quorum of acks certifies it; each witness commits the certificate too. It is delivered when the receiver has it and f + 1 tips (R5).
/// Jobs on processors and disks take between half and one and a half times what they cost.
/// </remarks>
public sealed class PlanSimulation
{
    private const double SpreadMin = 0.5; // of a job's time; the mean is 1
    private const int PointsPerBatch = 10; // messages of a batch whose times are taken
    private const double Nanoseconds = 1e9;
    private const double SecondsMin = 5;
    private const double SecondsMax = 1e9; // A later time could no longer tell microseconds apart.
    private const int TripsMin = 20;
    private const int BatchesMin = 200;
    private const int QueuedBatchesMax = 200_000; // of all receivers together

    private readonly StageCosts _costs;
    private readonly Deployment _deployment;
    private readonly EventLine _line = new();
    private readonly double _rate;
    private readonly Random _random;
    private readonly Party[] _publishers;
    private readonly Party[] _witnesses;
    private readonly Party[] _receivers;
    private readonly BatchTimes _full;
    private readonly List<(double Seconds, double Messages)> _queue = [];
    private readonly Histogram _certified = new();
    private readonly Histogram _delivered = new();
    private double _warm;
    private double _certifiedMessages;
    private double _deliveredMessages;
    private double _certifiedInAll;
    private double _sentInAll;
    private double _waited; // messages and seconds, of those certified
    private double _batches;
    private long _begun;

    private PlanSimulation(StageCosts costs, Deployment deployment, double rate, int seed)
    {
        (_costs, _deployment, _rate) = (costs, deployment, rate);
#pragma warning disable CA5394 // A model's noise, not a secret.
        _random = new Random(seed);
#pragma warning restore CA5394
        _full = new BatchTimes(costs, deployment, deployment.FullMessages);
        double cores = deployment.Cores * costs.ProcessorShare;
        Station? shared = deployment.IsShared ? new Station(_line, cores) : null;
        Station? device = deployment.IsShared ? Serial() : null;
        _publishers = Parties(deployment.Publishers);
        _witnesses = Parties(deployment.Witnesses.Count);
        _receivers = Parties(deployment.Receivers);

        Party[] Parties(int count) => [.. Enumerable.Range(0, count).Select(_ => new Party(
            shared ?? new Station(_line, cores), new Station(_line, 1, costs.Flush), device ?? Serial(), Serial(), Serial(), Serial()))];

        Station Serial() => new(_line, 1);
    }

    /// <summary>Certified. Unit: messages per second.</summary>
    public double PerSecond { get; private set; }

    /// <summary>The rate that the receivers keep up with too. Unit: messages per second.</summary>
    internal double EndToEndPerSecond { get; private set; }

    /// <summary>Mean.</summary>
    public double BatchMessages => _batches > 0 ? _certifiedMessages / _batches : 0;

    /// <summary>Mean of what was certified. Unit: seconds.</summary>
    public double CertifiedMean => _certifiedMessages > 0 ? _waited / _certifiedMessages : 0;

    public double CertifiedP50 => _certified.Quantile(0.5) / Nanoseconds;

    public double CertifiedP99 => _certified.Quantile(0.99) / Nanoseconds;

    public double DeliveredP50 => _delivered.Quantile(0.5) / Nanoseconds;

    public double DeliveredP99 => _delivered.Quantile(0.99) / Nanoseconds;

    /// <summary>Messages sent and not certified, over time.</summary>
    public IReadOnlyList<(double Seconds, double Messages)> Queue => _queue;

    /// <summary>Batches at the processors of a publisher, of a witness and of a receiver, at a witness's disk and at a publisher's link; means.</summary>
    public (double Publisher, double Witness, double Receiver, double Journal, double Link) Stations { get; private set; }

    /// <param name="costs">Of the machines.</param>
    /// <param name="deployment">What is planned.</param>
    /// <param name="rate">Messages per second of all publishers; infinite for as fast as they are taken.</param>
    /// <param name="seconds">How long, in simulated time; the first fifth does not count.</param>
    /// <param name="seed">Chooses the noise.</param>
    public static PlanSimulation Run(StageCosts costs, Deployment deployment, double rate, double seconds, int seed)
    {
        ArgumentNullException.ThrowIfNull(costs);
        ArgumentNullException.ThrowIfNull(deployment);
        PlanSimulation simulation = new(costs, deployment, rate, seed);
        simulation.Run(seconds);
        return simulation;
    }

    /// <summary>Simulates the plan's rate for long enough that many batches arrive.</summary>
    internal static PlanSimulation AtRate(StageCosts costs, Plan plan, int seed) =>
        Run(costs, plan.Deployment, plan.Rate, Duration(plan.Times, plan.BatchesPerSecond), seed);

    /// <summary>Simulates publishers that send as fast as they can.</summary>
    internal static PlanSimulation AtCapacity(StageCosts costs, Plan plan, int seed) => Run(
        costs, plan.Deployment, double.PositiveInfinity, Duration(plan.Full, plan.Capacity / plan.Deployment.FullMessages), seed);

    private static double Duration(BatchTimes times, double batchesPerSecond) =>
        Math.Min(SecondsMax, Math.Ceiling(Math.Max(SecondsMin, Math.Max(TripsMin * times.Delivered(), BatchesMin / batchesPerSecond))));

    private void Run(double seconds)
    {
        const int samples = 10;
        _warm = seconds / 5;
        for (int i = 0; i < _publishers.Length; i++)
        {
            Publisher publisher = new(this, _publishers[i], i);
            _line.After(0, publisher.Look);
        }

        for (int i = 1; i <= samples; i++)
        {
            double at = seconds * i / samples;
            _line.RunUntil(at);
            double sent = double.IsFinite(_rate) ? _rate * at : _sentInAll;
            _queue.Add((at, sent - _certifiedInAll));
        }

        PerSecond = _certifiedMessages / (seconds - _warm);
        EndToEndPerSecond = _receivers.Length == 0 ? PerSecond : Math.Min(PerSecond, _deliveredMessages / (seconds - _warm));
        Stations = (_publishers[0].Processors.Mean, _witnesses[0].Processors.Mean, _receivers.Length > 0 ? _receivers[0].Processors.Mean : 0, _witnesses[0].Disk.Mean, _publishers[0].Link.Mean);
    }

    private double Noisy(double seconds)
    {
#pragma warning disable CA5394 // See above.
        return seconds * (SpreadMin + _random.NextDouble());
#pragma warning restore CA5394
    }

    /// <summary>A machine, or its part of the one that all share.</summary>
    /// <param name="Processors">Parties on one machine share them.</param>
    /// <param name="Disk">Its journal.</param>
    /// <param name="Device">The bandwidth of the disk, which parties on one machine share.</param>
    /// <param name="Link">What it sends.</param>
    /// <param name="Ingress">What it receives.</param>
    /// <param name="Window">A client's HTTP/2 windows, as a limit on its rate.</param>
    private sealed record Party(Station Processors, Station Disk, Station Device, Station Link, Station Ingress, Station Window)
    {
        /// <summary>The batches that are on their way to a receiver.</summary>
        public int QueuedBatches { get; set; }
    }

    /// <summary>Makes batches of what is due, and follows them.</summary>
    private sealed class Publisher(PlanSimulation simulation, Party party, int index)
    {
        private readonly double _rate = simulation._rate / simulation._publishers.Length;
        private double _sealed = -(double)index / simulation._publishers.Length; // Publishers do not send in step.
        private double _sealedAt;
        private double _leftAt;
        private int _inFlight;
        private double _bytesInFlight;
        private double _wakeAt = double.PositiveInfinity;
        private bool _isSealing;

        public long LastCertified { get; private set; }

        /// <summary>Seals what may leave now, and looks again when there is more.</summary>
        public void Look()
        {
            double due = double.IsFinite(_rate) ? (_rate * simulation._line.Now) - _sealed : double.PositiveInfinity;
            double full = simulation._deployment.FullMessages;
            bool hasRoom = _inFlight == 0 || _bytesInFlight + simulation._full.Bytes <= simulation._deployment.WindowBytes(simulation._full.Bytes);
            double wait = _inFlight == 0 ? 0 : _inFlight < PublisherOptions.Default.PipelineDepth ? _leftAt + Deployment.BatchSpacing - simulation._line.Now : double.PositiveInfinity;
            double wanted = wait <= 1e-9 ? 1 : full;

            // Rounding must not make a message late by a look.
            if (due < wanted - 1e-6)
            {
                LookAfter(Math.Min((wanted - due) / _rate, wait <= 1e-9 ? double.PositiveInfinity : wait));
                return;
            }

            if (!hasRoom || _isSealing)
            {
                return; // what is certified, or sealed, looks again
            }

            double messages = Math.Min(full, Math.Max(1, Math.Floor(due + 1e-6)));
            new Batch(simulation, this, party, index, messages, FirstDue(), LastDue(messages)).Begin();
            _sealed += messages;
            simulation._sentInAll += messages;
            Look();
        }

        public void Began(Batch batch)
        {
            _isSealing = true; // one thread
            _leftAt = simulation._line.Now;
            _inFlight++;
            _bytesInFlight += batch.Bytes;
        }

        public void Sealed()
        {
            _isSealing = false;
            Look();
        }

        public void Certified(Batch batch)
        {
            _inFlight--;
            LastCertified = Math.Max(LastCertified, batch.Number);
            _bytesInFlight -= batch.Bytes;
            Look();
        }

        private void LookAfter(double seconds)
        {
            // The clock must move, however late it is.
            seconds = Math.Max(seconds, 1e-6);
            double at = simulation._line.Now + seconds;
            if (at >= _wakeAt)
            {
                return;
            }

            _wakeAt = at;
            simulation._line.After(seconds, () =>
            {
                if (simulation._line.Now >= _wakeAt)
                {
                    _wakeAt = double.PositiveInfinity;
                    Look();
                }
            });
        }

        private double FirstDue() => double.IsFinite(_rate) ? (_sealed + 1) / _rate : _sealedAt;

        private double LastDue(double messages) => double.IsFinite(_rate) ? (_sealed + messages) / _rate : _sealedAt = simulation._line.Now;
    }

    /// <summary>One on its way.</summary>
    private sealed class Batch(
        PlanSimulation simulation, Publisher owner, Party publisher, int index, double messages, double firstDue, double lastDue)
    {
        private readonly BatchTimes _times = new(simulation._costs, simulation._deployment, messages);
        private readonly Deployment _deployment = simulation._deployment;
        private readonly StageCosts _costs = simulation._costs;
        private readonly EventLine _line = simulation._line;
        private readonly int _count = simulation._witnesses.Length;
        private List<Action>? _waitingForTips = [];
        private int _acks;
        private int _tips;

        public long Number { get; } = ++simulation._begun;

        public double Bytes => _times.Bytes;

        public void Begin()
        {
            owner.Began(this);
            Work(publisher, _times.PublisherSeal, () =>
            {
                owner.Sealed();
                Write(publisher, () => Work(publisher, _times.PublisherSend, Send));
            });
        }

        /// <summary>Returns an action that calls <paramref name="done"/> when it has been called so often.</summary>
        private static Action AfterAll(int count, Action done) => () =>
        {
            if (--count == 0)
            {
                done();
            }
        };

        private void Send()
        {
            for (int i = 0; i < _count; i++)
            {
                Party witness = simulation._witnesses[(i + index) % _count];
                Copy(publisher, witness, publisher.Window, _deployment.WindowSecondsPerByte.ToWitness / _count, () =>
                    Work(witness, _times.WitnessBefore, () => Write(witness, () => Tell(Ack))));
            }
        }

        /// <summary>All links are alike, so an ack reaches all parties at once.</summary>
        private void Ack()
        {
            if (++_acks != _deployment.Witnesses.Quorum)
            {
                return;
            }

            Work(publisher, _times.PublisherAfter, () => _line.After(_costs.CertifiedRest, Certified));
            for (int i = 0; i < _count; i++)
            {
                (int witness, Party party) = (i, simulation._witnesses[i]);
                Follow(party, _times.WitnessAfter, _times.WitnessAfter, () => party.Disk.Do(Number, () => 0, () => Serve(witness)));
            }
        }

        private void Certified()
        {
            owner.Certified(this);
            simulation._certifiedInAll += messages;
            if (_line.Now >= simulation._warm)
            {
                simulation._batches++;
                simulation._certifiedMessages += messages;
                simulation._waited += messages * (_line.Now - ((firstDue + lastDue) / 2));
                Record(simulation._certified);
            }
        }

        private void Serve(int witness)
        {
            Tell(Tip);
            Party party = simulation._witnesses[witness];
            for (int i = witness; i < simulation._receivers.Length; i += _count)
            {
                Party receiver = simulation._receivers[i];
                if (receiver.QueuedBatches * simulation._receivers.Length >= QueuedBatchesMax)
                {
                    // The receiver is busy without this batch too, and a longer queue would only take memory.
                    continue;
                }

                receiver.QueuedBatches++;
                Follow(party, _times.Serve, _costs.Serve.PerBatch, () =>
                    Copy(party, receiver, receiver.Window, _deployment.WindowSecondsPerByte.ToReceiver, () => Deliver(receiver)));
            }
        }

        private void Tip()
        {
            if (++_tips == _deployment.Witnesses.OneCorrect && _waitingForTips is { } waiting)
            {
                _waitingForTips = null;
                waiting.ForEach(deliver => deliver());
            }
        }

        /// <summary>R5.</summary>
        private void Deliver(Party receiver)
        {
            if (_waitingForTips is not null)
            {
                _waitingForTips.Add(() => Deliver(receiver));
                return;
            }

            Follow(receiver, _times.Receive, _costs.Receiver.Of(0, 0, _count), () => _line.After(_costs.DeliveredRest, () =>
            {
                receiver.QueuedBatches--;

                // As in the formula, the last receiver of the busiest witness counts.
                if (ReferenceEquals(receiver, simulation._receivers[(_deployment.CopiesMax - 1) * _count]) && _line.Now >= simulation._warm)
                {
                    simulation._deliveredMessages += messages;
                    Record(simulation._delivered);
                }
            }));
        }

        private void Work(Party party, double seconds, Action done) => party.Processors.Do(Number, () => simulation.Noisy(seconds), done);

        /// <summary>A party that lags saves the cost of a certificate, because a later one covers this batch too.</summary>
        private void Follow(Party party, double seconds, double forCertificate, Action done) => party.Processors.Do(
            Number, () => simulation.Noisy(owner.LastCertified > Number ? seconds - forCertificate : seconds), done);

        private void Write(Party party, Action done)
        {
            (double seconds, Action part) = (simulation.Noisy(_times.Write), AfterAll(2, done));
            party.Disk.Do(Number, () => seconds, part);
            party.Device.Do(Number, () => seconds, part);
        }

        private void Copy(Party from, Party to, Station window, double heldPerByte, Action done)
        {
            Action arrived = AfterAll(2, done);
            Action sent = AfterAll(2, () => _line.After(_deployment.Link.DelaySeconds, arrived));
            from.Link.Do(Number, () => _times.Copy, sent);
            to.Ingress.Do(Number, () => _times.Copy, sent);
            window.Do(Number, () => Bytes * heldPerByte, arrived);
        }

        private void Tell(Action heard) => _line.After(_deployment.Link.DelaySeconds + _times.Talk, heard);

        private void Record(Histogram histogram)
        {
            for (int i = 0; i < PointsPerBatch; i++)
            {
                double due = firstDue + ((lastDue - firstDue) * i / (PointsPerBatch - 1));
                histogram.Record((long)((simulation._line.Now - due) * Nanoseconds), (long)Math.Ceiling(messages / PointsPerBatch));
            }
        }
    }
}
