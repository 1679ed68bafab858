using Bft.Client;
using Bft.Messaging.Internal;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>U2, B5: tells the witnesses a consumer's positions in one topic, until a restore. One task at a time uses it.</summary>
internal sealed class DoneReports(BftClient client, Topic topic, string consumer)
{
    private readonly RestoreCheck _restore = new(client);
    private readonly PositionReports _reports = new(client, topic, consumer);

    public bool IsNamed => _reports.IsNamed;

    public Task SendAsync(ulong generation, IEnumerable<Slot> ends, CancellationToken cancellationToken) =>
        _reports.SendAsync(generation, ends, _restore.ThrowIfRestored, cancellationToken);
}
