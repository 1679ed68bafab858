using Bft.Crypto;

namespace Bft.Sim.Orders;

/// <summary>How one process reaches the witnesses. It may be cut off, unable to write, or deaf to some keys.</summary>
internal sealed class Line(OrdersRun run)
{
    private readonly Dictionary<PublicKey, long> _deafUntilMs = [];
    private readonly int _delayMs = run.Random.Next(4) == 0 ? run.Random.Next(200) : 0;
    private long _cutUntilMs;
    private long _muteUntilMs;

    public int Stickiness { get; } = run.Random.Next(2) == 0 ? 1 : 100;

    public bool IsCut => run.NowMs < _cutUntilMs;

    public bool IsMute => IsCut || run.NowMs < _muteUntilMs;

    public bool HasArrived(StoredStream stream, StoredBatch batch) =>
        run.NowMs > batch.CertifiedMs + _delayMs && run.NowMs >= _deafUntilMs.GetValueOrDefault(stream.Header.Publisher);

    public void Deafen(PublicKey key, long untilMs) => _deafUntilMs[key] = untilMs;

    public void Fail()
    {
        long untilMs = run.FaultEnd();
        switch (run.Random.Next(4))
        {
            case 0:
                _cutUntilMs = untilMs;
                break;
            case 1:
                _muteUntilMs = untilMs;
                break;
            default:
                foreach (PublicKey key in run.AllKeys.Where(_ => run.Random.Next(3) == 0))
                {
                    Deafen(key, untilMs);
                }

                break;
        }
    }
}
