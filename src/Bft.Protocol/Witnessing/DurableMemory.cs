using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Witnessing;

/// <summary>What a witness remembers over a restart: the records of its journal rebuild it (W9), and a checkpoint holds it (S2).</summary>
internal sealed class DurableMemory
{
    private readonly KnownStreams _streams;
    private readonly Incarnations _incarnations;
    private readonly Recall _recall;
    private readonly Offenders _offenders;
    private readonly Succession _succession;
    private readonly Releases _releases;

    internal DurableMemory(
        KnownStreams streams, Incarnations incarnations, Recall recall, Offenders offenders, Succession succession, Releases releases)
    {
        _releases = releases;
        _succession = succession;
        _streams = streams;
        _incarnations = incarnations;
        _recall = recall;
        _offenders = offenders;
    }

    /// <summary>W9: a run's record is replayed.</summary>
    /// <param name="run">The run.</param>
    /// <param name="mark">The commit of the record; or, when the run is over, the last one of it that was replayed.</param>
    /// <param name="isOver">From a checkpoint (S2): the records that follow are not of this run.</param>
    public void RestoreRun(Run run, Mark mark, bool isOver = false) => _recall.RestoreRun(run, mark, isOver);

    /// <summary>W9: any record of the run replayed last; called for each, in order.</summary>
    public void RestoreMark(Mark mark) => _recall.RestoreMark(mark);

    /// <summary>W9: a peer's root is replayed.</summary>
    public void RestorePeerRoot(AckBundle bundle)
    {
        ArgumentNullException.ThrowIfNull(bundle);
        _recall.RestoreRoot(bundle);
    }

    /// <summary>W9: the record that memory was lost is replayed.</summary>
    public void RestoreLostMemory(LostMemoryRecord record)
    {
        ArgumentNullException.ThrowIfNull(record);
        _recall.RestoreLostMemory(record);
    }

    /// <summary>W9: a name for the run that begins now, once all is restored; above all that are remembered.</summary>
    /// <param name="nowMs">The clock. Unit: milliseconds since 1970.</param>
    /// <param name="random">Sixteen random bits.</param>
    public Run NextRun(long nowMs, ushort random) => _recall.NextRun(nowMs, random);

    /// <summary>W9: a batch record is replayed.</summary>
    public void RestoreBatch(VerifiedStatement statement, Sequence? ackBase)
    {
        ArgumentNullException.ThrowIfNull(statement);
        StreamWitness witness = _streams.For(statement.Reference.Stream).Witness;
        witness.RestoreBatch(statement, ackBase);
        if (ackBase is not null)
        {
            _incarnations.Join(witness);
            witness.ListedIn!.OnAck(witness);
        }
    }

    /// <summary>W11: the record of a retirement is replayed.</summary>
    public void RestoreRetired(StreamHeader header)
    {
        ArgumentNullException.ThrowIfNull(header);
        _incarnations.RestoreRetired(header, _streams.Find(header.Id)?.Witness);
    }

    /// <summary>S2: a stream of a checkpoint is replayed: all up to its tip is stored. What stands above it follows.</summary>
    /// <param name="header">The stream.</param>
    /// <param name="tip">Its stored tip; null while nothing is stored.</param>
    /// <param name="isTipSigned">The tip's statement is here, and its publisher's signature was verified.</param>
    public void RestoreStream(StreamHeader header, BatchRef? tip, bool isTipSigned)
    {
        ArgumentNullException.ThrowIfNull(header);
        _streams.For(header.Id).Witness.RestoreTip(header, tip, isTipSigned);
    }

    /// <summary>W11, S2: a list of a checkpoint is replayed, after its streams.</summary>
    public void RestoreIncarnations(IncarnationsRecord record)
    {
        ArgumentNullException.ThrowIfNull(record);
        _incarnations.Restore(record, id => _streams.Find(id)?.Witness);
    }

