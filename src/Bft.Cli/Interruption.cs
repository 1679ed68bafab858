using System.Runtime.InteropServices;

namespace Bft.Cli;

/// <summary>SIGINT, SIGTERM and SIGQUIT: the first asks the command to end, a second one ends the process at once. Used by `bft` and by `bft sim`.</summary>
internal sealed class Interruption : IDisposable
{
    private readonly CancellationTokenSource _source = new();
    private readonly CancellationTokenSource _aborted = new();
    private readonly PosixSignalRegistration[] _registrations;
    private int _code;
    private long _firstAtMs;

    public Interruption() => _registrations =
    [
        PosixSignalRegistration.Create(PosixSignal.SIGINT, context => On(context, signal: 2)),
        PosixSignalRegistration.Create(PosixSignal.SIGTERM, context => On(context, signal: 15)),
        PosixSignalRegistration.Create(PosixSignal.SIGQUIT, context => On(context, signal: 3)),
    ];

    public CancellationToken Token => _source.Token;

    /// <summary>Is cancelled by the second signal. The process ends when its callbacks have run.</summary>
    public CancellationToken Aborted => _aborted.Token;

    /// <summary>A signal this soon after the first counts as the same one. `timeout` sends each signal twice.</summary>
    public TimeSpan RepeatWindow { get; set; }

    /// <summary>The exit code of a process that the signal ended: 128 and its number. Null before one came.</summary>
    public int? Code => Volatile.Read(ref _code) is var code and not 0 ? code : null;

    public void Dispose()
    {
        foreach (PosixSignalRegistration registration in _registrations)
        {
            registration.Dispose();
        }

        _source.Dispose();
        _aborted.Dispose();
    }

    private void On(PosixSignalContext context, int signal)
    {
        // Signals come by the clock of the operating system.
        long now = TimeProvider.System.MonotonicMs;
        Interlocked.CompareExchange(ref _firstAtMs, now, 0);
        context.Cancel = Math.Abs(now - Volatile.Read(ref _firstAtMs)) < RepeatWindow.TotalMilliseconds;
        if (Interlocked.CompareExchange(ref _code, 128 + signal, 0) == 0)
        {
            context.Cancel = true;
            _source.Cancel();
        }
        else if (!context.Cancel)
        {
            _aborted.Cancel();
        }
    }
}
