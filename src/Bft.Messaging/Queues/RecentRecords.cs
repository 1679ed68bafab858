using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>
/// Holds back the last records of a group's topic until they have shown that a snapshot covers all earlier ones. To the
/// reader it then looks as if retention had deleted those. Thread-safe.
/// </summary>
internal sealed class RecentRecords(IRecordSink reader) : IRecordSink
{
    private const int Batches = SnapshotSchedule.MessagesMax * 3 / 2;
    private const long BytesMax = 32 << 20;
    private const int Overhead = 512;

    private readonly Lock _gate = new();
    private readonly List<Action> _held = []; // bound: BytesMax
    private GroupLog? _log = new(); // null once the reader has got the records
    private long _bytes;
    private bool _hasPurge;

    /// <summary>Whether the reader has got the records, and gets all further ones.</summary>
    public bool IsReleased => _log is null;

    /// <summary>Returns where the last records begin, or null if that would leave nothing out.</summary>
    public static Cursor? StartBefore(Cursor head)
    {
        Cursor start = new(head.Topic);
        foreach ((StreamId stream, CursorPosition end) in head.Positions.Where(one => one.Value.Next.Value > Batches))
        {
            start.Set(stream, new CursorPosition(new Sequence(end.Next.Value - Batches)));
        }

        return start.Positions.Count > 0 ? start : null;
    }

    public void OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive)
    {
        GroupMessage kept = IsReleased ? message : message with { Payload = message.Payload.ToArray() };
        Pass(log => log.OnMessage(kept), () => reader.OnMessage(kept, source, isLive), kept.Payload.Length);
    }

    public void OnGap(StreamKey stream, ulong floor) => Pass(log => log.OnGap(stream, floor), () => reader.OnGap(stream, floor));

    /// <summary>A purge hides the gaps of its streams, so nothing that was held back can be trusted to be whole.</summary>
    public void OnPurged(IReadOnlyList<StreamKey> streams) =>
        Pass(_ => _hasPurge |= streams.Count > 0, () => reader.OnPurged(streams));

    public void OnHistoryRead()
    {
        lock (_gate)
        {
            if (_bytes <= BytesMax && !_hasPurge && _log!.HasAllTopics)
            {
                _held.ForEach(pass => pass());
                _held.Clear();
                _log = null;
                reader.OnHistoryRead();
            }
        }
    }

    private void Pass(Action<GroupLog> check, Action pass, long bytes = 0)
    {
        lock (_gate)
        {
            if (_log is null)
            {
                pass();
            }
            else if ((_bytes += Overhead + bytes) <= BytesMax)
            {
                check(_log);
                _held.Add(pass);
            }
        }
    }
}
