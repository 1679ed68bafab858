using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>R9: finds the end of a topic. It asks all witnesses for their tips, and reads only where their lists differ.</summary>
/// <remarks>
/// With <see cref="SubscriptionOptions.RequireQuorum"/> it reads nothing, and watches the tips until they cover the first
/// lists of n − f witnesses (R11).
/// </remarks>
internal sealed class EndSearchDriver : ReaderDriver, IReceiverOwner
{
    /// <summary>After n − f lists, the other witnesses get as long again as those took, within these limits.</summary>
    private const long GraceMinMs = 250;

    private const long GraceMaxMs = 1000;

    private readonly EndSearch _search;
    private long? _askedAtMs;
    private long? _graceEndMs;

    public EndSearchDriver(ReaderSetup setup)
        : this(setup, previous: null)
    {
    }

    private EndSearchDriver(ReaderSetup setup, EndSearchDriver? previous)
        : base(setup, previous?.Credit ?? new ByteCredit(setup.Options.QueueBytesMax), watchesAll: true)
    {
        _search = previous?._search ?? new EndSearch(2 * (long)setup.Options.SilenceMax.TotalMilliseconds);
        Purges = previous?.Purges.MoveTo(setup, onPurged: null) ?? new PurgeWatch(setup, cursor: null, known: 0, onPurged: null);
        BeginListing(forgetsEndedCalls: setup.Options.RequireQuorum);
    }

    public override PurgeWatch Purges { get; }

    /// <summary>Is null until the search is over.</summary>
    public TopicEnd? FoundEnd => _search.Result is { } end ? end with { PurgedUpTo = Purges.Counter, IsAfterRestore = IsAfterRestore } : null;

    public override bool IsOver => _search.Result is not null;

    public override int TicksUntilDue => 1;

    public override EndSearchDriver MoveTo(Committee next, ulong chance) => new(Leave(next, chance), this);

    public override void OnTick(long nowMs)
    {
        _askedAtMs ??= nowMs;
        Calls.OnTick(nowMs);
        if (IsOver)
        {
            return;
        }

        if (Listing is not { } listing)
        {
            ReadOn(Receiver!);
            return;
        }

        listing.OnTick();
        if (!Setup.Options.RequireQuorum)
        {
            OnListingChanged(listing);
        }
        else if (listing.Tips.FindQuorumEnd(Setup.Topic) is { } end)
        {
            _search.Begin(end, []);
        }
    }

    bool IReceiverOwner.Wants(StreamId stream) => _search.IsOpen(stream);

    void IReceiverOwner.OnListed(WitnessIndex from, QuorumCertificate tip)
    {
    }

    void IReceiverOwner.OnListEnd(WitnessIndex from)
    {
    }

    void IReceiverOwner.OnGap(SlotsSkipped gap)
    {
    }

    /// <summary>A search reads a batch only so that it is handed to the witnesses that lack it (R5).</summary>
    void IReceiverOwner.OnBatch(ReceivedBatch delivery)
    {
        _search.OnDelivered(delivery.Batch.Reference.Slot, delivery.Batch.Body.Length);
        delivery.Batch.BodyOwner?.Dispose();
    }

    protected override void OnListingChanged(TipListing listing)
    {
        if (IsOver || Setup.Options.RequireQuorum || !listing.Tips.IsComplete || IsInGrace(listing))
        {
            return;
        }

        Cursor agreed = listing.Tips.ToCursor(Setup.Topic);
        _search.Begin(agreed, listing.Tips.Shown.Select(shown => (shown.From, shown.Tip.Batch.Slot, shown.Tip.Epoch == Setup.Committee.Epoch)));
        if (!IsOver)
        {
            BeginReceiving(agreed, this);
        }
    }

    /// <summary>Whether a witness that has not listed its tips yet is still worth waiting for.</summary>
    private bool IsInGrace(TipListing listing)
    {
        long nowMs = Calls.NowMs;
        _graceEndMs ??= nowMs + Math.Clamp(nowMs - (_askedAtMs ?? nowMs), GraceMinMs, GraceMaxMs);
        return nowMs < _graceEndMs && !listing.HasAskedAll;
    }

    private void ReadOn(Receiver receiver)
    {
        _search.OnTick(Calls.NowMs, receiver.Role);
        if (_search.Server is { } server && Setup.Committee.Set.Contains(server))
        {
            receiver.Serving.Prefer(server);
        }

        if (!IsOver)
        {
            receiver.OnTick();
        }
    }
}
