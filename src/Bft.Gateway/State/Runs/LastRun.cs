namespace Bft.Gateway;

/// <summary>G9: what MQTT and HTTP clients had in a run that could not save it, for the next run of the same process.</summary>
/// <remarks>
/// A restore takes the topic back to its backup. The run's memory still has the later sessions and their waiting
/// messages, so only a session whose messages were left at the witnesses can lose any. AMQP queues hold nothing but
/// positions in the lost batches, so they start from the topic.
/// </remarks>
internal sealed class LastRun
{
    private readonly RunId _id;
    private readonly KeyValuePair<string, byte[]>[] _values; // bound: the state

    /// <summary>The run must have ended. The caller must hold the state's lock.</summary>
    public LastRun(RunId id, TopicStore store)
    {
        store.Take();
        _id = id;
        _values = [.. store.Values.Where(pair => TopicStore.IsJson(pair.Key))];
    }

    /// <summary>Returns the state with which a run begins. That of a newer run wins over the memory.</summary>
    /// <exception cref="FormatException">A record is damaged.</exception>
    public static Dictionary<string, byte[]> Continue(LastRun? last, StateHistory history)
    {
        Dictionary<string, byte[]> saved = history.Restore();
        bool isOutdated = history.Writer > last?._id;
#if PLANTED
        isOutdated &= !Crypto.Planted.Is("gateway-trusts-outdated-memory");
#endif
        return last is null || isOutdated
            ? saved
            : new(saved.Where(pair => !TopicStore.IsJson(pair.Key)).Concat(last._values), StringComparer.Ordinal);
    }
}
