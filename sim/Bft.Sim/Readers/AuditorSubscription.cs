using Bft.Client;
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
    private readonly Action<DeliveredBatch> _onBatch;
    private readonly Action<SlotsSkipped>? _onSkipped;
    private readonly ReadingEnd? _until;
    private readonly CursorReader _reader;

    public AuditorSubscription(SimulatedCluster cluster, AuditorParty auditor, Topic topic, SubscriptionOptions options, Action<DeliveredBatch> onBatch)
        : base(cluster, auditor, topic, options)
    {
        _auditor = auditor;
        _onBatch = onBatch;
        _onSkipped = options.OnSkipped;
        Cursor start = options.StartAt ?? new Cursor(topic);
        _until = options.Until is { } end ? new ReadingEnd(start, end) : null;
        _reader = new CursorReader(null, start);
    }

    /// <summary>The end that a search has found, or null after reading.</summary>
    public TaskCompletionSource<TopicEnd?> Result { get; } = new();

    public bool IsOver => _until is { IsReached: true } || Driver.FoundEnd is not null;

    public override void MoveTo(Committee newest)
    {
        base.MoveTo(newest);
        _auditor.Checker.OnSearch();
    }

    public void Complete() => Result.SetResult(Driver.FoundEnd);

    public override void Deliver(ReceivedBatch covered, bool isPossibleRepeat)
    {
        VerifiedBatch batch = covered.Batch;
        Driver.OnTaken(ReceiverDriver.CostOf(batch));
        if (!_until!.Admit(batch.Statement.Statement))
        {
            batch.BodyOwner?.Dispose();
            return;
        }

        if (batch.Selection is not null)
        {
            Cluster.Simulation.Probe("selection delivered (R8)", _auditor.Id);
        }

        DeliveredBatch delivered = new(
            covered, _reader.Take(batch.Reference.Stream, batch.Sequence), isPossibleRepeat, Cluster.Committee.Limits, Driver.Filter);
        batch.BodyOwner?.Dispose();
        _onBatch(delivered);
    }

    public override void Stopped(SubscriptionException reason) => throw new InvalidOperationException(reason.Message);

    public override void Purged(Purge purge) => _until?.OnPurged(purge);

    public override void Refused(string why, bool isOutOfCalls = false) =>
        throw new InvalidOperationException($"The witnesses refused a reader that they know: {why}");

    protected override void OnListed(int witness, ISubscribeReply frame) => _auditor.Checker.OnListed(witness, frame);

    protected override void OnSkipped(SlotsSkipped gap)
    {
        _onSkipped?.Invoke(gap);
        _until?.OnSkipped(gap);
        _auditor.Checker.OnDeleted(gap.Stream, gap.First.Value, gap.Floor.Value);
    }
}
