using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Stops a worker that gets no job while its key has no room. Its calls may be what the other workers lack.</summary>
internal sealed class RoomCheck(BftClient client, Topic topic)
{
    private const int RecentMs = 5000;

    // A worker that has had a job outlasts one that has not, and the jitter keeps them from all stopping at once.
    private readonly long _patienceMs = RecentMs + Random.Shared.Next(RecentMs);
    private long _patientUntilMs;

    /// <summary>Returns why so many witnesses have just refused calls of a client's key, or null.</summary>
    public static string? WhyNoRoom(BftClient client, int witnesses) => client.RoomRefusals.Within(RecentMs, witnesses) is { } why
        ? $"the witnesses have no room for another call: {why}"
        : null;

    public void OnJob() => Volatile.Write(ref _patientUntilMs, client.Time.MonotonicMs + _patienceMs);

    /// <summary>Call it only while the worker has no job.</summary>
    /// <exception cref="SubscriptionRefusedException">The worker should close its calls, and try again later.</exception>
    public void ThrowIfNoRoom()
    {
        // Without f + 1 witnesses, the others are no quorum.
        if (client.Time.MonotonicMs >= Volatile.Read(ref _patientUntilMs)
            && WhyNoRoom(client, client.Cluster.Committee.Size.OneCorrect) is { } why)
        {
            throw new SubscriptionRefusedException(topic, why) { IsOutOfCalls = true };
        }
    }
}
