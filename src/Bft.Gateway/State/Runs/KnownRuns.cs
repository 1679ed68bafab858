namespace Bft.Gateway;

/// <summary>Learns from the records of the gateway's own topic which runs there are, and which of them have stopped.</summary>
internal sealed class KnownRuns
{
    private readonly Dictionary<RunId, bool> _hasStopped = []; // bound: the runs since the last that wrote a state

    public RunId Newest { get; private set; }

    /// <summary>The newest run that has written a state.</summary>
    public RunId Writer { get; private set; }

    /// <summary>G2: tells whether each run has written its last record, or had the asker's place and so is dead.</summary>
    public bool HaveStoppedFor(RunId asker) =>
#if PLANTED
        (Crypto.Planted.Is("gateway-takes-all-for-its-own") && _hasStopped.Keys.Any(run => run != asker && run.Place == asker.Place)) ||
#endif
        _hasStopped.All(run => run.Value || run.Key.Place == asker.Place);

    public void Add(StateRecord record)
    {
        if (record.Run > Newest)
        {
            Newest = record.Run;
        }

        if (record.HasValues && record.Run > Writer)
        {
            // A run writes a state only after it has waited for all older ones.
            Writer = record.Run;
            foreach (RunId older in _hasStopped.Keys.Where(run => run < Writer).ToArray())
            {
                _hasStopped.Remove(older);
            }
        }

        if (!(record.Run < Writer))
        {
            _hasStopped[record.Run] = _hasStopped.GetValueOrDefault(record.Run) || (record.IsLast && record.IsLastPart);
        }
    }
}
