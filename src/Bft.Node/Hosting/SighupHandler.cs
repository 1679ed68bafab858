using System.Runtime.InteropServices;

namespace Bft.Node;

/// <summary>SIGHUP: what may be replaced is read again, one time after the other.</summary>
/// <remarks>Made before anything else: without it the signal ends the process. One that comes during the start counts as soon as there is something to replace.</remarks>
internal sealed class SighupHandler : IDisposable
{
    private readonly Lock _lock = new();
    private readonly PosixSignalRegistration _registration;
    private Action? _reload;
    private bool _isDue;

    public SighupHandler() => _registration = PosixSignalRegistration.Create(PosixSignal.SIGHUP, OnSignal);

    /// <summary>What the signal does from now on.</summary>
    public void Serve(Action reload)
    {
        lock (_lock)
        {
            _reload = reload;
            if (_isDue)
            {
                reload();
            }
        }
    }

    public void Dispose() => _registration.Dispose();

    private void OnSignal(PosixSignalContext signal)
    {
        signal.Cancel = true;
        lock (_lock)
        {
            _isDue = _reload is null;
            _reload?.Invoke();
        }
    }
}
