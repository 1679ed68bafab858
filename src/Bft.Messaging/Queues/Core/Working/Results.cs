namespace Bft.Messaging;

/// <summary>Q7: keeps a worker's results until a leader has settled them, and repeats them in each new session.</summary>
internal sealed class Results(MemberClock clock)
{
    /// <summary>So many results with the longest reasons fit into a frame.</summary>
    private const int PerReportMax = 1024;

    // New jobs come only with the record that settles earlier results, which bounds both.
    private readonly Dictionary<long, Entry> _unsettled = [];
    private readonly Queue<Entry> _unreported = new();
    private readonly Dictionary<JobId, long> _finished = []; // the serials of those that finish their job; bound: the same
    private long _serial;

    public int Unsettled => _unsettled.Count;

    public bool HasUnreported => _unreported.Count > 0;

    /// <summary>The jobs that are becoming dead letters.</summary>
    public int Dying { get; private set; }

    /// <summary>The jobs that have become dead letters, with the reason. The host takes each when it has announced it.</summary>
    public Queue<(JobDelivery Delivery, string Reason)> DeadLetters { get; } = new(); // bound: MaxAckPending

    public IEnumerable<Ticket> Tickets => _unsettled.Values.Select(one => one.Result.Ticket);

    public bool HasFinished(JobId job) => _finished.ContainsKey(job);

    public void Add(JobDelivery delivery, JobOutcome outcome, long delayMs = 0, string reason = "", int deliveries = 0)
    {
        JobResult result = new(++_serial, delivery.Offer.Ticket, outcome)
        {
            DelayMs = delayMs,
            Reason = delivery.IsSecret ? "" : Messaging.DeadLetters.Shorten(reason),
            Deliveries = deliveries,
        };
        Entry entry = new(result, delivery, reason, clock.NowMs);
        _unsettled.Add(result.Serial, entry);
        _unreported.Enqueue(entry);
        if (outcome == JobOutcome.Dead)
        {
            Dying++;
        }
        else if (outcome is JobOutcome.Handled or JobOutcome.Skipped)
        {
            _finished[delivery.Id] = result.Serial;
        }
    }

    public JobResult[] Take()
    {
        JobResult[] taken = new JobResult[Math.Min(_unreported.Count, PerReportMax)];
        for (int i = 0; i < taken.Length; i++)
        {
            taken[i] = WithRestOfDelay(_unreported.Dequeue());
        }

        return taken;
    }

    public void ReportAgain()
    {
        _unreported.Clear();
        foreach (Entry entry in _unsettled.Values.OrderBy(one => one.Result.Serial))
        {
            _unreported.Enqueue(entry);
        }
    }

    public void OnAnswer(Answer answer)
    {
        foreach (long serial in answer.DeadLetters)
        {
            if (_unsettled.TryGetValue(serial, out Entry dead))
            {
                DeadLetters.Enqueue((dead.Delivery, dead.Reason));
            }
        }

        foreach (long serial in answer.Settled)
        {
            Settle(serial);
        }
    }

    /// <summary>The time without a leader counts towards a retry's delay. The clock has no fractions, so one millisecond does not.</summary>
    private JobResult WithRestOfDelay(Entry entry)
    {
        long waitedMs = Math.Min(clock.NowMs - entry.AtMs - 1, entry.Result.DelayMs);
        return waitedMs > 0 ? entry.Result with { DelayMs = entry.Result.DelayMs - waitedMs } : entry.Result;
    }

    private void Settle(long serial)
    {
        if (!_unsettled.Remove(serial, out Entry settled))
        {
            return;
        }

        if (settled.Result.Outcome == JobOutcome.Dead)
        {
            Dying--;
        }
        else if (_finished.GetValueOrDefault(settled.Result.Ticket.Job) == serial)
        {
            _finished.Remove(settled.Result.Ticket.Job);
        }
    }

    private readonly record struct Entry(JobResult Result, JobDelivery Delivery, string Reason, long AtMs);
}
