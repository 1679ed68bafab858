namespace Bft.Gateway;

/// <summary>A request fails with this status. The message becomes the detail of an RFC 9457 answer.</summary>
internal sealed class Problem(int status, string detail) : Exception(detail)
{
    public static Problem Revoked => new(403, "The user was removed or changed while this call was waiting.");

    public int Status => status;

    /// <summary>The request's message, if that is certified in spite of the failure.</summary>
    public PublishedAnswer? Certified { get; init; }
}
