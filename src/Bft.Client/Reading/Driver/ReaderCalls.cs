using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Transfers;
using Bft.Wire.Dialing;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>A reader's calls: one for batches, and one for tips at each watched witness (R4).</summary>
/// <remarks>It opens and ends them, and counts the refusals. What they bring is not its business.</remarks>
internal sealed class ReaderCalls
{
    /// <summary>How long the witnesses may have no place for another call of this key.</summary>
    private const long FullTimeoutMs = 30_000;

    private readonly ReaderSetup _setup;
    private readonly WatchedWitnesses _watched;
    private readonly FullWitnesses _full;
    private readonly Action<WitnessIndex, SubscriptionChannel> _onEnded;
    private WitnessSet _notAdmitting;

    /// <param name="setup">The reader's.</param>
    /// <param name="watchesAll">Whether the tips of all witnesses are followed, and not those of n − f.</param>
    /// <param name="onEnded">Hears of each call that the witness or this reader has ended.</param>
    public ReaderCalls(ReaderSetup setup, bool watchesAll, Action<WitnessIndex, SubscriptionChannel> onEnded)
    {
        Committee committee = setup.Committee;
        _setup = setup;
        _onEnded = onEnded;
        _full = new FullWitnesses(committee.Size.Responsive, FullTimeoutMs);
        First = setup.Options.FirstServing is { } first && committee.Set.Contains(first)
            ? first
            : committee.Members[(int)(setup.Chance % (ulong)committee.Size.Count)];
        Speeds = new LineSpeeds(committee.Size, committee.Limits.BatchBytesMax);
        Serving = new SubscriptionLink(SubscriptionChannel.Bodies, setup.Chance, setup.Outputs, Speeds);
        _watched = new WatchedWitnesses(setup, First, Speeds, watchesAll ? committee.Size.Count : committee.Size.Responsive);
    }

    /// <summary>The time of the last tick.</summary>
    public long NowMs { get; private set; }

    /// <summary>The witness that is asked first.</summary>
    public WitnessIndex First { get; }

    public LineSpeeds Speeds { get; }

    /// <summary>The call for batches.</summary>
    public SubscriptionLink Serving { get; }

    public bool IsIdle => Serving.IsIdle(NowMs, _setup.Options.SilenceMax) && _watched.IsIdle(NowMs);

    public string SilenceReason => $"The witness sent nothing for {_setup.Options.SilenceMax.TotalSeconds} s.";

    /// <summary>Returns null for a call that this reader has given up.</summary>
    public SubscriptionLink? LinkOf(WitnessIndex witness, SubscriptionChannel channel)
    {
        SubscriptionLink? link = channel == SubscriptionChannel.Bodies ? Serving : _watched.LinkOf(witness);
        return link?.Witness == witness ? link : null;
    }

    /// <summary>Dials the free places for tips, and ends the calls of silent witnesses.</summary>
    public void OnTick(long nowMs)
    {
        NowMs = nowMs;
        if (_full.WhyOver(nowMs) is { } why)
        {
            _setup.Outputs.Refused($"the witnesses refuse further calls from this subscription: {why}", isOutOfCalls: true);
        }

        foreach (WitnessIndex silent in _watched.OnTick(nowMs))
        {
            Close(_watched.LinkOf(silent)!, SilenceReason);
        }
    }

    public void OnClosed(WitnessIndex witness, SubscriptionChannel channel, string reason, bool isRefusal)
    {
        if (LinkOf(witness, channel) is not { } link)
        {
            return;
        }

        link.OnClosed(NowMs);

        // The end of an order takes the right to read its records. The order's reader goes on without them, or says why it cannot.
        bool isExpected = isRefusal && _setup.Topic.Name.StartsWith(BuiltInTopics.Order, StringComparison.Ordinal);
        OnEnded(witness, channel, isExpected ? null : reason);
        if (isRefusal)
        {
            OnNotAdmitted(witness, reason);
        }
    }

    public void OnFull(WitnessIndex witness, string why) => _full.OnRefused(witness, why, NowMs);

