namespace Bft.Messaging;

/// <summary>U2: keeps the parts of a large job open until the job is finished, or the topic would delete them before it runs.</summary>
internal sealed class HeldParts(TopicProgress progress, ProgressChanges changes)
{
    /// <summary>Further parts stay open too, until a later reading has room for them.</summary>
    private const int PartsMax = 65_536;

    private const long AbandonedMs = 24 * 60 * 60 * 1000;

    private readonly Dictionary<string, Transfer> _begun = new(StringComparer.Ordinal); // bound: PartsMax
    private readonly Dictionary<JobId, Transfer> _complete = []; // by their jobs; the same
    private int _parts;

    public IEnumerable<JobRange> Of(JobId job) => _complete.GetValueOrDefault(job)?.Parts ?? [];

    /// <summary>Returns the parts of the transfers that have not grown since a time.</summary>
    public IEnumerable<JobRange> StalledSince(long sinceMs) => _begun.Values.Where(one => one.LastMs < sinceMs).SelectMany(one => one.Parts);

    /// <param name="name">The sender and the id of the transfer.</param>
    /// <param name="part">A part that was read.</param>
    /// <param name="nowMs">A steady clock.</param>
    public void OnPart(string name, JobRange part, long nowMs)
    {
        if (_parts < PartsMax)
        {
            _begun.TryAdd(name, new Transfer());
            _begun[name].Parts.Add(part);
            _begun[name].LastMs = nowMs;
            _parts++;
        }
    }

    public void OnManifest(string name, JobId job)
    {
        if (_begun.Remove(name, out Transfer? transfer))
        {
            _complete[job] = transfer;
        }
    }

    /// <summary>Call it before each record, so that one record finishes a job and its parts.</summary>
    public void FinishUnneeded()
    {
        if (_complete.Count > 0)
        {
            Finish(_complete, one => progress.IsFinished(one.Key));
        }
    }

    /// <summary>Gives up the transfers that their senders have left. All that was sent by that time must have been read.</summary>
    public void FinishAbandoned(long nowMs) => Finish(_begun, one => nowMs - one.Value.LastMs > AbandonedMs);

    public void Clear()
    {
        _begun.Clear();
        _complete.Clear();
        _parts = 0;
    }

    private void Finish<T>(Dictionary<T, Transfer> transfers, Func<KeyValuePair<T, Transfer>, bool> isOver)
        where T : notnull
    {
        foreach ((T key, Transfer transfer) in transfers.Where(isOver).ToArray())
        {
            transfers.Remove(key);
            _parts -= transfer.Parts.Count;
            foreach (JobRange part in transfer.Parts.Where(part => !progress.IsFinished(new JobId(part.Stream, part.From))))
            {
                changes.Finish(part);
            }
        }
    }

    private sealed class Transfer
    {
        public List<JobRange> Parts { get; } = [];

        public long LastMs { get; set; }
    }
}
