using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness records of a batch that it fetched to keep.</summary>
internal enum Keeping
{
    Nothing,
    Original,
    Whole,
}

/// <summary>E6: gets what the inventories name. An entry has no effect until its publisher's signature has been verified.</summary>
internal sealed class Absorption(KnownStreams streams, InventoryReader[] readers, NodeLimits limits)
{
    /// <summary>A tip usually comes by W8. After this many fetch timeouts, its batches are fetched to be kept instead.</summary>
    private const int TipTimeouts = 2;

    /// <summary>Other peers or accepted floors usually make up for a body below a tip. After this many fetch timeouts, its original is enough.</summary>
    private const int BodyTimeouts = 10;

    private readonly KeepShares _shares = new(streams.Committee.Previous!, streams, limits);
    private readonly KeepFetches _fetches = new(limits);
    private readonly DamagedStreams _damaged = new(streams, limits);
    private readonly HashSet<BatchRef> _learned = []; // bound: the batches that are kept or reserved

    /// <summary>Tells whether this witness knows a batch only from an inventory of the present take-over.</summary>
    public bool IsLearned(BatchRef batch) => _learned.Contains(batch);

    /// <summary>Drops the entries that are satisfied, and tells whether none is left.</summary>
    /// <param name="reader">The reader of the inventory.</param>
    /// <param name="entries">What it names in one stream.</param>
    /// <param name="mustStore">Whether a tip counts only when it is stored, and not when its batches are kept (E11).</param>
    public bool IsAbsorbed(InventoryReader reader, InventoryEntries entries, bool mustStore)
    {
        while (entries.Open.TryPeek(out BatchRef first) && IsHere(reader, first))
        {
            entries.Open.Dequeue();
        }

        entries.Tip = entries.Tip is { } tip && !streams.IsStored(tip) ? tip : null;
        return (entries.Open.Count == 0 && (mustStore ? entries.Tip : MissingOfTip(reader, entries)) is null)
            || (entries.Newer is { } newer && IsAbsorbed(reader, newer, mustStore));
    }

    /// <summary>R11: tells whether a tip that is absorbed is only kept, although nothing keeps this witness from storing it.</summary>
    public bool AwaitsCertificate(InventoryEntries entries, Predicate<StreamHeader> hasRoom) =>
#if PLANTED
        !Crypto.Planted.Is("take-over-only-keeps-tips") &&
#endif
        entries is { IsDamaged: false, Tip: { } tip } && !streams.IsStored(tip)
        && streams.Find(tip.Stream)?.Witness is { Header: { } header } stream
        && stream.KeptSlots.HighestNotKept(tip, isOriginalEnough: static _ => false) is null && hasRoom(header);

    /// <summary>Keeps the next batches that an inventory names in a stream, or asks its peer for them.</summary>
    public void Pursue(InventoryReader reader, InventoryEntries entries, long tick, CommitGroup open, WitnessEffects effects)
    {
        foreach (BatchRef batch in entries.Open.Take(2 * KeepFetches.PerPeerMax).Where(batch => !IsHere(reader, batch)))
        {
            if (!TryKeepOwn(reader, batch, isOfTip: false, tick, open, effects))
            {
                _fetches.Want(batch, reader.Peer, isOfTip: false, isBodyOptional: true, tick, effects);
            }
        }

        if (tick - reader.FirstHeardAt >= TipTimeouts * limits.FetchTimeoutTicks && MissingOfTip(reader, entries) is { } missing)
        {
            PursueTip(reader, missing, entries.Floor, tick, open, effects);
        }

        if (entries.IsDamaged && _damaged.Examine(entries.Stream, readers, tick) is { } tip)
        {
            streams.For(entries.Stream).Witness.SetAsideUpTo(tip, effects);
        }

        if (entries.Newer is { } newer)
        {
            newer.Floor = entries.Floor;
            Pursue(reader, newer, tick, open, effects);
        }
    }

    /// <summary>Decides what is recorded of a batch that has arrived. It is charged to one of the peers that were asked for it.</summary>
    public Keeping OnBatch(VerifiedStatement original, long tick)
    {
        if (IsKept(original.Reference))
        {
            return Keeping.Nothing;
        }

        if (Array.Exists(readers, reader => _fetches.IsAsked(reader.Peer, original.Reference, out bool isOfTip)
            && _shares.TryTake(reader.Peer, original, isOfTip, withBody: true, tick)))
        {
            Learn(original.Reference);
            return Keeping.Whole;
        }

        return Array.Exists(readers, reader => OnOriginal(reader, original, tick)) ? Keeping.Original : Keeping.Nothing;
    }

    /// <summary>Tells whether to reserve a batch whose body cannot be had from a peer.</summary>
    public bool OnOriginal(InventoryReader reader, VerifiedStatement original, long tick) =>
        _fetches.IsAsked(reader.Peer, original.Reference, out bool isOfTip) && TryReserve(reader, original, isOfTip, tick);

