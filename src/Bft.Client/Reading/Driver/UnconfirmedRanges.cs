using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>E9: keeps what the serving witness sends, in order, while a range of an earlier epoch waits for f + 1 members to confirm it.</summary>
/// <remarks>The frames count against the subscription's credit, which bounds them.</remarks>
internal sealed class UnconfirmedRanges(Committee committee, ByteCredit credit, ICallOutputs outputs)
{
    /// <summary>What a frame counts for beside its body, for itself and for each of its statements.</summary>
    private const int FrameBytes = 512;

    private readonly Confirmations _confirmations = new(witnesses => committee.CountIn(witnesses) >= committee.Size.OneCorrect);
    private readonly Queue<ReceivedFrame> _waiting = new(); // bound: the credit

    /// <summary>The time since which the first frame has waited, or null if none does.</summary>
    public long? WaitingSinceMs { get; private set; }

    public bool TryKeep(in ReceivedFrame received, long nowMs)
    {
        if (received.Channel != SubscriptionChannel.Bodies || (IsConfirmed(received) && _waiting.Count == 0))
        {
            return false;
        }

        credit.Add(CostOf(received));
        _waiting.Enqueue(received);
        WaitingSinceMs ??= nowMs;
        Ask([]);
        return true;
    }

    /// <summary>Takes the next frame that no longer has to wait.</summary>
    public bool TryTake(long nowMs, out ReceivedFrame received)
    {
        if (!_waiting.TryPeek(out received) || !IsConfirmed(received))
        {
            Ask([]);
            return false;
        }

        credit.Remove(CostOf(_waiting.Dequeue()));
        WaitingSinceMs = _waiting.Count == 0 ? null : nowMs;
        return true;
    }

    public void OnAnswer(WitnessIndex from, BatchAnswer answer) => _confirmations.OnAnswer(from, answer);

    public void OnStatements(WitnessIndex from, StatementsAnswer answer) => _confirmations.OnStatements(from, answer);

    public void OnTick()
    {
        _confirmations.OnTick();
        Ask(_confirmations.TakeWalkQuestions());
    }

    /// <summary>The call has ended, so its frames are dropped.</summary>
    public void Clear()
    {
        WaitingSinceMs = null;
        while (_waiting.TryDequeue(out ReceivedFrame received))
        {
            credit.Remove(CostOf(received));
            received.Drop(credit);
        }
    }

    private static long CostOf(in ReceivedFrame received) => received.Frame is BodyFrame ? 0 : FrameBytes * (1L + (received.Range?.Statements.Count ?? 0));

    private bool IsConfirmed(in ReceivedFrame received)
    {
#if PLANTED
        if (Crypto.Planted.Is("receiver-trusts-old-certificates"))
        {
            return true;
        }
#endif
        return received.Range is not { } range || range.Certificate.Epoch == committee.Epoch || _confirmations.Await(range.Certificate.Batch);
    }

    /// <summary>A member's questions leave together, because a call that is still opening takes no further ones.</summary>
    private void Ask(List<(WitnessIndex Witness, BatchQuestion Question)> single)
    {
        IReadOnlyList<BatchQuestion> common = _confirmations.TakeQuestions();
        foreach (WitnessIndex member in common.Count + single.Count > 0 ? committee.Members : [])
        {
            IEnumerable<BatchQuestion> own = single.Where(each => each.Witness == member).Select(each => each.Question);
            if (common.Concat(own).Select(CommitteeFrame.From).ToArray() is { Length: > 0 } frames)
            {
                outputs.HandOver(member, frames);
            }
        }
    }
}
