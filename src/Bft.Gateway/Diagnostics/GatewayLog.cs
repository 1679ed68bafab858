using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>The events in a gateway's log.</summary>
internal static partial class GatewayLog
{
    [LoggerMessage(109, LogLevel.Warning, "Dropped {Count} log lines, because the log could not be written.")]
    public static partial void LogLinesDropped(this ILogger log, long count);

    [LoggerMessage(700, LogLevel.Information, "ready on {Addresses}")]
    public static partial void Ready(this ILogger log, string addresses);

    [LoggerMessage(701, LogLevel.Information, "Stopped.")]
    public static partial void Stopped(this ILogger log);

    [LoggerMessage(702, LogLevel.Warning, "{File} has changed. Restart the gateway to apply that.")]
    public static partial void RestartGateway(this ILogger log, string file);

    [LoggerMessage(703, LogLevel.Warning,
        "'{Pattern}' under '{List}' of the user {User} has no effect, because it matches no topic or inbox in which this gateway can do that.")]
    public static partial void PatternUnused(this ILogger log, string pattern, string list, string user);

    [LoggerMessage(710, LogLevel.Warning, "Refused the client {Client}: {Reason}")]
    public static partial void Refused(this ILogger log, string client, string reason);

    [LoggerMessage(711, LogLevel.Warning, "A message of topic {Topic} was dropped: {Reason}")]
    public static partial void Dropped(this ILogger log, string topic, string reason);

    [LoggerMessage(712, LogLevel.Warning, "Ended the session {Client}, because retention has deleted messages that it had not read.")]
    public static partial void SessionLost(this ILogger log, string client);

    [LoggerMessage(720, LogLevel.Warning, "Topic {Topic} cannot be read yet, so subscriptions to it are refused. Check the witnesses with bft status.")]
    public static partial void TopicNotReady(this ILogger log, string topic);

    [LoggerMessage(721, LogLevel.Error, "Reading topic {Topic} failed, and will be tried again: {Reason}")]
    public static partial void ReadFailed(this ILogger log, string topic, string reason);

    [LoggerMessage(722, LogLevel.Error, "Could not save the gateway's state, and will try again: {Reason}")]
    public static partial void SaveFailed(this ILogger log, string reason);

    [LoggerMessage(723, LogLevel.Error, "Ignoring the damaged file {File}. What it held starts anew.")]
    public static partial void Damaged(this ILogger log, string file);

    [LoggerMessage(730, LogLevel.Error, "Internal error. Please report it.")]
    public static partial void Defect(this ILogger log, Exception error);
}
