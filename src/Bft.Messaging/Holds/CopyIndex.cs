using Bft.Client;

namespace Bft.Messaging;

/// <summary>U4: a certified copy of some messages of one batch.</summary>
/// <param name="Rank">Decides which of two copies of a message counts.</param>
/// <param name="Messages">The places of the originals.</param>
internal sealed record ParkedCopy(CopyRank Rank, JobRange[] Messages)
{
    /// <summary>Where the copy is, in one stream of the consumer's topic for copies.</summary>
    public MessagePosition[] Parts { get; init; } = [];

    public int Bytes { get; init; }

    /// <summary>The incarnation counter of the originals' stream.</summary>
    public ulong Counter { get; init; }

    /// <summary>The large messages of which it holds parts.</summary>
    public string[] Transfers { get; init; } = [];
}

/// <summary>All members of a group order two copies alike, so none of them gives up the last one.</summary>
/// <param name="KeepUntilMs">The copy of a finished job stays at least until this time.</param>
/// <param name="Round">Rises each time that the copy is moved.</param>
/// <param name="Id">A random number.</param>
/// <param name="Letters">The <see cref="LetterSweep.Tag"/> if it is the job of a dead letter.</param>
internal readonly record struct CopyRank(long KeepUntilMs, long Round, long Id, int Letters = 0)
{
    public bool Beats(CopyRank other) => (KeepUntilMs, Round, Id).CompareTo((other.KeepUntilMs, other.Round, other.Id)) > 0;
}

/// <summary>U4: the copy that counts for each parked message. It has no clock or connection, so the simulator runs it.</summary>
internal sealed class CopyIndex
{
    /// <summary>A consumer parks no more while it has so many messages.</summary>
    public const int MessagesMax = 100_000;

    private readonly Dictionary<JobId, (ParkedCopy Copy, Offset Next)> _copies = []; // bound: MessagesMax, and a round of parking

    public int Count => _copies.Count;

    public IEnumerable<JobId> Messages => _copies.Keys;

    public IEnumerable<ParkedCopy> Copies => _copies.Values.Select(one => one.Copy).DistinctBy(copy => copy.Rank);

    public ParkedCopy? Find(JobId message) => _copies.GetValueOrDefault(message).Copy;

    public void Add(ParkedCopy copy)
    {
        foreach (JobRange message in copy.Messages)
        {
            JobId id = new(message.Stream, message.From);
            if (Find(id) is not { } known || copy.Rank.Beats(known.Rank))
            {
                _copies[id] = (copy, message.To);
            }
        }
    }

    public void Remove(Func<JobId, ParkedCopy, bool> isGone)
    {
        foreach (JobId id in _copies.Where(one => isGone(one.Key, one.Value.Copy)).Select(one => one.Key).ToArray())
        {
            _copies.Remove(id);
        }
    }

    /// <summary>The job of a dead letter stays for as long as its letter, which only <see cref="LetterSweep"/> knows.</summary>
    public void RemoveFinished(TopicProgress done, long nowMs) =>
        Remove((id, copy) => done.IsFinished(id) && copy.Rank.Letters == 0 && copy.Rank.KeepUntilMs <= nowMs);

    /// <summary>Returns the first batch from one on with a message that is neither finished nor copied.</summary>
    public ulong FirstNeeded(TopicProgress done, StreamKey stream, ulong from = 0)
    {
        Offset at = done.SkipFinished(new JobId(stream, new Offset(from, 0)));
        while (_copies.TryGetValue(new JobId(stream, at), out (ParkedCopy, Offset Next) parked))
        {
#if PLANTED
            parked.Next = Crypto.Planted.Is("group-copy-frees-batch") ? new Offset(at.Sequence + 1, 0) : parked.Next;
#endif
            at = done.SkipFinished(new JobId(stream, parked.Next));
        }

        return at.Sequence;
    }
}
