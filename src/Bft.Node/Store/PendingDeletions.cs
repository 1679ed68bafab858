using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A3: keeps retention from deleting until the witness knows that its policies are not out of date.</summary>
internal interface IDeletionBarrier
{
    /// <summary>Whether the witness has applied every change that was complete at the last <see cref="Close"/>.</summary>
    bool IsOpen { get; }

    void Close();
}

/// <summary>A3: the deletions that retention has chosen, with what it has assumed.</summary>
internal sealed class PendingDeletions(BatchStore store, Func<Topic, RetentionPolicy> policyOf)
{
    private readonly List<(Deletion Deletion, (Sequence, Sequence) Planned)> _deletions = []; // bound: the streams
    private readonly Dictionary<Topic, RetentionPolicy> _policies = []; // the same

    public bool IsEmpty => _deletions.Count == 0;

    public void Add(List<Deletion> deletions)
    {
        _deletions.AddRange(deletions.Select(deletion => (deletion, deletion.Log.Planned)));
        foreach (Topic topic in deletions.Select(deletion => deletion.Log.Header.Topic).Distinct())
        {
            _policies[topic] = LimitsOf(topic);
        }
    }

    /// <summary>Returns the deletions whose topics and streams are unchanged. Retention decides anew about the others.</summary>
    public List<Deletion> Take()
    {
        HashSet<Topic> changed = [.. _policies.Where(one => one.Value != LimitsOf(one.Key)).Select(one => one.Key)];
        changed.UnionWith(_deletions.Where(one => one.Planned != one.Deletion.Log.Planned || !store.TryFind(one.Deletion.Log.Header.Id, out _)
                || IsNeeded(one.Deletion))
            .Select(one => one.Deletion.Log.Header.Topic));
        foreach (Topic topic in changed)
        {
            store.ListOf(topic)?.ForgetOrder();
        }

        List<Deletion> valid = [.. _deletions.Select(one => one.Deletion).Where(deletion => !changed.Contains(deletion.Log.Header.Topic))];
        _deletions.Clear();
        _policies.Clear();
        return valid;
    }

    /// <summary>U3: a consumer may have been named or reset since the deletion was chosen.</summary>
    private bool IsNeeded(Deletion deletion) =>
#if PLANTED
        !Crypto.Planted.Is("cut-misses-new-consumer") &&
#endif
        deletion.Floor > deletion.Log.Planned.Floor && policyOf(deletion.Log.Header.Topic).IsNeeded(deletion.Log, deletion.Floor);

    private RetentionPolicy LimitsOf(Topic topic) => policyOf(topic) with { Limits = null, Consumers = [] };
}
