using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>
/// One member of a consumer group, as a pure state machine: which partitions it works on, where it reads, and which
/// records it stores. It has no thread, clock or connection, so the simulator runs the same code.
/// </summary>
/// <remarks>
/// There is no leader. A member takes a partition that is assigned to it once no live member holds it, and gives one up
/// once its running jobs have ended. A consumer without a group is a member that holds everything.
/// </remarks>
internal sealed class WorkQueue
{
    public const long HeartbeatMs = 2000;

    /// <summary>A newcomer waits this long for members that it knows only from history, because they answer at once.</summary>
    private const long SettleMs = 1000;

    private readonly ulong _run;
    private readonly bool _isGroup;
    private readonly GroupView _view;
    private readonly OffsetTable _seen = new(); // what earlier readings have passed, in the partitions that are held
    private readonly Dictionary<StreamId, Offset> _read = []; // where the present reading is; bound: the topic's streams
    private StreamId? _self;
    private long _joinedAtMs;
    private long _heardSelfAtMs;
    private long _recordedAtMs = long.MinValue / 2;
    private ulong _held;
    private ulong _leaving; // held, but assigned to another member
    private long _nowMs;

    /// <param name="run">A random number for this process.</param>
    /// <param name="limits">The limits.</param>
    /// <param name="isGroup">Whether there may be other members.</param>
    /// <param name="saved">For a consumer without a group, the last record of its previous run.</param>
    public WorkQueue(ulong run, QueueLimits limits, bool isGroup, GroupRecord? saved = null)
    {
        (_run, _isGroup, _view) = (run, isGroup, new GroupView(run));
        Jobs = new JobScheduler(limits, _view);
        if (saved is not null)
        {
            _view.Inherit(saved);
        }

        Take(isGroup ? 0 : Partitions.All);
    }

    public JobScheduler Jobs { get; }

    /// <summary>Changes whenever the host must read the topic again from <see cref="Start"/>. It is 0 before the first time.</summary>
    public int Reading { get; private set; }

    /// <summary>Where the present reading begins in each stream. Other streams are read from their beginning.</summary>
    public IReadOnlyDictionary<StreamId, Offset> Start { get; private set; } = new Dictionary<StreamId, Offset>();

    /// <summary>A member that does not hear itself stops well before the others declare it dead.</summary>
    private bool IsPaused => _isGroup && (_self is null || _nowMs - _heardSelfAtMs > GroupView.SilenceMs / 2);

    /// <summary>Tells whether the host should decode this message and pass it to <see cref="OnRead"/> as a job.</summary>
    public bool Wants(MessagePosition position, int partition) =>
        (_held & ~_leaving & Partitions.Bit(partition)) != 0 && !_seen.Covers(position, partition) && !_view.Done.Covers(position, partition);

    /// <summary>The present reading has passed a message, or a gap that retention left.</summary>
    /// <param name="stream">The stream.</param>
    /// <param name="after">The offset after the message or gap.</param>
    /// <param name="job">The job, if the message is one that <see cref="Wants"/> asked for.</param>
    public void OnRead(StreamId stream, Offset after, QueuedJob? job = null)
    {
        _read[stream] = Offset.Max(_read.GetValueOrDefault(stream), after);
        Jobs.HasNews |= _held != 0;
        if (job is not null)
        {
            Jobs.Add(job);
        }
    }

    /// <inheritdoc cref="GroupView.OnRecord"/>
    public void OnRecord(StreamId from, GroupRecord record, bool isLive)
    {
        Jobs.HasNews |= _view.OnRecord(from, record, isLive, _nowMs);
        if (record.Run == _run)
        {
            _joinedAtMs = IsPaused ? _nowMs : _joinedAtMs;
            (_self, _heardSelfAtMs) = (from, _nowMs);
        }
    }

    public QueuedJob? TryTake() => IsPaused ? null : Jobs.TryTake(_held & ~_leaving, _nowMs);

