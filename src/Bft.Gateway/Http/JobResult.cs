using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>What a worker does with one delivery of a job.</summary>
internal sealed record JobResult(string Id, string Action, TimeSpan Delay, string? Reason)
{
    private static readonly TimeSpan DelayMax = TimeSpan.FromDays(1);

    public bool EndsDelivery => Action != "progress";

    public static bool IsAction(string word) => word is "ack" or "nak" or "term" or "progress";

    /// <exception cref="Problem">The entry is bad.</exception>
    public static JobResult Of(ResultEntry entry)
    {
        if (entry is not { Job: { } id, Action: { } action } || !IsAction(action))
        {
            throw new Problem(400, "It needs a 'job', and an 'action' that is ack, nak, term or progress.");
        }

        if (entry is { Delay: not null, Action: not "nak" } or { Reason: not null, Action: not ("nak" or "term") })
        {
            throw new Problem(400, "Only nak takes a 'delay', and only nak and term take a 'reason'.");
        }

        return new JobResult(id, action, Requests.TimeOf(entry.Delay, "delay", DelayMax, mayBeZero: true) ?? default, entry.Reason);
    }

    public Task ApplyAsync(Job job)
    {
        switch (Action)
        {
            case "ack":
                return job.AckAsync(CancellationToken.None);
            case "nak":
                return job.NakAsync(Delay, Reason ?? "The consumer gave the job back.");
            case "term":
                return job.TermAsync(Reason ?? "The consumer refused the job.");
            default:
                job.ReportProgress();
                return Task.CompletedTask;
        }
    }
}
