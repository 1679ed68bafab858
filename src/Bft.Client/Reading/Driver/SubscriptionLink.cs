using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Transfers;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>How far one subscription at one witness is, as the driver knows it.</summary>
internal sealed class SubscriptionLink(SubscriptionChannel channel, ulong chance, ICallOutputs outputs, LineSpeeds speeds)
{
    private readonly RedialTimer _redial = new(chance);
    private long? _openedAt;

    /// <summary>At whom; null while nothing is dialled or open.</summary>
    public WitnessIndex? Witness { get; private set; }

    public bool IsOpen => _openedAt is not null;

    /// <summary>Whether the witness has sent a frame since the session was opened.</summary>
    public bool HasAnswered { get; set; }

    /// <summary>When it was opened, or last heard of. Unit: milliseconds.</summary>
    public long LastHeard { get; private set; }

    /// <summary>Measures the bytes on the call's connection. It is null while the call is not open.</summary>
    public Transfer? Transfer { get; private set; }

    /// <summary>Whether bytes arrive fast enough to explain why a frame is late.</summary>
    public bool IsProgressing(long nowMs) => Transfer?.IsProgressing(nowMs) == true;

    /// <summary>Whether no frame has come for too long, and the line is not busy either.</summary>
    public bool IsSilent(long nowMs, TimeSpan silenceMax) =>
        IsOpen && nowMs - LastHeard > silenceMax.TotalMilliseconds && !IsProgressing(nowMs);

    /// <summary>Whether it needs neither a new call nor a look at its silence within the host's longest sleep.</summary>
    public bool IsIdle(long nowMs, TimeSpan silenceMax) =>
        IsOpen && nowMs + TickSchedule.SleepMaxMs - LastHeard <= silenceMax.TotalMilliseconds;

    /// <summary>Holds the witness to the speeds that are known now.</summary>
    public void MeasureAnew(long nowMs) => Transfer = IsOpen ? speeds.Begin(Witness!.Value, nowMs) : null;

    /// <summary>For how long it has been open; 0 when it is not. Unit: milliseconds.</summary>
    public long AgeAt(long nowMs) => nowMs - (_openedAt ?? nowMs);

    /// <summary>Nothing is open or dialled, and it is time to.</summary>
    public bool IsDue(long nowMs) => Witness is null && _redial.IsDue(nowMs);

    public void SkipBackOff(long nowMs) => _redial.Skip(nowMs);

    public void Open(WitnessIndex witness, StartFrame start)
    {
        Witness = witness;
        outputs.Open(witness, start, channel);
    }

    public void OnOpened(long nowMs)
    {
        _openedAt = nowMs;
        HasAnswered = false;
        LastHeard = nowMs;
        MeasureAnew(nowMs);
    }

    /// <param name="nowMs">The present time.</param>
    /// <param name="isLate">Whether the witness still owes something, so that its allowed time keeps running.</param>
    public void OnHeard(long nowMs, bool isLate = false)
    {
        LastHeard = nowMs;
        if (!isLate)
        {
            Transfer?.Restart(nowMs);
        }
    }

    /// <summary>We end it.</summary>
    public void Close(long nowMs)
    {
        outputs.Close(Witness!.Value, channel);
        OnClosed(nowMs);
    }

    /// <summary>It ended, or never began.</summary>
    public void OnClosed(long nowMs)
    {
        _redial.OnEnded(_openedAt, nowMs);
        Witness = null;
        _openedAt = null;
        Transfer = null;
    }
}