    /// <summary>S3: a jump is replayed.</summary>
    public void RestoreJump(StreamHeader header, VerifiedCertificate certificate, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(header);
        ArgumentNullException.ThrowIfNull(certificate);
        _streams.For(header.Id).Witness.RestoreJump(header, certificate, effects);
    }

    /// <summary>The newest epoch for which the take-over is durable, for those who check.</summary>
    internal Epoch TakenOver => _succession.DurableLevel;

    /// <summary>S2: what a checkpoint has to hold beside streams and evidence.</summary>
    public IEnumerable<WitnessRecord> Remembered() =>
    [
        .. _succession.Remembered(), .. _incarnations.Remembered(), .. _incarnations.RememberedMarks(_streams.Committee.Cluster),
        .. _releases.Remembered(),
#if PLANTED
        .. Crypto.Planted.Is("purge-not-in-checkpoint") ? [] : RememberedPurges(),
#else
        .. RememberedPurges(),
#endif
        .. _recall.Remembered(),
    ];

    private IEnumerable<WitnessRecord> RememberedPurges() =>
        _streams.Purged.From(0).Chunk(PurgeRecord.MarksMax).Select(marks => new PurgeRecord(marks));

    /// <summary>Replays a record about a change of committee.</summary>
    /// <exception cref="ArgumentException">The record is of another kind.</exception>
    public void Restore(WitnessRecord record)
    {
        switch (record)
        {
            case ChainRecord chain:
                _succession.MoveTo(chain.Committee);
                break;
            case VotesRecord votes:
                _succession.RestoreVotes(votes.Votes);
                break;
            case BallotRecord ballot:
                _succession.Ballot.Restore(ballot);
                break;
            case TakenOverRecord takenOver:
                _succession.RestoreTakenOver(takenOver.Epoch);
                break;
            case KeptRecord kept:
                _streams.Find(kept.Batch.Stream)?.Witness.KeptSlots.RestoreKept(kept.Batch);
                break;
            case BarredRecord barred:
                _incarnations.RestoreBarred(barred.Header);
                break;
            case ReservedRecord { Original: var original }:
                _streams.For(original.Reference.Stream).Witness.KeptSlots.RestoreReserved(original);
                break;
            case SetAsideRecord { Tip: var tip }:
                _streams.For(tip.Stream).Witness.SetAsideUpTo(tip, effects: null);
                break;
            case ForgottenMarkRecord mark:
                _incarnations.RestoreForgotten(mark.Header);
                break;
            default:
                throw new ArgumentException($"{record} is not about a change of committee.", nameof(record));
        }
    }

    /// <summary>W12: a release or a grant is replayed.</summary>
    internal void RestoreRelease(ReleaseRecord record) => _releases.Restore(record);

    /// <summary>W11: a release before 0.3.0 forgot a retired stream.</summary>
    public void RestoreForgotten(StreamId stream)
    {
        if (_streams.Find(stream)?.Witness.Header is { } header)
        {
            _incarnations.RestoreForgotten(header);
        }

        _streams.Forget(stream);
    }

    /// <summary>W9: a certificate record is replayed. False when the bodies that it covers were not: the journal contradicts itself.</summary>
    public bool RestoreCertificate(VerifiedCertificate certificate, WitnessEffects effects)
    {
        ArgumentNullException.ThrowIfNull(certificate);
        _ = _recall.See(certificate, header: null); // what was replayed is remembered
        return _streams.For(certificate.Batch.Stream).Witness.RestoreCertificate(certificate, effects);
    }

    /// <summary>W9: evidence is replayed.</summary>
    public void RestoreEvidence(VerifiedEvidence evidence)
    {
        ArgumentNullException.ThrowIfNull(evidence);
        _offenders.Restore(evidence);
        if (evidence.Witness is null)
        {
            _streams.Find(evidence.Slot.Stream)?.Witness.RestoreEvidence();
        }
    }
}
