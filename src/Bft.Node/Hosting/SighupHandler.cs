using System.Runtime.InteropServices;

namespace Bft.Node;

/// <summary>Runs the configuration reload on SIGHUP, one reload at a time.</summary>
/// <remarks>
/// It is created first, because an unhandled SIGHUP ends the process. A signal that arrives during start-up is handled
/// as soon as the witness can reload.
/// </remarks>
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

    /// <summary>Reloads as if the signal had arrived.</summary>
    public void Reload()
    {
        lock (_lock)
        {
            _isDue = _reload is null;
            _reload?.Invoke();
        }
    }

    private void OnSignal(PosixSignalContext signal)
    {
        signal.Cancel = true;
        Reload();
    }
}