    public void OnFetchEnded(FetchOrder order, InventoryReader? reader, long tick) =>
        _fetches.OnEnded(order, hasFailed: reader is null || !IsHere(reader, KeepFetches.BatchOf(order)), tick);

    public void Abandon(WitnessEffects effects) => _fetches.AbandonAll(effects);

    private void PursueTip(InventoryReader reader, BatchRef batch, Sequence floor, long tick, CommitGroup open, WitnessEffects effects)
    {
        StreamWitness? stream = streams.Find(batch.Stream)?.Witness;
        if (batch.Sequence.Value >= (stream?.KeepLimit ?? 2 * (ulong)streams.Committee.Limits.WindowSlots)
            || TryKeepOwn(reader, batch, isOfTip: true, tick, open, effects))
        {
            return;
        }

        bool isBodyOptional = tick - reader.FirstHeardAt >= BodyTimeouts * limits.FetchTimeoutTicks;
        if (isBodyOptional && batch.Sequence < floor && stream?.StatementOf(batch) is { IsSigned: true } original
            && TryReserve(reader, original, isOfTip: true, tick))
        {
            stream.KeptSlots.Reserve(original, effects);
        }
        else
        {
            _fetches.Want(batch, reader.Peer, isOfTip: true, isBodyOptional, tick, effects);
        }
    }

    /// <summary>Keeps a batch whose body this witness has recorded or holds already.</summary>
    private bool TryKeepOwn(InventoryReader reader, BatchRef batch, bool isOfTip, long tick, CommitGroup open, WitnessEffects effects)
    {
        StreamWitness? stream = streams.Find(batch.Stream)?.Witness;
        if (stream?.KeptSlots.TryKeep(batch, effects) == false && stream.HeldOf(batch) is { } held
            && _shares.TryTake(reader.Peer, held.Statement, isOfTip, withBody: true, tick))
        {
            Learn(batch);
            stream.KeptSlots.Keep(held, open, effects);
        }

        return IsKept(batch);
    }

    /// <summary>A correct witness has an open batch that f + 1 members of one committee name, so it is no new padding.</summary>
    private bool IsNamedByCorrect(BatchRef batch)
    {
        WitnessSet naming = readers.Where(reader => reader.Names(batch)).Aggregate(WitnessSet.Empty, (set, reader) => set.With(reader.Peer));
        return Array.Exists([streams.Committee, streams.Committee.Previous!], committee => committee.CountIn(naming) >= committee.Size.OneCorrect);
    }

    private bool IsKept(BatchRef batch) => streams.IsStored(batch) || streams.Find(batch.Stream)?.Witness.IsKept(batch) == true;

    private bool IsReserved(BatchRef batch) => streams.Find(batch.Stream)?.Witness.IsReserved(batch) == true;

    private void Learn(BatchRef batch)
    {
        if (!IsReserved(batch) && streams.Find(batch.Stream)?.Witness.AckedAt(batch.Sequence)?.Digest != batch.Digest)
        {
            _learned.Add(batch);
        }
    }

    /// <summary>A reserved batch satisfies only the inventories of those peers from which its body cannot be had.</summary>
    private bool IsHere(InventoryReader reader, BatchRef batch) =>
        IsKept(batch) || (reader.Bodiless.Contains(batch) && IsReserved(batch)) || IsSetAside(batch);

    private bool IsSetAside(BatchRef batch) => streams.Find(batch.Stream)?.Witness.SetAside?.Sequence >= batch.Sequence;

    /// <summary>The tip's certificate may be of an earlier epoch and unconfirmed. Keeping its batches is as safe as storing them.</summary>
    private BatchRef? MissingOfTip(InventoryReader reader, InventoryEntries entries) =>
        entries.Tip is not { } tip || streams.Find(tip.Stream) is not { } stream ? entries.Tip
        : stream.Witness.KeptSlots.HighestNotKept(tip, reader.Bodiless.Contains) is { } missing && !IsSetAside(missing) ? missing
        : null;

    private bool TryReserve(InventoryReader reader, VerifiedStatement original, bool isOfTip, long tick)
    {
#if PLANTED
        if (Crypto.Planted.Is("lost-body-stops-take-over"))
        {
            return false;
        }
#endif
        if (IsKept(original.Reference))
        {
            return false;
        }

        if (!IsReserved(original.Reference) && !_shares.TryTake(reader.Peer, original, isOfTip, withBody: false, tick)
            && !IsNamedByCorrect(original.Reference))
        {
            _fetches.Pause(reader.Peer, until: tick + _shares.TakeExtra(reader.Peer));
        }

        Learn(original.Reference);
        reader.Bodiless.Add(original.Reference);
        return true;
    }
}
