using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A stream whose floor is being decided (S2).</summary>
internal sealed class DeletionPlan(StreamLog log)
{
    private readonly StreamIndex _index = log.Index;
    private long _next = log.Index.CertificateFor(log.Planned.Floor);
    private long _lowest = log.Index.CertificateFor(log.Planned.First);
    private Sequence _floor = log.Planned.Floor;
    private Sequence _first = log.Planned.First;
    private long _freed;

    public StreamLog Log => log;

    /// <summary>When the lowest range whose bodies are kept was stored; null when none is.</summary>
    public long? OldestAt => _floor < _index.End ? _index.Certificates[_next].StoredAt : null;

    /// <summary>The same of the lowest range without bodies; but the one right below the floor keeps statements and certificate, whatever their age: they prove the floor.</summary>
    public long? HistoryAt => _lowest < _index.Certificates.Count && EndOf(_lowest) < _floor ? _index.Certificates[_lowest].StoredAt : null;

    /// <summary>The slot above the range that <see cref="DeleteHistory"/> would delete.</summary>
    public Sequence HistoryEnd => EndOf(_lowest);

    /// <summary>The slot above the range that <see cref="DeleteRange"/> would delete.</summary>
    public Sequence BodiesEnd => EndOf(_next);

    /// <summary>The bytes of the bodies that are left.</summary>
    public long BodyBytes { get; private set; } = log.BodyBytes;

    /// <summary>What was decided.</summary>
    public Deletion Deletion
    {
        get
        {
            // A range of empty bodies is deleted too.
            bool isDeleted = _floor > log.Planned.Floor || _first > log.Planned.First;
            return new Deletion(log, _floor, _first, isDeleted ? Math.Max(_freed, 1) : 0);
        }
    }

    /// <summary>Of the bodies in the lowest range whose bodies are kept; there is one.</summary>
    public long OldestBytes => _index.BodyBytes(_floor, EndOf(_next));

    /// <summary>A peer can neither copy a damaged range nor skip it while it is kept, so such history does not wait for the peers.</summary>
    public bool IsHistoryDamaged(StoreDamages damages) => damages.IsAnyIn(log.Header.Id, _first, _floor.Preceding);

    /// <summary>The same holds for the bodies that <see cref="DeleteRange"/> would delete.</summary>
    public bool AreBodiesDamaged(StoreDamages damages) => damages.IsAnyIn(log.Header.Id, _floor, BodiesEnd.Preceding);

    /// <returns>Bytes of the bodies.</returns>
    public long DeleteRange()
    {
        long bytes = OldestBytes;
        _floor = EndOf(_next);
        _next++;
        _freed += bytes;
        BodyBytes -= bytes;
        return bytes;
    }

    public void DeleteHistory()
    {
        Sequence end = EndOf(_lowest);
        _freed += _index.Certificates[_lowest].Position.Length + ((long)(end.Value - _first.Value) * log.StatementLength);
        _first = end;
        _lowest++;
    }

    /// <summary>One above the slots of a range.</summary>
    private Sequence EndOf(long range) => new Sequence(_index.Certificates[range].Top).Following;
}
