using System.Diagnostics;
using Bft.Crypto;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Sim;
using Bft.Wire.Frames;

namespace Bft.Node.Tests.Core;

/// <summary>The thread around the driver.</summary>
public sealed class WitnessCoreTests
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(20);

    /// <summary>The second tick tells them too, and so no sooner than one tick after the publisher's. A machine that is busy may be as late: it tries again.</summary>
    [Fact]
    public async Task W7_the_peers_acks_of_a_lone_batch_leave_sooner_than_ticks_would_tell_them()
    {
        long begun = Stopwatch.GetTimestamp();
        while (await HeldForAsync() >= Tick)
        {
            Assert.True(Stopwatch.GetElapsedTime(begun) < LocalCluster.Patience);
        }
    }

    /// <summary>How long after the publisher the peers are told of a witness's first ack.</summary>
    private static async Task<TimeSpan> HeldForAsync()
    {
        using TestCluster cluster = new();
        using StoringWitness witness = new(cluster, new SimulatedDisk());
        AckTimes acks = new();
        CoreMailbox mailbox = new();
        WitnessCore core = new(new WitnessDriver(witness.Role, witness.Journal, witness.Store, acks), mailbox, TimeProvider.System);
        Run run = new(2);
        core.Start(run, isMemoryLost: false);
        for (int peer = 1; peer < CommitteeSize.Min; peer++)
        {
            mailbox.Post(new RecallInput(new WitnessIndex(peer), [], null, run));
        }

        mailbox.Post(new BatchInput(cluster.Stream().Append()));
        TimeSpan held = await acks.Held.WaitAsync(LocalCluster.Patience);
        await core.StopAsync().WaitAsync(LocalCluster.Patience);
        return held;
    }

    private sealed class AckTimes : NoOutputs
    {
        private readonly TaskCompletionSource<TimeSpan> _held = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private long _told;

        public Task<TimeSpan> Held => _held.Task;

        public override void ToPublisher(PublicKey publisher, Slot slot, IPublishReply frame, int bytes) => _told = Stopwatch.GetTimestamp();

        public override void ToPeer(WitnessIndex? peer, IExchangeRequest frame, int bytes)
        {
            if (frame is AcksFrame)
            {
                _held.TrySetResult(Stopwatch.GetElapsedTime(_told));
            }
        }
    }
}
