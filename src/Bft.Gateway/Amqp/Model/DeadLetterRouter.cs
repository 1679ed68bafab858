namespace Bft.Gateway.Amqp;

/// <summary>A dead letter, the queues that get it, and the number of queues that a limit has left out.</summary>
internal readonly record struct DeadLetterRoute(Content Letter, DeathHistory Deaths, List<MessageQueue> Targets, int Omitted);

/// <summary>Finds the queues for one queue's dead letters, and keeps those from multiplying without end.</summary>
/// <remarks>
/// RabbitMQ's rule only keeps a dead letter from returning to a queue. So ten full queues that lead to each other make ten
/// million copies of one message, one for each path through them.
/// </remarks>
internal sealed class DeadLetterRouter(VirtualHost host, MessageQueue queue)
{
    private const int HeaderBytesPerEffort = 32;

    private (DeathHistory? Before, DeathCause Cause, long Time, DeathHistory After)? _last;

    public DeadLetterRoute Route(DeathHistory? before, Content original, DeathCause cause)
    {
        long time = host.Now / 1000;
        DeathHistory after = _last is { } last && ReferenceEquals(last.Before, before) && (last.Cause, last.Time) == (cause, time)
            ? last.After
            : DeathHistory.After(before, queue, cause, time);
        (Content letter, List<MessageQueue> targets) = (after.ApplyTo(original), []);
        host.Scheduler.Effort += letter.Properties.Bytes.Length / HeaderBytesPerEffort;
        if (host.Topology.FindExchange(letter.Exchange) is { } exchange)
        {
            host.Topology.Route(exchange, letter, targets);
        }

        HashSet<string> passed = after.QueuesPassed();
        bool isCircle = targets.RemoveAll(target => passed.Contains(target.Name)) > 0;
        int branches = targets.Count(PassesOn), copies = cause == DeathCause.Rejected ? 1 : before?.Copies ?? 1, omitted = 0;
        if (branches > 1 && !MayMultiply(copies, branches, isCircle))
        {
            omitted = targets.RemoveAll(PassesOn);
        }
        else
        {
            copies *= Math.Max(1, branches);
        }

        after = after.Copies == copies ? after : after with { Copies = copies };
        _last = (before, cause, time, after);
        return new(letter, after, targets, omitted);
    }

    /// <summary>Tells whether a queue can make a dead letter of a dead letter without any consumer.</summary>
    private static bool PassesOn(MessageQueue target) =>
        target.Settings is { DeadLetterExchange: not null } settings
        && (settings.TimeToLiveMs ?? settings.LengthMax ?? settings.BytesMax) is not null;

    /// <summary>A circle mostly repeats what its queues have had, so it must not take the room of the publishers.</summary>
    private bool MayMultiply(long copies, int branches, bool isCircle) =>
        (copies == 1 || copies * branches <= host.Budget.Limits.DeadLetterCopies) && !(isCircle && host.Room.IsHalfFull);
}
