namespace Bft.Gateway;

/// <summary>A request fails with this status. The message becomes the detail of an RFC 9457 answer.</summary>
internal sealed class Problem(int status, string detail) : Exception(detail)
{
    public int Status => status;
}
