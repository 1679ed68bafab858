using System.Security.Cryptography;
using System.Text;

namespace Bft.Gateway;

/// <summary>Makes sessions and shared groups, each with its queue.</summary>
internal sealed class SessionFactory(
    Router router, QueueMemory memory, SerialNumbers numbers, RetainedStore retained, UndeliveredMessages undelivered, IFencing fencing,
    StateStore state, Monitoring monitoring, TimeProvider time)
{
    public MqttSession CreateSession(string clientId, User user, bool isDurable, byte[]? origin = null) =>
        new(clientId, user, fencing.Run, time, wake =>
            new DeliveryQueue(router, memory, numbers, retained, undelivered, state, monitoring, time, $"{MqttSession.Kind}/{clientId}", wake)
            {
                IsSaved = isDurable,
                Read = user.Read,
                Origin = origin ?? Encoding.ASCII.GetBytes(RandomNumberGenerator.GetHexString(16)),
            });

    /// <param name="filter">The filter of the first member.</param>
    /// <param name="onDue">Is called when <see cref="SharedGroup.Distribute"/> is due. It must only signal.</param>
    public SharedGroup CreateGroup(Filter filter, Action<SharedGroup> onDue) => new(filter, group =>
        new DeliveryQueue(
            router, memory, numbers, retained, undelivered, state, monitoring, time, $"{SharedGroup.Kind}/{group.Key}", () => onDue(group))
        {
            IsSaved = true,
            IsShared = true,
            Read = filter.Topics,
        });
}
