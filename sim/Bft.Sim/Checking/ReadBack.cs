using Bft.Node;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Sim;

/// <summary>Reads every statement, body and certificate of a stored stream, and verifies them independently.</summary>
internal sealed class ReadBack(RunFacts facts)
{
    /// <summary>Says what is wrong with a stream, or returns null.</summary>
    /// <param name="log">The stream.</param>
    /// <param name="mayBeDamaged">A read may fail. A read that succeeds must still give the right bytes.</param>
    public string? FindFault(StreamLog log, bool mayBeDamaged)
    {
        List<Func<string?>> reads = [];
        Dictionary<Sequence, BatchRef> chain = [];
        if (log.Tip is { } tip)
        {
            chain[tip.Sequence] = tip;
            reads.Add(() => Tip(log, tip, mayBeDamaged));
        }

        // From the tip downwards, because each statement names the batch below it.
        for (Sequence above = log.End; above > log.FirstKept; above = above.Preceding)
        {
            Sequence slot = above.Preceding;
            if (log.HasStatement(slot))
            {
                reads.Add(() => Batch(log, slot, chain) ?? Certificate(log, slot, chain));
            }
        }

        if (!log.Floor.IsFirst)
        {
            reads.Add(() => FloorProof(log));
        }

        foreach (VerifiedStatement statement in log.RecordedAboveTip())
        {
            reads.Add(() => Uncertified(log, statement, mayBeDamaged));
        }

        return reads.Select(read => Try(read, mayBeDamaged)).FirstOrDefault(fault => fault is not null);
    }

    private string? Uncertified(StreamLog log, VerifiedStatement statement, bool mayBeDamaged)
    {
        // Below an accepted floor a statement is recorded without its body (S3).
        if (statement.Sequence < log.Planned.Floor || log.Bodiless.Pass(statement.Sequence) > statement.Sequence
            || log.FindAboveTip(statement.Sequence, statement.Digest) is not { Body: var place })
        {
            return null;
        }

        byte[] body = new byte[place.Length];
        return log.TryRead(place, body) ? Stores(facts.Verify.Body(statement.Statement.Bytes.Span, body))
            : mayBeDamaged ? null
            : $"cannot read the body of {statement.Reference}";
    }

    private static string? Try(Func<string?> read, bool mayBeDamaged)
    {
        try
        {
            return read();
        }
        catch (StoreDamageException damage)
        {
            return mayBeDamaged ? null : $"cannot read what it stores: {damage.Message}";
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return $"throws {error.GetType().Name} when it reads what it stores: {error.Message}";
        }
    }

    private string? Tip(StreamLog log, BatchRef tip, bool mayBeDamaged)
    {
        if (!log.TryReadTip(out VerifiedCertificate? certificate))
        {
            return mayBeDamaged ? null : $"cannot read the certificate of its tip {tip}";
        }

        ReadOnlySpan<byte> bytes = certificate.Certificate.Bytes.Span;
        return Stores(facts.Verify.Certificate(bytes))
            ?? (facts.Sightings.Certificate(bytes)!.Batch == tip && log.End == tip.Sequence.Following
                ? null
                : $"has the tip {tip} with a certificate of another batch");
    }

    private string? Batch(StreamLog log, Sequence slot, Dictionary<Sequence, BatchRef> chain)
    {
        SignedStatement original = log.ReadStatement(slot);
        if (facts.Verify.Original(original) is { } forged)
        {
            return Stores(forged);
        }

        SeenStatement statement = facts.Sightings.Statement(original.Bytes.Span)!;
        chain.TryAdd(slot, statement.Batch);
        if (statement.Batch.Slot != new Slot(log.Header.Id, slot) || chain[slot] != statement.Batch)
        {
            return $"stores {statement.Batch} in slot {slot}, where its tip leads to {chain[slot]}";
        }

        if (statement.Previous is { } previous)
        {
            chain[previous.Sequence] = previous;
        }

        if (!log.HasBody(slot))
        {
            return null;
        }

        byte[] body = new byte[log.BodyLength(slot)];
        log.ReadBody(slot, body);
        return Stores(facts.Verify.Body(statement, body));
    }

    /// <summary>S1: the certificates that a witness keeps cover every slot that it keeps.</summary>
    private string? Certificate(StreamLog log, Sequence slot, Dictionary<Sequence, BatchRef> chain)
    {
        if (log.RangeFrom(slot) is not { } range)
        {
            return $"has no certificate for {chain[slot]}";
        }

        ReadOnlySpan<byte> bytes = log.ReadCertificate(range).Span;
        if (facts.Verify.Certificate(bytes) is { } forged)
        {
            return Stores(forged);
        }

        SeenCertificate certificate = facts.Sightings.Certificate(bytes)!;
        bool covers = certificate.Base <= slot.Value && certificate.Batch.Sequence == range.To && range.To >= slot
            && chain.GetValueOrDefault(range.To, certificate.Batch) == certificate.Batch;
        return covers ? null : $"serves {chain[slot]} with a certificate of {certificate.Batch}, which does not cover it";
    }

    private string? FloorProof(StreamLog log)
    {
        ReadOnlySpan<byte> bytes = log.ReadFloorCertificate(log.Floor).Span;
        return Stores(facts.Verify.Certificate(bytes))
            ?? (facts.Sightings.Certificate(bytes)!.Batch is var proof
                && proof.Stream == log.Header.Id && proof.Sequence.Following >= log.Floor
                ? null
                : $"proves its floor {log.Floor} with a certificate of {proof} (R4)");
    }

    private static string? Stores(string? forgery) => forgery is null ? null : $"stores {forgery}";
}
