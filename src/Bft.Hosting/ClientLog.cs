using Bft.Client;
using Bft.Messaging;
using Bft.Protocol.Model;
using Microsoft.Extensions.Logging;

namespace Bft.Hosting;

/// <summary>The log events of a hosted client. Their ids never change.</summary>
internal static partial class ClientLog
{
    public static void Notice(this ILogger logger, ClientNotice notice)
    {
        (LogLevel level, int id, string text) = notice switch
        {
            WitnessReached reached => (LogLevel.Debug, 1, $"Connected to witness {reached.Witness.Value}."),
            WitnessLost lost => (LogLevel.Warning, 2, $"Witness {lost.Witness.Value} is unavailable: {lost.Reason}"),
            WrongPin pin => (LogLevel.Error, 3, $"Witness {pin.Witness.Value} has the TLS pin {pin.Seen}, but cluster.yaml says {pin.Expected}."),
            WitnessMisbehaved fault => (LogLevel.Warning, 4, $"Witness {fault.Witness.Value} misbehaved: {fault.What}"),
            WitnessesNotAcknowledging quiet => (LogLevel.Warning, 5, $"The witnesses do not acknowledge messages in '{quiet.Topic}': {quiet.Reason}"),
            SlotsSkipped { IsWithheld: true } gap =>
                (LogLevel.Information, 6, $"Batch {gap.First.Value} of stream {gap.Stream} has dead letters of a topic that this client may not read."),
            SlotsSkipped { IsOfOrder: true } gap =>
                (LogLevel.Warning, 6, $"The batches at the positions {gap.First} to {gap.Floor.Preceding} of an order, or their positions, are deleted."),
            SlotsSkipped { IsLost: true } gap =>
                (LogLevel.Warning, 6, $"A restore from backups has lost batches {gap.First} to {gap.Floor.Preceding} of stream {gap.Stream}."),
            SlotsSkipped gap => (LogLevel.Warning, 6, $"Retention has deleted batches of stream {gap.Stream}. Reading skips from {gap.First.Value} to {gap.Floor.Value}."),
            EvidenceSeen => (LogLevel.Error, 7, "A publisher or witness was proven faulty. Run `bft evidence` for details."),
            JournalTrouble trouble => (LogLevel.Warning, 8, $"The publisher's journal for '{trouble.Topic}' has a problem: {trouble.What}"),
            ClockAhead clock => (LogLevel.Warning, 9, $"This machine's clock is ahead of the clock of witness {clock.Witness.Value}."),
            EndUnconfirmed end => (LogLevel.Warning, 11, end.Description),
            ClusterFileReloaded file => (LogLevel.Information, 12, $"Reloaded {file.Path}."),
            ClusterFileRejected file =>
                (LogLevel.Error, 13, $"Could not reload {file.Path}, so its earlier content still applies: {file.Reason}"),
            DirectoryChanged => (LogLevel.Information, 14, "Applied a change of the directory."),
            TopicPurged purge => (LogLevel.Warning, 15, purge.Describe()),
            PositionBeyondEnd position => (LogLevel.Error, 16, position.Description),
            IncarnationOpened { IsAfterReset: true } opened => (LogLevel.Warning, 17, opened.Why),
            OrderStalled stall => (LogLevel.Warning, 18, $"The order of '{stall.Topic}' is stalled, so its messages wait. {stall.Reason}"),
            OrderResumed resumed => (LogLevel.Information, 19, $"The order of '{resumed.Topic}' goes on."),
            PositionsLost lost => (LogLevel.Warning, 25, lost.Description),
            _ => (LogLevel.Debug, 10, notice.ToString()),
        };
        if (logger.IsEnabled(level))
        {
            logger.Log(level, new EventId(id, notice.GetType().Name), PlainText.Escape(text), null, (line, _) => line);
        }
    }

    /// <summary>The id is 100 and the kind's number. What happens in ordinary use, and loses nothing, is no warning.</summary>
    public static void Notice(this ILogger logger, BusNotice notice)
    {
        LogLevel level = notice.Kind is BusNoticeKind.Duplicate or BusNoticeKind.Unexpected ? LogLevel.Information : LogLevel.Warning;
        if (logger.IsEnabled(level))
        {
            string text = PlainText.Escape($"Topic '{notice.Topic}': {notice.Description}");
            logger.Log(level, new EventId(100 + (int)notice.Kind, notice.Kind.ToString()), text, null, (line, _) => line);
        }
    }

    public static void DeadLetter(this ILogger logger, MessagePosition job, string reason) => LogDeadLetter(logger, job, PlainText.Escape(reason));

    [LoggerMessage(20, LogLevel.Warning, "Delivery {Delivery} of job {Job} failed.")]
    public static partial void JobFailed(this ILogger logger, Exception error, int delivery, MessagePosition job);

    [LoggerMessage(22, LogLevel.Critical, "The consumer of {Topic} stops, because a service of its handler cannot be constructed.")]
    public static partial void NotConstructed(this ILogger logger, Exception error, string topic);

    [LoggerMessage(23, LogLevel.Information, "The handler of job {Job} ended with an error while the host was stopping. The job comes again.")]
    public static partial void JobInterrupted(this ILogger logger, Exception error, MessagePosition job);

    [LoggerMessage(24, LogLevel.Warning, "The consumer of {Topic} did not stop within the host's ShutdownTimeout. Its running jobs count as crashed.")]
    public static partial void NotStopped(this ILogger logger, string topic);

    [LoggerMessage(26, LogLevel.Error, "The projection {Projection} of {Topic} failed. It goes on from its stored position.")]
    public static partial void ProjectionFailed(this ILogger logger, Exception error, string projection, string topic);

    [LoggerMessage(21, LogLevel.Error, "Job {Job} was moved to the dead letters: {Reason}")]
    private static partial void LogDeadLetter(ILogger logger, MessagePosition job, string reason);
}
