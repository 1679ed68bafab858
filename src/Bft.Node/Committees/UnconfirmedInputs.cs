using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>E8: holds a peer's certificates of earlier epochs until others have confirmed their batches.</summary>
/// <remarks>What follows such a certificate in a fetch waits behind it. The inputs keep their byte budgets, which bounds them.</remarks>
/// <param name="believes">Tells whether a certificate counts, and asks the peers if it does not.</param>
internal sealed class UnconfirmedInputs(Predicate<VerifiedCertificate> believes)
{
    /// <summary>A tip that nobody confirms is dropped after this many ticks. The peer sends it again (W8).</summary>
    private const int TipTicksMax = 100;

    private readonly Dictionary<FetchOrder, Queue<CoreInput>> _fetches = []; // bound: the fetches at a time, and their budgets
    private readonly Queue<(CertificateInput Input, long Since)> _tips = new(); // bound: the budgets of the peers' calls
    private long _tick;

    public bool IsEmpty => _fetches.Count == 0 && _tips.Count == 0;

    public bool TryDefer(CoreInput input)
    {
        bool isUnconfirmed = !IsBelieved(input);
        if (input.Fetch is { } order && (isUnconfirmed || _fetches.ContainsKey(order)))
        {
            _fetches.TryAdd(order, new Queue<CoreInput>());
            _fetches[order].Enqueue(input);
            return true;
        }

        if (isUnconfirmed && input is CertificateInput { TipOf: not null } tip)
        {
            _tips.Enqueue((tip, _tick));
            return true;
        }

        return false;
    }

    public void OnTick() => _tick++;

    /// <summary>Passes on the inputs that may be applied now.</summary>
    public void Resume(Action<CoreInput> apply)
    {
        foreach ((FetchOrder order, Queue<CoreInput> waiting) in _fetches.ToArray())
        {
            while (waiting.TryPeek(out CoreInput? next) && IsBelieved(next))
            {
                apply(waiting.Dequeue());
            }

            if (waiting.Count == 0)
            {
                _fetches.Remove(order);
            }
        }

        for (int left = _tips.Count; left > 0; left--)
        {
            (CertificateInput tip, long since) = _tips.Dequeue();
            if (IsBelieved(tip))
            {
                apply(tip);
            }
            else if (_tick - since > TipTicksMax)
            {
                tip.Free();
            }
            else
            {
                _tips.Enqueue((tip, since));
            }
        }
    }

    /// <summary>The fetch was given up.</summary>
    public void Drop(FetchOrder order)
    {
        _fetches.Remove(order, out Queue<CoreInput>? waiting);
        while (waiting?.TryDequeue(out CoreInput? input) == true)
        {
            (input as BatchInput)?.Batch.BodyOwner?.Dispose();
            input.Free();
        }
    }

    private bool IsBelieved(CoreInput input) => input is not CertificateInput certificate || believes(certificate.Certificate);
}
