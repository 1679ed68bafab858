using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>One subscription of the auditor: the client's own driver, end and filter, with an application that takes at once.</summary>
internal sealed class AuditorSubscription : SubscriptionCalls, IAuditorCalls
{
    private readonly AuditorParty _auditor;
    private readonly Action<DeliveredBatch>? _onBatch;
    private readonly SubjectFilter? _filter;
    private readonly Action<SlotsSkipped>? _onSkipped;
    private readonly CursorReader _reader;

    /// <summary>Without a handler for batches, it searches for the end.</summary>
    public AuditorSubscription(SimulatedCluster cluster, AuditorParty auditor, Topic topic, SubscriptionOptions options, Action<DeliveredBatch>? onBatch)
        : base(cluster, auditor, topic, options, isSearch: onBatch is null)
    {
        _auditor = auditor;
        _onBatch = onBatch;
        _onSkipped = options.OnSkipped;
        _filter = options.ToFilter();
        _reader = new CursorReader(null, options.StartAt ?? new Cursor(topic));
    }

    /// <summary>The end that a search has found, or null after reading.</summary>
    public TaskCompletionSource<TopicEnd?> Result { get; } = new();

    public bool IsOver => Driver is ReceiverDriver { HasReachedEnd: true } or EndSearchDriver { IsOver: true };

    public override void MoveTo(Committee newest)
    {
        base.MoveTo(newest);
        _auditor.Checker.OnSearch();
    }

    public void Complete() => Result.SetResult(FoundEnd);

    public override void Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        VerifiedBatch batch = covered.Batch;
        Driver.Credit.Remove(ReceiverDriver.CostOf(batch));
        if (batch.Selection is not null)
        {
            Cluster.Simulation.Probe("selection delivered (R8)", _auditor.Id);
        }

        DeliveredBatch delivered = new(
            covered, _reader.Take(batch.Reference.Stream, batch.Sequence), isPossibleRepeat, Cluster.Committee.Limits, _filter);
        batch.BodyOwner?.Dispose();
        _onBatch!(delivered);
    }

    public override void Stopped(SubscriptionException reason) => throw new InvalidOperationException(reason.Message);

    public override void Purged(Purge purge)
    {
    }

    public override void Refused(string why, bool isOutOfCalls = false) =>
        throw new InvalidOperationException($"The witnesses refused a reader that they know: {why}");

    protected override void OnListed(int witness, ISubscribeReply frame) => _auditor.Checker.OnListed(witness, frame);

    protected override void OnSkipped(SlotsSkipped gap)
    {
        _onSkipped?.Invoke(gap);
        _auditor.Checker.OnDeleted(gap.Stream, gap.First.Value, gap.Floor.Value);
    }
}
