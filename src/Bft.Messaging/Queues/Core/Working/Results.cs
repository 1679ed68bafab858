namespace Bft.Messaging;

/// <summary>Q7: keeps a worker's results until a leader has settled them, and repeats them in each new session.</summary>
internal sealed class Results
{
    /// <summary>So many results with the longest reasons fit into a frame.</summary>
    private const int PerReportMax = 1024;

    // New jobs come only with the record that settles earlier results, which bounds both.
    private readonly Dictionary<long, (JobResult Result, JobDelivery Delivery, string Reason)> _unsettled = [];
    private readonly Queue<JobResult> _unreported = new();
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
        _unsettled.Add(result.Serial, (result, delivery, reason));
        _unreported.Enqueue(result);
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
            taken[i] = _unreported.Dequeue();
        }

        return taken;
    }

    public void ReportAgain()
    {
        _unreported.Clear();
        foreach (JobResult result in _unsettled.Values.Select(one => one.Result).OrderBy(result => result.Serial))
        {
            _unreported.Enqueue(result);
        }
    }

    public void OnAnswer(Answer answer)
    {
        foreach (long serial in answer.DeadLetters)
        {
            if (_unsettled.TryGetValue(serial, out (JobResult, JobDelivery Delivery, string Reason) dead))
            {
                DeadLetters.Enqueue((dead.Delivery, dead.Reason));
            }
        }

        foreach (long serial in answer.Settled)
        {
            Settle(serial);
        }
    }

    private void Settle(long serial)
    {
        if (!_unsettled.Remove(serial, out (JobResult Result, JobDelivery, string) settled))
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
}
