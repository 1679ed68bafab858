using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>A job costs the same number of messages with 3, 30 and 300 members, and all members work at once.</summary>
/// <remarks>It counts the frames between members, and each record as often as it is written or read, from the jobs' arrival to their end.</remarks>
internal sealed class Costs(GroupRun run) : GroupChecker(run, "bounded", "costs")
{
    /// <summary>All members have joined by then.</summary>
    public const long PublishedAtMs = 10_000;

    /// <summary>A result and an answer, a record that is written and read, and some heartbeats.</summary>
    private const double MessagesPerJobMax = 5;

    /// <summary>Each member has ten jobs of a second, and waits a few ticks for each.</summary>
    private const long TimeMaxMs = 20_000;

    private long _messages;
    private int _saved;

    private int Jobs => Run.Topics[0].Jobs.Count;

    public void OnFrame() => Count();

    public void OnRead() => Count();

    public override void OnRecord(ProcessLife? writer, ProgressRecord record) => Count();

    public override void OnSaved(JobStory story, ProcessLife? writer, bool isSnapshot)
    {
        if (story.SavedAtMs is not null || ++_saved < Jobs)
        {
            return;
        }

        if (_messages > MessagesPerJobMax * Jobs || NowMs - PublishedAtMs > TimeMaxMs)
        {
            Fail($"{Plan.Members} members needed {_messages} messages and {NowMs - PublishedAtMs} ms for {Jobs} jobs.");
        }
    }

    private void Count() => _messages += NowMs >= PublishedAtMs ? 1 : 0;
}
