using Bft.Protocol.Membership;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

// What a search for the topic's end adds to a subscription from "latest". Rule R9.
internal sealed partial class ReceiverDriver
{
    /// <summary>After n − f lists, the other witnesses get as long again as those took, within these limits.</summary>
    private const long GraceMinMs = 250;

    private const long GraceMaxMs = 1000;

    private readonly EndSearch? _search;
    private WitnessSet _failedToList;
    private long? _askedAt;
    private long? _graceEnd;

    public PurgeWatch Purges => _purges;

    /// <summary>The result of a search for the end. It is set before <see cref="IReceiverOutputs.Started"/> is called.</summary>
    public TopicEnd? FoundEnd => _search?.Result;

    private bool IsQuorumSearch => _search is not null && _options.RequireQuorum;

    /// <summary>R11: such a search reads nothing, and only watches the tips until enough lists are covered.</summary>
    private void TryEndByQuorum()
    {
        if (_latest!.FindQuorumEnd(_topic) is { } end)
        {
            _search!.Begin(end, []);
            TryReportEnd();
        }
    }

    /// <summary>Whether a witness that has not listed its tips yet is still worth waiting for.</summary>
    private bool IsAwaitingLastLists()
    {
        _graceEnd ??= _nowMs + Math.Clamp(_nowMs - (_askedAt ?? _nowMs), GraceMinMs, GraceMaxMs);
        return _nowMs < _graceEnd && !_committee.Members.All(witness => _latest!.HasAllOf(witness) || _failedToList.Contains(witness));
    }

    /// <summary>Returns true if the lists agree, so that nothing has to be read.</summary>
    private bool TryEndAtOnce(LatestTips lists, Cursor agreed)
    {
        _search!.Begin(agreed, lists.Shown.Select(shown => (shown.From, shown.Tip.Batch.Slot, shown.Tip.Epoch == _committee.Epoch)));
        return TryReportEnd();
    }

    /// <summary>Lets the witness serve whose turn it is. Returns true when the search is over.</summary>
    private bool OnSearchTick()
    {
        _search!.OnTick(_nowMs, _role!);
        if (_search.Claimant is { } claimant && _committee.Set.Contains(claimant))
        {
            _next = claimant;
            if (_serving.Witness is { } serving && serving != claimant)
            {
                Close(_serving, reason: null);
            }
        }

        return TryReportEnd();
    }

    /// <summary>A search reads only to hand over. A reader that has stopped gives its application nothing more (R12).</summary>
    private void Discard(VerifiedBatch batch)
    {
        _search?.OnDelivered(batch.Reference.Slot, batch.Body.Length);
        batch.BodyOwner?.Dispose();
    }

    private bool TryReportEnd()
    {
        if (FoundEnd is { } end)
        {
            _outputs.Started(end.Positions);
        }

        return FoundEnd is not null;
    }
}
