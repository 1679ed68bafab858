using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness knows of one slot above its stored tip.</summary>
internal sealed class SlotState
{
    private static readonly Dictionary<Digest, VerifiedStatement> None = [];

    // Null in almost all slots. A liar can put its whole share into one, so these are not lists.
    private Dictionary<Digest, VerifiedStatement>? _kept; // bound: the shares of E6
    private Dictionary<Digest, VerifiedStatement>? _reserved; // bound: the same
    private bool _owesConflict; // W3: another batch came before the ack was durable; the answer leaves with the ack

    /// <summary>The batch that I acked here; never changes (W3).</summary>
    public VerifiedStatement? Acked { get; set; }

    public Sequence AckBase { get; set; }

    /// <summary>The ack as signed: only once its record is durable, so that whatever shows an ack takes it from here (W1).</summary>
    public VerifiedAck? Ack { get; private set; }

    /// <summary>What a certificate covers here (W5), once the statements from the certificate down to here are known.</summary>
    public Digest? Covered { get; set; }

    /// <summary>W5: another batch than this is covered here, or was when its body was stored (the certificate may have been lost in a crash).</summary>
    public bool IsClosedTo(Digest digest) => Covered is { } covered ? covered != digest : IsFetchedRecorded && Fetched!.Digest != digest;

    /// <summary>The lowest slot that a certificate reaches through this one.</summary>
    public Sequence CoveredFrom { get; set; }

    /// <summary>A certificate for the batch of this very slot.</summary>
    public VerifiedCertificate? Certificate { get; set; }

    /// <summary>The statement of the covered batch when it is not the one I acked.</summary>
    public VerifiedStatement? Fetched { get; set; }

    /// <summary>The covered batch is recorded, without an ack.</summary>
    public bool IsFetchedRecorded { get; set; }

    /// <summary>A batch that waits for its predecessor (W4).</summary>
    public VerifiedBatch? Held { get; set; }

    /// <summary>The first statement of the publisher seen for this slot.</summary>
    public VerifiedStatement? Original => Acked ?? Fetched ?? Held?.Statement ?? _kept?.Values.FirstOrDefault() ?? _reserved?.Values.FirstOrDefault();

    /// <summary>E6: the recorded batches that an earlier committee may have certified here. More than one prove the publisher faulty.</summary>
    public IReadOnlyCollection<VerifiedStatement> Kept => (_kept ?? None).Values;

    public VerifiedStatement? OnlyKept => _kept?.Count == 1 ? Kept.First() : null;

    /// <summary>E6: like <see cref="Kept"/>, but only the originals of these batches are recorded.</summary>
    public IReadOnlyCollection<VerifiedStatement> Reserved => (_reserved ?? None).Values;

    /// <summary>E7: the ack was given in an earlier epoch, and has not been renewed.</summary>
    public bool IsAckOld { get; set; }

    /// <summary>The covered batch's body is in the journal.</summary>
    public bool IsCoveredRecorded => Covered is { } covered && (Acked?.Digest == covered || IsFetchedRecorded || KeptOf(covered) is not null);

    /// <summary>The statement with this digest, if it is here.</summary>
    public VerifiedStatement? StatementOf(Digest digest) =>
        Acked?.Digest == digest ? Acked
        : Fetched?.Digest == digest ? Fetched
        : Held?.Digest == digest ? Held.Statement : KeptOf(digest);

    /// <summary>The statement with this digest, if its body is in the journal.</summary>
    public VerifiedStatement? RecordedOf(Digest digest) =>
        Acked?.Digest == digest ? Acked : IsFetchedRecorded && Fetched!.Digest == digest ? Fetched : KeptOf(digest);

    public VerifiedStatement? KeptOf(Digest digest) => _kept?.GetValueOrDefault(digest);

    public VerifiedStatement? ReservedOf(Digest digest) => _reserved?.GetValueOrDefault(digest);

    public bool KeepsOther(Digest digest) =>
        Kept.Count > (KeptOf(digest) is null ? 0 : 1) || Reserved.Count > (ReservedOf(digest) is null ? 0 : 1);

    /// <returns>False if the batch is kept or reserved already.</returns>
    public bool Reserve(VerifiedStatement original) => KeptOf(original.Digest) is null && (_reserved ??= []).TryAdd(original.Digest, original);

    /// <returns>False if the batch is kept already.</returns>
    public bool Keep(VerifiedStatement statement)
    {
        _reserved?.Remove(statement.Digest);
        return (_kept ??= []).TryAdd(statement.Digest, statement);
    }

    /// <summary>The answer to a batch for a slot that I acked before.</summary>
    public void Answer(VerifiedBatch batch, WitnessEffects effects)
    {
        bool isConflict = Acked!.Digest != batch.Digest;
        if (Ack is null)
        {
            // W1: neither a repeat nor a refusal shows an ack that is not durable; both leave by themselves when it is.
            _owesConflict |= isConflict;
            effects.Ignored.Add(IgnoreReason.NotDurableYet);
        }
        else if (isConflict)
        {
            // W3: keep the first ack (consistency rests on it) and answer with it.
            Refuse(effects);
        }
        else
        {
            // W2: a retry means that our ack may be lost. The same leaf again, and no new record.
            effects.PublisherAcks.Add(new PublisherAcks(Acked.Statement.Header, Ack.ToBundle()));
        }
    }

    /// <summary>W1: the ack's record is durable, and the ack signed.</summary>
    public void OnAckDurable(VerifiedAck ack, WitnessEffects effects)
    {
        Ack = ack;
        if (_owesConflict)
        {
            _owesConflict = false;
            Refuse(effects);
        }
    }

    /// <summary>W9: memory is lost: the ack is not shown any more.</summary>
    public void Silence() => Ack = null;

    /// <summary>W3: the answer to another batch is the one that I acked, as its publisher signed it.</summary>
    private void Refuse(WitnessEffects effects) => effects.Refusals.Add(new PublisherRefusal(
        Acked!.Statement.Header,
        new Refusal(Acked.Reference.Slot, RefusalReason.Conflict, SignedStatement.From(Acked), Ack!.ToBundle())));
}
