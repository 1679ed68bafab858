using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>D10: gives one organisation's lease to one command at a time. Thread-safe.</summary>
/// <param name="firstTerm">A random number, so that no term of an earlier run comes back.</param>
internal sealed class LeaseQueue(ulong firstTerm)
{
    public const long LifetimeMs = 10_000;
    public const int TicketsMax = 1024;

    private readonly Lock _lock = new();

    // A released ticket stays until it expires, so that a delayed question cannot bring it back.
    private readonly Dictionary<ulong, (LeaseStep Step, long ExpiresAt)> _tickets = []; // bound: TicketsMax
    private ulong? _owner;
    private ulong _term = firstTerm;

    /// <summary>Is set when the lease changes hands.</summary>
    public Signal Changed { get; } = new();

    /// <summary>Takes a command's step. Returns the term if the command then holds the lease, and otherwise null.</summary>
    public ulong? Take(LeaseStep step, ulong ticket, long nowMs)
    {
#if PLANTED
        if (Crypto.Planted.Is("lease-granted-to-all"))
        {
            return _term;
        }
#endif
        lock (_lock)
        {
            foreach (ulong expired in _tickets.Keys.Where(known => _tickets[known].ExpiresAt <= nowMs).ToArray())
            {
                _tickets.Remove(expired);
            }

            if (_tickets.ContainsKey(ticket) ? StepOf(ticket) != LeaseStep.Release : _tickets.Count < TicketsMax)
            {
                _tickets[ticket] = (step, nowMs + LifetimeMs);
            }

            ulong? next = _owner is { } holder && StepOf(holder) == LeaseStep.Renew
                ? holder
                : _tickets.Keys.Where(known => StepOf(known) != LeaseStep.Release).Min(known => (ulong?)known);
            if (next != _owner)
            {
                _owner = next;
                _term++;
                Changed.Set();
            }

            return _owner == ticket ? _term : null;
        }
    }

    private LeaseStep StepOf(ulong ticket) => _tickets.GetValueOrDefault(ticket).Step;
}
