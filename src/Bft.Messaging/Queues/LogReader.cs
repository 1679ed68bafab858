using Bft.Client;
using Bft.Crypto;

namespace Bft.Messaging;

/// <summary>Keeps a group's progress for somebody who is no member.</summary>
/// <param name="gate">Guards the log.</param>
/// <param name="changed">Is set after each change.</param>
internal sealed class LogReader(Lock gate, Signal changed) : IRecordSink
{
    public GroupLog Log { get; } = new();

    public void OnMessage(GroupMessage message, (PublicKey Sender, MessagePosition Position)? source, bool isLive) =>
        Change(() => Log.OnMessage(message));

    public void OnGap(StreamKey stream, ulong floor) => Change(() => Log.OnGap(stream, floor));

    public void OnPurged(IReadOnlyList<StreamKey> streams) => Change(() => Log.OnPurged(streams));

    public void OnHistoryRead() => Change(Log.OnHistoryRead);

    private void Change(Action change)
    {
        lock (gate)
        {
            change();
            changed.Set();
        }
    }
}
