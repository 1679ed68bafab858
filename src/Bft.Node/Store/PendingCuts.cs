using Bft.Protocol.Model;

namespace Bft.Node;

/// <summary>A3: keeps retention from deleting until the witness knows that its policies are not out of date.</summary>
internal interface IDeletionBarrier
{
    /// <summary>Whether the witness has applied every change that was complete at the last <see cref="Close"/>.</summary>
    bool IsOpen { get; }

    void Close();
}

/// <summary>A3: the cuts that retention has chosen, with what it has assumed.</summary>
internal sealed class PendingCuts(BatchStore store, Func<Topic, RetentionPolicy> policyOf)
{
    private readonly List<(Cut Cut, (Sequence, Sequence) Planned)> _cuts = []; // bound: the streams
    private readonly Dictionary<Topic, RetentionPolicy> _policies = []; // the same

    public bool IsEmpty => _cuts.Count == 0;

    public void Add(List<Cut> cuts)
    {
        _cuts.AddRange(cuts.Select(cut => (cut, cut.Log.Planned)));
        foreach (Topic topic in cuts.Select(cut => cut.Log.Header.Topic).Distinct())
        {
            _policies[topic] = LimitsOf(topic);
        }
    }

    /// <summary>Returns the cuts whose topics and streams are unchanged. Retention decides anew about the others.</summary>
    public List<Cut> Take()
    {
        HashSet<Topic> changed = [.. _policies.Where(one => one.Value != LimitsOf(one.Key)).Select(one => one.Key)];
        changed.UnionWith(_cuts.Where(one => one.Planned != one.Cut.Log.Planned || !store.TryFind(one.Cut.Log.Header.Id, out _)
                || IsNeeded(one.Cut))
            .Select(one => one.Cut.Log.Header.Topic));
        foreach (Topic topic in changed)
        {
            store.ListOf(topic)?.ForgetOrder();
        }

        List<Cut> valid = [.. _cuts.Select(one => one.Cut).Where(cut => !changed.Contains(cut.Log.Header.Topic))];
        _cuts.Clear();
        _policies.Clear();
        return valid;
    }

    /// <summary>U3: a consumer may have been named or reset since the cut was chosen.</summary>
    private bool IsNeeded(Cut cut) =>
#if PLANTED
        !Crypto.Planted.Is("cut-misses-new-consumer") &&
#endif
        cut.Floor > cut.Log.Planned.Floor && policyOf(cut.Log.Header.Topic).IsNeeded(cut.Log, cut.Floor);

    private RetentionPolicy LimitsOf(Topic topic) => policyOf(topic) with { Limits = null, Consumers = [] };
}
