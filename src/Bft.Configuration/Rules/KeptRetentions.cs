using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>The topics for which a witness of 0.3.0 or 0.4.0 has stored a longer retention, when an admin was removed.</summary>
/// <remarks>
/// That retention ends when a later change gives its topic another. No new ones are made, because a closed entry keeps
/// everything (D2).
/// </remarks>
internal sealed class KeptRetentions
{
    private readonly Dictionary<Topic, RetentionNote> _notes = []; // bound: the topics at each removal

    /// <summary>The topics that keep more than the directory says.</summary>
    public IEnumerable<Topic> Topics =>
        _notes.Values.Where(note => note.Listed is not null && !note.WasListedAs(note.Kept)).Select(note => note.Topic);

    /// <summary>Returns the retention that applies to a topic, or null if it has no entry.</summary>
    public RetentionTerms? RetentionOf(TopicRules rules)
    {
        RetentionTerms? listed = rules.ListedRetention;
        if (listed is not null && _notes.TryGetValue(rules.Topic, out RetentionNote? note) && note.WasListedAs(listed))
        {
            return note.Kept;
        }

        return listed;
    }

    /// <summary>Ends the notes of the topics whose retention has changed, and returns what must be recorded.</summary>
    public List<RetentionNote> OnChanged(ClusterFile cluster)
    {
        List<RetentionNote> ended = [.. _notes.Values.Where(note => !note.WasListedAs(cluster.RulesOf(note.Topic).ListedRetention))
            .Select(note => note with { HasEnded = true })];
        foreach (RetentionNote note in ended)
        {
            Restore(note);
        }

        return ended;
    }

    public IEnumerable<RetentionNote> Save() => _notes.Values;

    public void Restore(RetentionNote note)
    {
        if (note.HasEnded)
        {
            _notes.Remove(note.Topic);
        }
        else
        {
            _notes[note.Topic] = note;
        }
    }
}
