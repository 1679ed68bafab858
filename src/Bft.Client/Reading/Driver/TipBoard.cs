using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Tips that name what is not known covered yet. Most become known with the next range, without a look at their signatures; the rest is verified on a later tick.</summary>
/// <remarks>Bounded: at most <see cref="WaitingMax"/> per witness, about 1 KiB each; a tip beyond is verified at once, and one that does not hold ends its session.</remarks>
internal sealed class TipBoard(Committee committee, AckVerifier verifier)
{
    /// <summary>A tip waits this long for the range that it names. Unit: ticks.</summary>
    private const int WaitMaxTicks = 2;

    /// <summary>Most tips verified in one tick: about 30 × a quorum × 50 µs.</summary>
    private const int VerifiedPerTickMax = 30;

    private const int WaitingMax = 1024;

    private readonly Dictionary<StreamId, QuorumCertificate?[]> _waiting = [];
    private readonly Queue<(StreamId Stream, long Since)>?[] _queues = new Queue<(StreamId, long)>?[committee.IndexEnd]; // bound: WaitingMax each
    private int _turn;
    private long _now;

    public bool IsEmpty => _waiting.Count == 0;

    public int WaitingOf(WitnessIndex witness) => _queues[witness.Value]?.Count ?? 0;

    public void OnTip(WitnessIndex from, QuorumCertificate tip, ReceiverRole role, ReceiverEffects effects)
    {
        if (role.IsKnownCovered(tip.Batch))
        {
            role.OnKnownTip(from, tip.Batch, effects);
            return;
        }

        bool isKnownStream = _waiting.TryGetValue(tip.Batch.Stream, out QuorumCertificate?[]? tips);
        if (WaitingOf(from) >= WaitingMax && tips?[from.Value] is null)
        {
            Judge(from, tip, role, effects);
            return;
        }

        if (!isKnownStream)
        {
            tips = new QuorumCertificate?[committee.IndexEnd];
            _waiting.Add(tip.Batch.Stream, tips);
        }

        if (tips![from.Value] is null)
        {
            (_queues[from.Value] ??= new()).Enqueue((tip.Batch.Stream, _now));
        }

        tips[from.Value] = tip;
    }

    /// <summary>More of this stream is known covered.</summary>
    public void OnCovered(StreamId stream, ReceiverRole role, ReceiverEffects effects)
    {
        if (!_waiting.TryGetValue(stream, out QuorumCertificate?[]? tips))
        {
            return;
        }

        for (int i = 0; i < tips.Length; i++)
        {
            if (tips[i] is { } tip && role.IsKnownCovered(tip.Batch))
            {
                tips[i] = null;
                role.OnKnownTip(new WitnessIndex(i), tip.Batch, effects);
            }
        }
    }

    /// <summary>Verifies what has waited long enough: these tips show that the serving witness lags, or that there are streams which it hides (R4).</summary>
    public void OnTick(ReceiverRole role, ReceiverEffects effects)
    {
        _now++;
        for (int i = 0; i < VerifiedPerTickMax && TakeTurn() is { } oldest; i++)
        {
            if (!_waiting.TryGetValue(oldest.Stream, out QuorumCertificate?[]? tips))
            {
                continue;
            }

            if (tips[oldest.From.Value] is { } tip)
            {
                tips[oldest.From.Value] = null;
                Judge(oldest.From, tip, role, effects);
            }

            if (Array.TrueForAll(tips, tip => tip is null))
            {
                _waiting.Remove(oldest.Stream);
            }
        }
    }

    /// <summary>R4: the witnesses take turns, so that one witness's flood of tips does not keep the others' tips waiting.</summary>
    private (StreamId Stream, WitnessIndex From)? TakeTurn()
    {
        for (int tried = 0; tried < _queues.Length; tried++)
        {
            int witness = _turn;
            _turn = (_turn + 1) % _queues.Length;
            if (_queues[witness] is { Count: > 0 } queue && queue.Peek().Since + WaitMaxTicks < _now)
            {
#if PLANTED
                _turn = Crypto.Planted.Is("tips-take-no-turns") ? witness : _turn;
#endif
                return (queue.Dequeue().Stream, new WitnessIndex(witness));
            }
        }

        return null;
    }

    private void Judge(WitnessIndex from, QuorumCertificate tip, ReceiverRole role, ReceiverEffects effects)
    {
        if (verifier.TryVerify(tip, out VerifiedCertificate? verified, out RejectReason reason))
        {
            role.OnTip(from, verified, effects);
        }
        else
        {
            effects.Misbehaved.Add(new Misbehaved(from, reason));
        }
    }
}
