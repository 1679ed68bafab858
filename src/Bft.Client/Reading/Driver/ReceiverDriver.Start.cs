using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

// Where a subscription starts, and whether it may go on from there.
internal sealed partial class ReceiverDriver
{
    private readonly ulong _seenPurge;
    private readonly PositionGuard _guard;

    public bool IsAfterRestore => _committee.Restores is [_, ..];

    private PositionCheck Positions => field ??= new PositionCheck(_committee.Size);

    /// <summary>B6: the reader has dropped its positions in the streams that a lost purge has brought back.</summary>
    private bool MayBeRepeat(BatchStatement batch) => _cursor?.MayBeRepeat(batch.Header.Id, batch.Sequence) == true
        || (_seenPurge > 0 && batch.Header.Incarnation.Counter <= _seenPurge);

    private void CheckPositions(WitnessIndex listed)
    {
        bool isPurged = PositionCheck.IsPurged(_purges.Counter, _seenPurge, IsAfterRestore);
        if (Positions.OnListed(listed, stream => _role!.ListedTipOf(listed, stream), isPurged) is not [_, ..] lost)
        {
            return;
        }

        _guard.OnAhead(Array.FindAll(lost, batch => Positions.IsOpen(batch.Stream)));
        if (_guard.Stop is { } stop)
        {
            _outputs.Stopped(stop);
        }
        else if (!(IsAfterRestore && _cursor?.TryNoteLoss(lost) == false))
        {
            _outputs.Notify(new PositionBeyondEnd(_topic, lost) { IsAfterRestore = IsAfterRestore });
        }
    }

    private void ReportGaps()
    {
        foreach (Skipped skipped in _effects.Skipped)
        {
            SlotsSkipped gap = new(skipped.Stream, skipped.First, skipped.Floor) { IsLost = skipped.IsLost };
            _guard.OnGap(gap, _committee.Restores.Count);
            if (_guard.Stop is { } stop)
            {
                _outputs.Stopped(stop);
                return;
            }

            _outputs.Notify(gap);
        }
    }

    /// <summary>Whether a watched witness takes too long over the tips that say where "from now on" is.</summary>
    private bool IsListLate(WitnessIndex witness) =>
        !_latest!.HasAllOf(witness) && _watched.LinkOf(witness) is { } link && !link.IsProgressing(_nowMs)
        && link.AgeAt(_nowMs) > _options.SilenceMax.TotalMilliseconds + (_tipMs * _latest.CountOf(witness));

    private void TryBegin()
    {
        if (!IsQuorumSearch && _latest is { IsComplete: true } latest && (_search is null || !IsAwaitingLastLists()))
        {
            _latest = null;
            Cursor start = latest.ToCursor(_topic);
            if (_search is null)
            {
                _outputs.Started(start);
            }
            else if (TryEndAtOnce(latest, start))
            {
                return;
            }

            Begin(start);
            foreach ((WitnessIndex from, QuorumCertificate tip) in latest.Shown)
            {
                PassOnTip(from, tip, isListed: latest.IsOfPresentCall(from, tip.Batch.Stream));
            }

            foreach (WitnessIndex gone in _committee.Members.Where(witness => _watched.LinkOf(witness) is null))
            {
                _role!.OnUnwatched(gone);
            }
        }
    }

    private void Begin(Cursor start)
    {
        BatchVerifier batches = new(_committee.Cluster, _committee.Limits, _scheme);
        _role = new ReceiverRole(_committee, batches, start, ReceiverOptions.Default with
        {
            BufferedBytesMax = (2 * _options.QueueBytesMax) + _committee.Limits.BatchBytesMax,
            BatchOverheadBytes = BatchOverhead,
            RequireQuorum = _options.RequireQuorum,
        });
        foreach ((StreamId stream, CursorPosition end) in (_options.KnownEnd ?? new Cursor(_topic)).Positions)
        {
            if (end.Next > start.PositionOf(stream).Next)
            {
                _role.OnKnownStored(new Slot(stream, end.Next.Preceding));
            }
        }
    }

    private StartFrame StartOf(Cursor cursor)
    {
        IEnumerable<Slot> wanted = cursor.Positions.Select(position => new Slot(position.Key, position.Value.Next));
        if (cursor.Positions.Count > FrameLimits.CursorsMax)
        {
            // Of the others all comes again that is kept, and is passed over here: the least where least was published.
            wanted = wanted.OrderByDescending(slot => slot.Sequence).Take(FrameLimits.CursorsMax);
        }

        Slot[] slots = [.. wanted];
        return new StartFrame(_topic, slots.Length > 0 ? StartPosition.Cursor : StartPosition.Earliest, slots, WithBodies: true) { Subjects = Filter };
    }

    /// <summary>R12, M3: a saved position does not pass withheld dead letters, because its reader may get the right later.</summary>
    private bool IsStoppedAt(VerifiedBatch batch)
    {
        if (batch.IsWithheld && _guard.Stop is null)
        {
            _guard.OnWithheld(new SlotsSkipped(batch.Reference.Stream, batch.Sequence, batch.Sequence.Following) { IsWithheld = true });
            if (_guard.Stop is { } stop)
            {
                _outputs.Stopped(stop);
            }
        }

        return _guard.Stop is not null;
    }
}
