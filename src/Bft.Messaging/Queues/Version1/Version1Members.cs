namespace Bft.Messaging;

/// <summary>The members of release 0.2.0 that may be alive. They answer no roll call, but they write every 2 s.</summary>
internal sealed class Version1Members(MemberClock clock)
{
    private const int MembersMax = 1024;
    private const long OnlyInHistory = long.MaxValue;

    private readonly Dictionary<StreamKey, long> _deadAtMs = []; // bound: MembersMax

    public bool MayBeAlive => _deadAtMs.Count > 0;

    public void OnRecord(StreamKey from, GroupRecord record, bool isLive)
    {
        _deadAtMs.Remove(from);
        if (!record.IsLeaving && (_deadAtMs.Count < MembersMax || isLive))
        {
            if (_deadAtMs.Count == MembersMax)
            {
                _deadAtMs.Remove(_deadAtMs.MinBy(member => member.Value).Key);
            }

            _deadAtMs[from] = isLive ? clock.NowMs + Membership.SilenceMs : OnlyInHistory;
        }
    }

    /// <summary>A newer member has written to the stream, so the stream's journal has passed to it.</summary>
    public void OnReplaced(StreamKey stream) => _deadAtMs.Remove(stream);

    /// <summary>This member has heard its own roll call, so it would hear the others too from now on.</summary>
    public void OnRollCall() => Change(deadAtMs => deadAtMs == OnlyInHistory ? clock.NowMs + Membership.AnswerMs : deadAtMs);

    /// <summary>Lets the time of all begin again, because the cluster was slow.</summary>
    public void Excuse() => Change(deadAtMs => Math.Max(deadAtMs, clock.NowMs + Membership.SilenceMs));

    public void DropSilent()
    {
        foreach ((StreamKey member, long deadAtMs) in _deadAtMs)
        {
            _ = deadAtMs < clock.NowMs && _deadAtMs.Remove(member);
        }
    }

    private void Change(Func<long, long> change)
    {
        foreach ((StreamKey member, long deadAtMs) in _deadAtMs.ToArray())
        {
            _deadAtMs[member] = change(deadAtMs);
        }
    }
}
