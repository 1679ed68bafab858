using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Reports each call for which a witness has no room, until it is disposed. A consumer tries such calls again.</summary>
internal sealed class NoRoomNotices : IDisposable
{
    private readonly MessageBus _bus;
    private readonly Topic _topic;

    public NoRoomNotices(MessageBus bus, Topic topic)
    {
        _bus = bus;
        _topic = topic;
        bus.Client.Committees.Full += Report;
    }

    public void Dispose() => _bus.Client.Committees.Full -= Report;

    private void Report(string reason) =>
        _bus.Report(BusNoticeKind.NoRoom, _topic, null, $"This worker waits, because a witness has no room for another call: {reason}");
}
