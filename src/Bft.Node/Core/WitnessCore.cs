using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Drives the witness: one thread, no locks, no waiting for anything but input.</summary>
/// <remarks>
/// While commit k is flushed by the journal's thread, the records of commit k + 1 gather here; a small commit with no input behind it is flushed here. Anything that goes wrong with the journal ends
/// this thread for good: nothing is signed after it, and the process exits.
/// </remarks>
internal sealed class WitnessCore
{
    /// <summary>Largest commit that the core performs itself when nothing waits. Unit: bytes.</summary>
    private const long OwnCommitBytesMax = 256 * 1024;

    /// <summary>The peers' acks of such a commit wait so long for the publisher's certificate. For a late one, the driver's ticks set the limit.</summary>
    private const int AckDelayMs = 4;

    private readonly WitnessDriver _driver;
    private readonly CoreMailbox _mailbox;
    private readonly JournalThread _journalThread;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Thread _thread;
    private readonly TickSchedule _ticks = new();
    private readonly TimeProvider _time;
    private readonly long _origin;
    private List<CoreInput> _inputs = [];
    private long _tellAt = long.MaxValue;
    private long _tickCount;
    private long _progress;
    private long _openSince; // when the first batch of the next commit came; 0 if none has
    private long _sealedSince;
    private bool _isCommitUnderWay;
    private bool _isCertificateLate;

    public WitnessCore(WitnessDriver driver, CoreMailbox mailbox, TimeProvider time)
    {
        _driver = driver;
        _mailbox = mailbox;
        _time = time;
        _origin = time.GetTimestamp();
        _journalThread = new JournalThread(_mailbox);
        _thread = new Thread(Run) { Name = "core", IsBackground = true };
    }

    public NodeInstruments? Instruments { get; init; }

    /// <summary>Ends when the core was stopped; fails when it had to stop.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Rises with each turn of the core, except while a commit is being flushed. Any thread reads it.</summary>
    public long Progress => Volatile.Read(ref _progress);

    /// <summary>Is set once a second, right after the journal's clock has advanced. That clock stands while the core sleeps.</summary>
    public Signal Seconds { get; } = new();

    /// <summary>It includes the flushes that the core does itself.</summary>
    public BusyTime Busy { get; } = new();

    public BusyTime JournalBusy => _journalThread.Busy;

    private long NowMs => (long)_time.GetElapsedTime(_origin).TotalMilliseconds;

    public void Start(Run run, bool isMemoryLost, Committee? newest = null)
    {
        _driver.Start(run, isMemoryLost, newest);
        _journalThread.Start();
        _thread.Start();
    }

    /// <summary>Makes what was taken durable, proves it (so that later damage shows) and ends.</summary>
    public Task StopAsync()
    {
        _mailbox.Stop();
        return Ended;
    }

    private void Run()
    {
        try
        {
            while (!Step())
            {
            }

            _journalThread.Stop();
            _ended.SetResult();
        }
#pragma warning disable CA1031 // Whatever it is: no more signatures from this process.
        catch (Exception e)
        {
            _ended.SetException(e);
        }
#pragma warning restore CA1031
    }

    /// <returns>True when the core has stopped.</returns>
    private bool Step()
    {
        // Rounded up: the last fraction of a millisecond would otherwise be spun away.
        double tellInMs = _tellAt == long.MaxValue
            ? double.MaxValue
            : Math.Ceiling(_time.GetElapsedTime(_time.GetTimestamp(), _tellAt).TotalMilliseconds);
        int wait = (int)Math.Max(0, Math.Min(_ticks.DueMs - NowMs, tellInMs));
        JournalCommit? performed = _mailbox.Take(ref _inputs, wait, out bool isStopping);
        long begun = BusyTime.Now;
        _driver.OnAwake(_time.WallMs);
        if (_ticks.IsSleeping)
        {
            Tick();
        }

        if (performed is not null)
        {
            _isCommitUnderWay = false;
            OnDurable(performed, isAlone: false);
        }

        if (!_isCommitUnderWay)
        {
            Volatile.Write(ref _progress, _progress + 1);
        }

        foreach (CoreInput input in _inputs)
        {
            Apply(input);
        }

        _inputs.Clear();
        Tick();
        if (_time.GetTimestamp() >= _tellAt)
        {
            _driver.TellPeers();
        }

        while (_driver.Seal(isStopping) is { } commit)
        {
            (_sealedSince, _openSince) = (_openSince, 0);
            if (isStopping)
            {
                _journalThread.Perform(commit);
                return PerformLast(commit);
            }

            // A small commit with nothing behind it gathers nothing: two changes of thread would cost more than its flush.
            if (commit.Bytes <= OwnCommitBytesMax && _mailbox.IsEmpty)
            {
                commit.Perform();
                _driver.OnAwake(_time.WallMs);
                OnDurable(commit, isAlone: true);
            }
            else
            {
                _isCommitUnderWay = true;
                _journalThread.Perform(commit);
            }
        }

        _tellAt = !_driver.IsDelayingAcks || _isCertificateLate ? long.MaxValue
            : _tellAt == long.MaxValue ? _time.GetTimestamp() + (_time.TimestampFrequency * AckDelayMs / 1000)
            : _tellAt;
        _ticks.Plan(_driver.TicksUntilDue);
        Busy.Add(begun);
        return false;
    }

    private void Apply(CoreInput input)
    {
        Instruments?.OnWaited(Stage.Core, input.PostedAt);
        if (input is CertificateInput certificate && !_driver.IsStored(certificate.Slot))
        {
            Instruments?.UnstoredBatches.OnCertificate(certificate.Slot);
        }

        if (input is BatchInput batch)
        {
            _isCertificateLate = batch.IsCertificateLate;
        }

        int unflushed = _driver.UnflushedBatches;
        _driver.Apply(input);
        if (_openSince == 0 && _driver.UnflushedBatches > unflushed)
        {
            _openSince = NodeInstruments.Now;
        }
    }

    private void OnDurable(JournalCommit commit, bool isAlone)
    {
        if (_sealedSince != 0)
        {
            Instruments?.OnWaited(Stage.Journal, _sealedSince);
        }

        _driver.OnDurable(commit, isAlone);
        if (_driver.OldestDelayed == new Mark(commit.Mark))
        {
            // The earlier acks are gone, so the time for these begins now.
            _tellAt = long.MaxValue;
        }
    }

    private void Tick()
    {
        for (int due = _ticks.Take(NowMs); due > 0; due--)
        {
            _driver.Tick(_time.WallMs);
            if (++_tickCount % (1000 / TickSchedule.TickMs) == 0)
            {
                Seconds.Set();
            }
        }
    }

    /// <summary>A clean stop: the last records are flushed, and nothing of them is told any more.</summary>
    private bool PerformLast(JournalCommit commit)
    {
        JournalCommit? performed = null;
        while (performed != commit)
        {
            performed = _mailbox.Take(ref _inputs, TickSchedule.TickMs, out _);
        }

        _driver.OnLastDurable(commit);
        return true;
    }
}
