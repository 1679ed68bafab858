using Bft.Messaging;

namespace Bft.Gateway;

/// <summary>G4: decides when the newest run has been silent for so long that a standby takes over.</summary>
/// <remarks>
/// It counts searches that found nothing new, and not seconds. So neither a pause of the standby nor a time without a quorum
/// counts as silence.
/// </remarks>
internal sealed class Standby
{
    private const int FirstSearchAfterMs = 1000;
    private const int NextSearchAfterMs = 300;
    private const int QuietSearches = 4;

    private int _quietSearches;
    private bool _isQuiet; // since the last search began
    private long _searchAtMs;

    public bool IsRunSilent => _quietSearches >= QuietSearches;

    /// <summary>The newest run has written something, or has only now been asked to.</summary>
    public void Restart(Moment now)
    {
        _quietSearches = 0;
        _isQuiet = false;
        _searchAtMs = now.MonotonicMs + FirstSearchAfterMs;
    }

    /// <summary>Returns true if a search must begin now. Call it only while none is under way.</summary>
    public bool TryAsk(Moment now)
    {
        _isQuiet = now.MonotonicMs >= _searchAtMs;
        return _isQuiet;
    }

    public void OnSearched(Moment now)
    {
        if (_isQuiet)
        {
            _quietSearches++;
            _searchAtMs = now.MonotonicMs + NextSearchAfterMs;
        }
    }
}
