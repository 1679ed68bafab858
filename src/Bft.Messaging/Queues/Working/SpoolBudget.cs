namespace Bft.Messaging;

/// <summary>Makes a sender's large jobs wait for each other, so that together they stay within its share of the disk.</summary>
internal sealed class SpoolBudget(long bytesPerSenderMax)
{
    private readonly Dictionary<string, long> _taken = new(StringComparer.Ordinal); // bound: the topic's senders
    private readonly Lock _gate = new();
    private readonly Signal _released = new();

    /// <summary>Waits for room, and returns what gives it back. A job that is too large by itself is left to the spool.</summary>
    public async Task<Action> TakeAsync(string sender, long bytes, CancellationToken cancellationToken)
    {
        long held = Math.Min(bytes, bytesPerSenderMax);
        await _released.WaitUntilAsync(_gate, TryTake, cancellationToken).ConfigureAwait(false);
        return () =>
        {
            lock (_gate)
            {
                (_taken[sender], held) = (_taken[sender] - held, 0);
                _released.Set();
            }
        };

        bool TryTake()
        {
            long taken = _taken.GetValueOrDefault(sender);
            bool fits = held <= bytesPerSenderMax - taken;
            _taken[sender] = taken + (fits ? held : 0);
            return fits;
        }
    }
}
