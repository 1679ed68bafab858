namespace Bft.Gateway;

/// <summary>What a client has said of itself in its CONNECT.</summary>
internal sealed class ConnectionTerms(string address)
{
    public string? ClientId { get; set; }

    /// <summary>Names the connection in the log.</summary>
    public string Name => ClientId is null ? address : $"'{ClientId}' at {address}";

    /// <summary>How long the client may send nothing.</summary>
    public TimeSpan SilenceMax { get; set; } = Transport.ConnectTimeout;

    public bool WantsProblemText { get; set; }
}
