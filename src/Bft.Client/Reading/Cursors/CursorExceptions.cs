using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Client;

/// <summary>Retention or a restore has taken batches that a reader with a saved position has not read.</summary>
/// <remarks>
/// Nothing after the gap was delivered. <see cref="SavedCursors.AcceptGapsAsync"/> lets a cursor go on, and
/// <see cref="SubscriptionOptions.AllowGaps"/> lets a subscription skip every gap.
/// </remarks>
public sealed class CursorGapException : SubscriptionException
{
    internal CursorGapException(Topic topic, string? cursorName, SlotsSkipped gap)
        : base(cursorName is null
            ? $"{CauseOf(topic, gap)}, so reading has stopped. Start after them, or skip every gap with --allow-gaps (AllowGaps in C#)."
            : Describe(topic, gap, $"the cursor '{cursorName}'", ShellWord.Of(cursorName), "Cursors.AcceptGapsAsync"))
    {
        Topic = topic;
        CursorName = cursorName;
        Gap = gap;
    }

    /// <summary>Stops a worker. Its kind is "group", or "consumer" for one without a group.</summary>
    internal CursorGapException(Topic topic, string kind, string name, SlotsSkipped gap)
        : base(Describe(
            topic, gap, $"the {kind} '{name}'", $"{(kind == "group" ? "--group" : "--name")} {ShellWord.Of(name)}", "AcceptGapsAsync of the bus"))
    {
        Topic = topic;
        CursorName = name;
        Gap = gap;
    }

    /// <summary>The topic.</summary>
    public Topic Topic { get; }

    /// <summary>The name of the cursor, group or consumer, or null if the position came from <see cref="SubscriptionOptions.StartAt"/>.</summary>
    public string? CursorName { get; }

    /// <summary>The first gap that the reader has met. Other streams may have gaps too.</summary>
    public SlotsSkipped Gap { get; }

    private static string CauseOf(Topic topic, SlotsSkipped gap) => gap switch
    {
        { IsWithheld: true } => $"Topic '{topic}': batch {gap.First} of stream {gap.Stream} has dead letters whose jobs this identity may not read",
        { IsOfOrder: true } => $"Topic '{topic}': the unread positions {gap.First} to {gap.Floor.Preceding} of its order are deleted or lost",
        _ => $"Topic '{topic}': {(gap.IsLost ? "a restore from backups has lost" : "retention has deleted")} "
            + $"the unread batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream}",
    };

    private static string Describe(Topic topic, SlotsSkipped gap, string reader, string arguments, string method) =>
        $"{CauseOf(topic, gap)}, so {reader} has stopped. To go on without them, run "
        + $"`bft cursors accept-gaps {ShellWord.Of(topic.Name)} {arguments}` with this identity ({method} in C#). "
        + "To skip every gap from now on, use --allow-gaps (AllowGaps).";
}

/// <summary>A reader has passed batches that the witnesses lack, so it would miss the new ones that take their numbers.</summary>
/// <remarks>The witnesses were restored from backups without a declaration, or the position is wrong.</remarks>
public sealed class CursorAheadException : SubscriptionException
{
    internal CursorAheadException(Topic topic, string? cursorName, IReadOnlyList<Slot> batches)
        : base($"The position in topic '{topic}' is beyond its end: the witnesses do not have batch {batches[0].Sequence} of "
            + $"stream {batches[0].Stream}, which this reader has passed. Reading has stopped, because it would miss new "
            + "messages. If the witnesses were restored from backups, their operators must declare that. To read again what "
            + (cursorName is null
                ? "was published since, start at an earlier position."
                : $"was published since, run `bft cursors reset {ShellWord.Of(topic.Name)} {ShellWord.Of(cursorName)}`, "
                    + "with --since and the time of the backups if you know it."))
    {
        Topic = topic;
        Batches = batches;
    }

    /// <summary>The topic.</summary>
    public Topic Topic { get; }

    /// <summary>The last batch that the reader has passed in each such stream. There is at least one.</summary>
    public IReadOnlyList<Slot> Batches { get; }
}