    public void OnTick(long nowMs)
    {
        _nowMs = nowMs;
        Jobs.OnTick(nowMs);
        if (!_isGroup || IsPaused)
        {
            return;
        }

        _view.DropSilent(nowMs);
        ulong assigned = Partitions.AssignedTo(_self!.Value, _view.Live);
        Leave(_held & ~assigned & ~_leaving);
        Release(_leaving == 0 ? 0 : _leaving & ~Jobs.Busy(_leaving));
        if (!_view.HasUnheard || nowMs - _joinedAtMs >= SettleMs)
        {
            Take(assigned & ~_held & ~_view.HeldByOthers);
        }
    }

    /// <summary>Returns the record to store next, or null. The host stores one at a time and then calls <see cref="OnStored"/>.</summary>
    public byte[]? TryTakeRecord() =>
        Jobs.StoredRecord == Jobs.NextRecord - 1 && (Jobs.HasNews || (_isGroup && _nowMs - _recordedAtMs >= HeartbeatMs)) ? Record(isLeaving: false) : null;

    public void OnStored() => Jobs.StoredRecord = Jobs.NextRecord - 1;

    /// <summary>Gives up all partitions and returns the last record, which marks only what was really delivered.</summary>
    public byte[] End()
    {
        Release(_held);
        return Record(isLeaving: true);
    }

    private byte[] Record(bool isLeaving)
    {
        RaiseDone(_held);
        foreach (MessagePosition done in _view.Attempts.Where(job => _view.Done.Covers(job.Key, job.Value.Partition)).Select(job => job.Key).ToArray())
        {
            _view.Attempts.Remove(done);
        }

        OffsetTable started = new();
        started.Merge(_view.Started, above: _view.Done);
        started.Merge(Jobs.Leases, above: _view.Done);
        (Jobs.HasNews, _recordedAtMs) = (false, _nowMs);
        Jobs.NextRecord++;
        return new GroupRecord(_run, isLeaving, _held, _view.Done, started, _view.Attempts).Encode();
    }

    /// <summary>A partition is done up to its first unfinished job, or else as far as it was read.</summary>
    private void RaiseDone(ulong partitions)
    {
        foreach (StreamId stream in _read.Keys.Union(_seen.Streams))
        {
            foreach (int partition in Partitions.In(partitions))
            {
                // Since a partition began to leave, the reading has passed over its jobs.
                Offset read = (_leaving & Partitions.Bit(partition)) == 0 ? _read.GetValueOrDefault(stream) : default;
                _view.Done.Raise(stream, partition, Jobs.Pending.FirstOf(stream, partition) is { } first
                    ? Offset.Before(first.Position)
                    : Offset.Max(read, _seen[stream, partition]));
            }
        }
    }

    private void RememberReading(ulong partitions)
    {
        foreach ((StreamId stream, Offset read) in _read)
        {
            foreach (int partition in Partitions.In(partitions))
            {
                _seen.Raise(stream, partition, read);
            }
        }
    }

    private void Leave(ulong partitions)
    {
        if (partitions != 0)
        {
            RememberReading(partitions);
            _leaving |= partitions;
        }
    }

    private void Release(ulong partitions)
    {
        if (partitions == 0)
        {
            return;
        }

        RaiseDone(partitions);
        Jobs.Release(partitions);
        foreach (int partition in Partitions.In(partitions))
        {
            _seen.Clear(partition);
        }

        (_held, _leaving, Jobs.HasNews) = (_held & ~partitions, _leaving & ~partitions, true);
    }

    /// <summary>The reading has passed over the jobs of new partitions, so it begins again at the lowest progress.</summary>
    private void Take(ulong partitions)
    {
        if (partitions == 0)
        {
            return;
        }

        RememberReading(_held & ~_leaving);
        _read.Clear();
        _held |= partitions;
        Start = _view.Done.Streams.Union(_seen.Streams).ToDictionary(stream => stream, stream => Partitions.In(_held & ~_leaving)
            .Select(partition => Offset.Max(_seen[stream, partition], _view.Done[stream, partition]))
            .Aggregate((lowest, next) => next < lowest ? next : lowest));
        Reading++;
        Jobs.HasNews |= _isGroup;
    }
}
