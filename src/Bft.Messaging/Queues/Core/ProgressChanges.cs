namespace Bft.Messaging;

/// <summary>Applies what a leader or a command decides to the progress, and collects it for the next record.</summary>
internal sealed class ProgressChanges(TopicProgress progress)
{
    private TopicProgress _unrecorded = new();

    /// <summary>Whether something has changed since the last record.</summary>
    public bool HasNews { get; private set; }

    /// <summary>The number of the record that will carry the next change.</summary>
    public long NextRecord { get; private set; } = 1;

    /// <summary>The number of the record that carries the last change, or will.</summary>
    public long LastRecord => HasNews ? NextRecord : NextRecord - 1;

    public void Finish(JobRange range)
    {
        _unrecorded.Finish(range);
        HasNews = true;
        progress.Finish(range);
    }

    /// <summary>Finishes jobs without a handler's success, so that a later copy of one still runs.</summary>
    public void FinishUnhandled(JobRange range)
    {
#if PLANTED
        if (Crypto.Planted.Is("group-unhandled-copy-counts"))
        {
            Finish(range);
            return;
        }
#endif
        foreach (JobRange open in progress.OpenIn(range).ToArray())
        {
            _unrecorded.FinishUnhandled(open);
            progress.FinishUnhandled(open);
        }

        Finish(range);
    }

    public void Mark(JobId id, Mark mark)
    {
        _unrecorded.SetMark(id, mark);
        HasNews = true;
        progress.SetMark(id, mark);
    }

    /// <summary>Forgets the changes, because they belong to progress that was reset.</summary>
    /// <remarks>Their record is still due, because results wait for its number.</remarks>
    public void Discard() => _unrecorded = new TopicProgress();

    /// <summary>Returns the changes since the last call.</summary>
    public ProgressSection Take(string subject)
    {
        ProgressSection section = _unrecorded.ToSection(subject) with { Generation = progress.Generation };
        Discard();
        HasNews = false;
        NextRecord++;
        return section;
    }
}
