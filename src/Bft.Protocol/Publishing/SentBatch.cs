using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Publishing;

/// <summary>A batch of ours that is not covered yet, or lies above one that is not.</summary>
internal sealed class SentBatch(VerifiedBatch batch)
{
    private SortedDictionary<WitnessIndex, BatchRefused>? _refusedBy; // for good; one reason each
    private bool _isRefused;

    public VerifiedBatch Batch { get; } = batch;

    /// <summary>When it was first allowed to leave, in ticks; null while its journal record is not durable.</summary>
    public long? DurableAt { get; set; }

    public WitnessSet Acked { get; set; }

    /// <summary>The certificate that covers it; null until there is one.</summary>
    public VerifiedCertificate? Covering { get; set; }

    /// <summary>E9: a certificate of an earlier epoch for this batch, which waits until f + 1 members show its slot.</summary>
    public VerifiedCertificate? Unconfirmed { get; set; }

    /// <summary>The committee has changed, so what the old members said counts no more.</summary>
    public void ForgetAnswers() => (Acked, _refusedBy) = (WitnessSet.Empty, null);

    public bool IsOwedTo(WitnessIndex witness) => DurableAt is not null && Covering is null && !Acked.Contains(witness);

    /// <summary>P6: a witness refuses it for good.</summary>
    /// <returns>The reason that most gave, once so many refused that a correct one did; null before, and after it was told.</returns>
    /// <remarks>
    /// Up to f of these witnesses may lie. A reason that the topic's owner can cause comes first, so that its witness cannot
    /// make a responder believe that its own key has failed.
    /// </remarks>
    public BatchRefused? OnRefused(WitnessIndex witness, Refusal refusal, int enough)
    {
        _refusedBy ??= [];
        _refusedBy[witness] = new BatchRefused(Batch.Sequence, refusal.Reason) { Limit = refusal.Limit };
        if (_isRefused || _refusedBy.Count < enough)
        {
            return null;
        }

        _isRefused = true;
        return _refusedBy.Values.CountBy(given => given)
            .OrderByDescending(votes => votes.Key.Reason == RefusalReason.NotAllowed || votes.Key.Limit.IsForGuests())
            .ThenByDescending(votes => votes.Value).ThenBy(votes => votes.Key.Reason).First().Key;
    }
}
