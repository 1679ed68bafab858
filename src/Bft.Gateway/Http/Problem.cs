using Bft.Client;
using Bft.Messaging;
using Microsoft.AspNetCore.Http;

namespace Bft.Gateway;

/// <summary>A request fails with this status. The message becomes the detail of an RFC 9457 answer.</summary>
internal sealed class Problem(int status, string detail, Exception? cause = null) : Exception(detail, cause)
{
    public const string RepeatAdvice = "It may still be delivered, so repeat it with the same Idempotency-Key.";

    public static Problem Revoked => new(403, "The user was removed or changed while this call was waiting.");

    public int Status => status;

    /// <summary>The request's message, if that is certified in spite of the failure.</summary>
    public PublishedAnswer? Certified { get; init; }

    /// <summary>In a request with many entries, how many from the first on have taken effect.</summary>
    public int? Accepted { get; init; }

    /// <summary>The index of a bad entry.</summary>
    public int? Entry { get; init; }

    /// <summary>Returns what a client is told about a failure.</summary>
    public static Problem Of(Exception error) => error switch
    {
        Problem problem => problem,
        BadHttpRequestException bad => new(bad.StatusCode, bad.Message),
        ArgumentException => new(400, error.Message.Split(" (Parameter")[0]),
        PublishRefusedException => new(403, $"{error.Message} It may still be delivered later, so repeat it with the same Idempotency-Key."),
        PolicyException or SubscriptionRefusedException => new(403, error.Message),
        SharedChunkException => new(409, "The receipt would also reveal other messages. Add the parameter neighbours to get it anyway."),
        CursorGapException => new(410, error.Message),
        TooManyTopicsException => new(429, error.Message),
        ReplyTimeoutException => new(504, error.Message),
        OperationCanceledException => new(504, $"The message was not certified in time. {RepeatAdvice}"),
        BftException or IOException or ObjectDisposedException => new(503, error.Message),
        _ => new(500, "Internal error. The gateway's log has the details."),
    };
}
