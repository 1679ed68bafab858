namespace Bft.Gateway;

/// <summary>Carries a SIGHUP to the gateway. Thread-safe.</summary>
internal sealed class ReloadRequest
{
    private int _isSet;

    public void Set() => Volatile.Write(ref _isSet, 1);

    public bool TryTake() => Interlocked.Exchange(ref _isSet, 0) == 1;
}
