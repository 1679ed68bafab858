using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>M1: tells the witnesses which dead letters a group has dropped, or has retried to the end. They keep all others.</summary>
internal static class LetterReports
{
    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    /// <summary>Reports what a group's records show as handled. A failure is a notice, because the witnesses only keep more.</summary>
    /// <param name="bus">Sends the report.</param>
    /// <param name="history">All of it is certified.</param>
    /// <param name="letters">The topic of the dead letters.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static async Task SendAsync(MessageBus bus, GroupHistory history, Topic letters, CancellationToken cancellationToken)
    {
        DoneReports reports = new(bus.Client, letters, GroupHistory.TopicOf(history.Group).Name);
        try
        {
            IReadOnlyList<StreamInfo> kept = reports.IsNamed
                ? await bus.Client.GetStreamsAsync(letters, null, cancellationToken).ConfigureAwait(false)
                : [];
            TopicProgress handled = DeadLetterIndex.HandledIn(history.Log, letters, kept);
            await reports.SendAsync(0, kept.Select(FirstNeeded), cancellationToken).ConfigureAwait(false);

            Slot FirstNeeded(StreamInfo stream)
            {
                JobId start = new(StreamKey.Of(stream.Stream), new Offset(stream.Start.Value, 0));
                return new Slot(stream.Stream, new Sequence(Math.Min(handled.SkipFinished(start).Sequence, stream.End.Value)));
            }
        }
        catch (BftException error)
        {
            OnNotReleased(bus, letters, error);
        }
    }

    /// <summary>Runs in a leader, because a retried letter is handled only when a member has finished its job.</summary>
    public static async Task RunAsync(
        MessageBus bus, string group, Topic letters, TopicStreams jobs, SharedLeader shared, CancellationToken cancellationToken)
    {
        int reported = 0;
        while (true)
        {
            await Task.Delay(Interval, bus.Client.Time, cancellationToken).ConfigureAwait(false);

            // The other streams in the progress are those of letters.
            HashSet<StreamKey> jobStreams = [.. jobs.Ends().Positions.Keys.Select(StreamKey.Of)];
            int handled = shared.Use(
                leader => leader.Recorded.Finished.Where(range => !jobStreams.Contains(range.Stream)).Aggregate(0, HashCode.Combine));
            if (handled == reported || !bus.Client.Cluster.MayRead(letters, bus.Client.Identity))
            {
                continue;
            }

            try
            {
                GroupHistory history = await GroupHistory.ReadFoundAsync(bus, group, cancellationToken).ConfigureAwait(false);
                await SendAsync(bus, history, letters, cancellationToken).ConfigureAwait(false);
                reported = handled;
            }
            catch (BftException error)
            {
                OnNotReleased(bus, letters, error);
            }
        }
    }

    private static void OnNotReleased(MessageBus bus, Topic letters, BftException error) =>
        bus.Report(BusNoticeKind.NotReleased, letters, null, $"The witnesses keep handled dead letters for now: {PlainText.Escape(error.Message)}");
}