    public void OnBytes(WitnessIndex from, long bytes)
    {
        LinkOf(from, SubscriptionChannel.Bodies)?.Transfer?.OnBytes(bytes, NowMs);
        LinkOf(from, SubscriptionChannel.Tips)?.Transfer?.OnBytes(bytes, NowMs);
    }

    /// <summary>Takes note of a frame. Returns false if its call is over, by this frame or before it.</summary>
    /// <param name="received">The frame.</param>
    /// <param name="isLate">Whether the witness still owes something, so that its allowed time keeps running.</param>
    public bool OnFrame(in ReceivedFrame received, bool isLate)
    {
        if (LinkOf(received.From, received.Channel) is not { } link)
        {
            return false;
        }

        // A witness refuses a subscription for its memory only after the session is open.
        if (!link.HasAnswered && received.Frame is not EndFrame)
        {
            _full.OnOpened(received.From);
            if (link == Serving)
            {
                // The witnesses that have refused to serve are not asked again.
                _full.Clear();
            }
        }

        link.HasAnswered = true;
        link.OnHeard(NowMs, isLate);
        switch (received)
        {
            case { Fault: { } fault }:
                Close(link, fault);
                return false;
            case { Frame: EndFrame end }:
                OnEnd(link, received.From, end);
                return false;
            case { Frame: HeartbeatFrame, Channel: SubscriptionChannel.Tips }:
                _notAdmitting = _notAdmitting.Without(received.From);
                return true;
            default:
                return true;
        }
    }

    /// <param name="link">The call to end.</param>
    /// <param name="reason">What is wrong with the witness, or null if nothing is.</param>
    public void Close(SubscriptionLink link, string? reason)
    {
        WitnessIndex witness = link.Witness!.Value;
        link.Close(NowMs);
        OnEnded(witness, link == Serving ? SubscriptionChannel.Bodies : SubscriptionChannel.Tips, reason);
    }

    /// <summary>Ends a call, if there is one.</summary>
    public void Close(WitnessIndex witness, SubscriptionChannel channel, string reason)
    {
        if (LinkOf(witness, channel) is { } link)
        {
            Close(link, reason);
        }
    }

    /// <summary>Ends all calls for good, and tells nobody.</summary>
    public void Abandon()
    {
        foreach (SubscriptionLink? link in _setup.Committee.Members.Select(_watched.LinkOf).Append(Serving))
        {
            if (link?.Witness is not null)
            {
                link.Close(NowMs);
            }
        }
    }

    private void OnEnd(SubscriptionLink link, WitnessIndex witness, EndFrame end)
    {
        string text = PlainText.Escape(end.Text);
        Close(link, end.Reason == EndReason.Purged ? null : $"The witness ended the subscription ({end.Reason}): {text}");
        if (end.Reason == EndReason.NotAllowed)
        {
            OnNotAdmitted(witness, text);
        }
        else if (end.Reason == EndReason.OverLimit)
        {
            OnFull(witness, text);
        }
    }

    private void OnEnded(WitnessIndex witness, SubscriptionChannel channel, string? reason)
    {
        if (reason is not null)
        {
            SubscriptionChannel other = channel == SubscriptionChannel.Bodies ? SubscriptionChannel.Tips : SubscriptionChannel.Bodies;
            _setup.Outputs.Notify(new WitnessLost(witness, reason, LinkOf(witness, other)?.IsOpen == true));
        }

        _onEnded(witness, channel);
    }

    /// <summary>When f + 1 witnesses do not let this client read, a correct one is among them.</summary>
    private void OnNotAdmitted(WitnessIndex witness, string why)
    {
        _notAdmitting = _notAdmitting.With(witness);
        if (_notAdmitting.Count >= _setup.Committee.Size.OneCorrect)
        {
            _setup.Outputs.Refused(OtherClusterException.Describes(why)
                ? $"the witnesses belong to another cluster. {why}"
                : $"the witnesses do not allow this key to read: {why.TrimEnd('.')}. Add the key under "
                    + "clients and topics in every witness's cluster.yaml, or ask an admin of the directory.");
        }
    }
}
