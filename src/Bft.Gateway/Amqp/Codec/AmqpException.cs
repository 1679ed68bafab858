namespace Bft.Gateway.Amqp;

/// <summary>The reply codes of AMQP 0-9-1 that the gateway sends.</summary>
internal enum ReplyCode
{
    NoRoute = 312,
    ConnectionForced = 320,
    AccessRefused = 403,
    NotFound = 404,
    ResourceLocked = 405,
    PreconditionFailed = 406,
    FrameError = 501,
    SyntaxError = 502,
    CommandInvalid = 503,
    ChannelError = 504,
    UnexpectedFrame = 505,
    ResourceError = 506,
    NotAllowed = 530,
    NotImplemented = 540,
    InternalError = 541,
}

/// <summary>An error that closes a channel or a connection. Its message is a <see cref="WireText"/>.</summary>
/// <remarks>Client libraries look for some of RabbitMQ's phrases, such as "no queue", so the messages keep those.</remarks>
internal sealed class AmqpException(ReplyCode code, string message) : Exception(message)
{
    public ReplyCode Code => code;

    public bool ClosesChannel => code is >= ReplyCode.AccessRefused and <= ReplyCode.PreconditionFailed;

    /// <summary>The text for the client, which begins with the code's name, as in NOT_FOUND.</summary>
    public string ReplyText =>
        $"{System.Text.Json.JsonNamingPolicy.SnakeCaseUpper.ConvertName(code.ToString())} - {Message}";

    public static AmqpException Precondition(string message) => new(ReplyCode.PreconditionFailed, message);

    public static AmqpException Unexpected(Method method) =>
        new(ReplyCode.CommandInvalid, $"a client cannot send the method {(uint)method >> 16}.{(uint)method & 0xFFFF} here");

    public static AmqpException Malformed(string message) => new(ReplyCode.FrameError, message);
}
