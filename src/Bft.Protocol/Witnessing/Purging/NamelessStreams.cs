using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Witnessing;

/// <summary>
/// X4: bounds the streams of which only a certificate is known. A certificate names no topic, so anybody who has kept
/// those of purged streams can show them again.
/// </summary>
internal sealed class NamelessStreams
{
    /// <summary>A stream is given up when all peers have been asked for it in vain so many times.</summary>
    private const int RoundsMax = 4;

    /// <summary>A source that has brought so many worthless streams may bring only one more a second.</summary>
    private const int DebtMax = 1024;

    private const int SecondTicks = 50;
    private const int LooksPerTick = 256;

    /// <summary>The clients count as one source, after the witnesses.</summary>
    private const int Clients = CommitteeSize.Max;

    private readonly Queue<(KnownStream Stream, int Source)> _streams = new(); // bound: NodeLimits.StreamsPerPublisherMax for each source
    private readonly int[] _open = new int[Clients + 1];
    private readonly int[] _debts = new int[Clients + 1];
    private readonly long[] _lastAt = new long[Clients + 1];
    private long _tick;

    public bool Admits(WitnessIndex? peer, NodeLimits limits) =>
        (peer?.Value ?? Clients) is var source && _open[source] < limits.StreamsPerPublisherMax
        && (_debts[source] < DebtMax || _tick - _lastAt[source] >= SecondTicks);

    public void Add(KnownStream stream, WitnessIndex? peer)
    {
        int source = peer?.Value ?? Clients;
        _streams.Enqueue((stream, source));
        _open[source]++;
        _lastAt[source] = _tick;
    }

    /// <param name="isMerging">B4: a member that has the stream may start late, so nothing is given up.</param>
    /// <param name="giveUp">Forgets a stream.</param>
    public void OnTick(bool isMerging, Action<StreamId> giveUp)
    {
        _tick++;
        for (int left = Math.Min(_streams.Count, LooksPerTick); left > 0; left--)
        {
            (KnownStream stream, int source) = _streams.Dequeue();
            bool isGenuine = stream.Witness is not { Header: null, SetAside: null };
            if (!isGenuine && !stream.IsForgotten && (isMerging || stream.FruitlessRounds < RoundsMax))
            {
                _streams.Enqueue((stream, source));
                continue;
            }

            _open[source]--;
            _debts[source] = Math.Clamp(_debts[source] + (isGenuine ? -1 : 1), 0, DebtMax);
            if (!isGenuine && !stream.IsForgotten)
            {
                giveUp(stream.Id);
            }
        }
    }
}
