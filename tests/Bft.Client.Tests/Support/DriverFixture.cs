using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client.Tests.Support;

/// <summary>A receiver's driver with a clock of the test's, and witnesses that do what the test says.</summary>
public abstract class DriverFixture : IDisposable
{
    private protected static readonly WitnessIndex Server = new(0);

    private protected DriverFixture() => Driver = NewDriver(Options);

    private protected static SubscriptionOptions Options { get; } = new() { FirstServing = Server };

    private protected TestCluster Cluster { get; } = new();

    private protected Host Outputs { get; } = new();

    private protected ReaderDriver Driver { get; set; }

    private protected long Now { get; private set; } = 1000;

    private protected ReceiverDriver NewDriver(SubscriptionOptions options, CursorStore? cursor = null) => new(SetupOf(options), cursor, Outputs);

    private protected ReaderSetup SetupOf(SubscriptionOptions options) =>
        new(Cluster.Committee, Ed25519.Instance, new Topic("orders"), options, Chance: 7, Outputs);

    /// <summary>Ticks of 20 ms, as the host's; what the driver dials is opened at once, and witnesses say that they are alive.</summary>
    private protected void Run(int milliseconds, params WitnessIndex[] silent)
    {
        for (long end = Now + milliseconds; Now < end;)
        {
            Now += 20;
            Driver.OnTick(Now);
            OpenAll();
            if (Now % 1000 == 0)
            {
                foreach ((WitnessIndex witness, SubscriptionChannel channel) in Outputs.Open.Where(open => !silent.Contains(open.Witness)).ToArray())
                {
                    Driver.OnFrame(witness, channel, new HeartbeatFrame());
                }
            }
        }
    }

    private protected void OpenAll()
    {
        while (Outputs.Dialled.TryDequeue(out (WitnessIndex Witness, SubscriptionChannel Channel) dialled))
        {
            if (Outputs.Open.Contains(dialled))
            {
                Driver.OnOpened(dialled.Witness, dialled.Channel);
            }
        }
    }

    private protected void Tip(WitnessIndex from, VerifiedBatch batch) => Driver.OnFrame(from, SubscriptionChannel.Tips, new TipFrame(Cluster.Certify(batch.Reference).Certificate.Bytes));

    /// <summary>A tip from each witness that is watched.</summary>
    private protected void TipFromAll(VerifiedBatch batch)
    {
        foreach (WitnessIndex witness in Outputs.Watched)
        {
            Tip(witness, batch);
        }
    }

    /// <summary>The connection is lost.</summary>
    private protected void Break(WitnessIndex witness, SubscriptionChannel channel, bool isRefusal = false)
    {
        Outputs.Close(witness, channel);
        Driver.OnClosed(witness, channel, "The connection broke.", isRefusal);
    }

    private protected void Serve(WitnessIndex from, params VerifiedBatch[] batches)
    {
        ServeRange(from, batches);
        ServeBodies(from, batches);
    }

    private protected void ServeRange(WitnessIndex from, params VerifiedBatch[] batches)
    {
        VerifiedCertificate certificate = Cluster.Certify(batches[^1].Reference, batches[0].Sequence.Value);
        Driver.OnFrame(from, SubscriptionChannel.Bodies, new CertifiedFrame(certificate.Certificate.Bytes, [.. batches.Select(batch => SignedStatement.From(batch.Statement))]));
    }

    private protected void ServeBodies(WitnessIndex from, params VerifiedBatch[] batches)
    {
        foreach (VerifiedBatch batch in batches)
        {
            Driver.OnFrame(from, SubscriptionChannel.Bodies, new BodyFrame(batch.Reference.Slot, batch.Body));
        }
    }

    public void Dispose()
    {
        Cluster.Dispose();
        GC.SuppressFinalize(this);
    }

    internal sealed class Host : ICallOutputs, IDeliveryOutputs
    {
        public List<(WitnessIndex Witness, SubscriptionChannel Channel)> Open { get; } = [];

        public Queue<(WitnessIndex, SubscriptionChannel)> Dialled { get; } = new();

        public List<StartFrame> Starts { get; } = [];

        public List<(WitnessIndex Witness, IPublishRequest Frame)> HandedOver { get; } = [];

        public List<ReceivedBatch> Delivered { get; } = [];

        public List<ClientNotice> Notices { get; } = [];

        /// <summary>What the application gets, and what it is told, in this order.</summary>
        public List<object> Told { get; } = [];

        public Fork? Fork { get; private set; }

        public IReadOnlyList<VerifiedEvidence> Evidence { get; private set; } = [];

        public string? RefusedWhy { get; private set; }

        public WitnessIndex[] Watched => [.. Open.Where(open => open.Channel == SubscriptionChannel.Tips).Select(open => open.Witness)];

        public WitnessIndex? Serving => Open.Where(open => open.Channel == SubscriptionChannel.Bodies).Select(open => (WitnessIndex?)open.Witness).SingleOrDefault();

        void ICallOutputs.Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel)
        {
            Assert.DoesNotContain((witness, channel), Open);
            Open.Add((witness, channel));
            Dialled.Enqueue((witness, channel));
            if (channel == SubscriptionChannel.Bodies)
            {
                Starts.Add(start);
            }
        }

        public void Close(WitnessIndex witness, SubscriptionChannel channel) => Assert.True(Open.Remove((witness, channel)));

        public void HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames) => HandedOver.AddRange(frames.Select(frame => (witness, frame)));

        public Cursor? StartedFrom { get; private set; }

        public void Started(Cursor start) => StartedFrom = start;

        public void Deliver(ReceivedBatch covered, bool isPossibleRepeat)
        {
            Delivered.Add(covered);
            Told.Add(covered.Batch.Reference);
        }

        public void Skipped(SlotsSkipped gap) => Notify(gap);

        public void BeyondEnd(PositionBeyondEnd position) => Notify(position);

        public void Purged(Purge purge)
        {
        }

        public void Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence) => (Fork, Evidence) = (fork, evidence);

        public SubscriptionException? StoppedBy { get; private set; }

        public void Stopped(SubscriptionException reason) => StoppedBy = reason;

        public void Refused(string why, bool isOutOfCalls = false) => RefusedWhy = why;

        public void Notify(ClientNotice notice)
        {
            Notices.Add(notice);
            Told.Add(notice);
        }
    }
}
