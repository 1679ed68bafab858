using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>Witnesses at which this client's key has as many calls open as it may. They may be a dead process's, which a witness forgets; but whoever waits for longer has opened too much, and is told.</summary>
/// <param name="enough">So many witnesses that without them nothing goes on.</param>
/// <param name="timeout">How long they may refuse, in the unit of the times below.</param>
internal sealed class FullWitnesses(int enough, long timeout)
{
    private WitnessSet _full;
    private long _since;
    private string _why = "";

    public void OnRefused(WitnessIndex witness, string why, long now)
    {
        if (_full.Count < enough)
        {
            _since = now;
        }

        _full = _full.With(witness);
        _why = why;
    }

    public void OnOpened(WitnessIndex witness) => _full = _full.Without(witness);

    public void Clear() => _full = WitnessSet.Empty;

    /// <summary>What the last one said, once enough have refused for long enough; null before.</summary>
    public string? WhyOver(long now) => _full.Count >= enough && now - _since >= timeout ? _why : null;
}
