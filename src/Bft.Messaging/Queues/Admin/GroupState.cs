namespace Bft.Messaging;

/// <summary>What a group's records say about one topic of jobs, beside the progress.</summary>
/// <param name="Name">The group, or null for a consumer without one.</param>
/// <param name="Watermark">Its leader's last watermark, if that covers an open job.</param>
/// <param name="SilentSince">When its leader was last heard, or null if the jobs that its members hold are running.</param>
internal sealed record GroupState(string? Name, Watermark? Watermark = null, DateTimeOffset? SilentSince = null);
