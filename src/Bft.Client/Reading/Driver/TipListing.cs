using Bft.Protocol.Membership;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>Collects the witnesses' lists of tips, for a reader that must know where the topic is now.</summary>
internal sealed class TipListing(ReaderSetup setup, ReaderCalls calls, AckVerifier verifier)
{
    /// <summary>What each tip of a list may take at first.</summary>
    private const long FirstTipMs = 10;

    /// <summary>That time doubles up to this limit with each list that times out, because the line may be slow.</summary>
    private const long TipMsMax = 640;

    private long _tipMs = FirstTipMs;
    private WitnessSet _failed;

    public LatestTips Tips { get; } = new(setup.Committee, verifier);

    /// <summary>R11: whether a list counts only while its call is open.</summary>
    public bool ForgetsEndedCalls { get; init; }

    /// <summary>Whether each witness has given its list, or has failed to.</summary>
    public bool HasAskedAll => setup.Committee.Members.All(witness => Tips.HasAllOf(witness) || _failed.Contains(witness));

    public void OnFrame(in ReceivedFrame received)
    {
        if (received.Frame is HeartbeatFrame)
        {
            Tips.OnHeartbeat(received.From);
        }
        else if (received.Tip is { } tip && !Tips.OnTip(received.From, tip))
        {
            calls.Close(received.From, received.Channel, "The witness's latest certificate for a stream fails verification.");
        }
    }

    public void OnEnded(WitnessIndex witness)
    {
        _failed = _failed.With(witness);
        if (ForgetsEndedCalls)
        {
            Tips.Forget(witness);
        }

        Tips.OnClosed(witness);
    }

    public void OnTick()
    {
        foreach (WitnessIndex slow in setup.Committee.Members.Where(IsLate).ToArray())
        {
            _tipMs = Math.Min(2 * _tipMs, TipMsMax);
            calls.Close(slow, SubscriptionChannel.Tips, "Timed out waiting for the witness to list its streams.");
        }
    }

    private bool IsLate(WitnessIndex witness) =>
        !Tips.HasAllOf(witness) && calls.LinkOf(witness, SubscriptionChannel.Tips) is { } link && !link.IsProgressing(calls.NowMs)
        && link.AgeAt(calls.NowMs) > setup.Options.SilenceMax.TotalMilliseconds + (_tipMs * Tips.CountOf(witness));
}
