using Bft.Gateway;
using Bft.Messaging;

namespace Bft.Sim.Gateways;

/// <summary>The machine of one gateway: its clocks, and whether it is frozen, suspended or cut off.</summary>
internal sealed class Machine(GatewaysRun run, int place)
{
    /// <summary>G2 allows for clocks whose speeds differ by a half.</summary>
    private readonly double _speed = 0.85 + (0.3 * run.Random.NextDouble());
    private double _monotonicMs = run.Random.Next(1, 1_000_000);
    private double _wallMs = 1_800_000_000_000 + run.Random.Next(-60_000, 60_000);
    private long _frozenUntil;
    private long _suspendedUntil;
    private long _cutUntil;
    private long _calmUntil;

    public int Place => place;

    /// <summary>G2: names the locked folder of its gateway, or is null if each process gets a new one.</summary>
    public long? Folder { get; set; }

    /// <summary>G9: what its process remembers.</summary>
    public LastRun? LastRun { get; set; }

    public Moment Now => new((long)_monotonicMs, (long)_wallMs);

    public bool IsRunning => run.NowMs >= _frozenUntil && run.NowMs >= _suspendedUntil;

    public bool IsConnected => run.NowMs >= _cutUntil;

    public void Tick()
    {
        _wallMs += _speed * GatewaysRun.TickMs;
        if (run.NowMs >= _suspendedUntil)
        {
            _monotonicMs += _speed * GatewaysRun.TickMs;
        }
    }

    /// <summary>A wall clock that is set back by just the time of a suspension would hide that, so faults keep a distance.</summary>
    public void Fail()
    {
        if (run.NowMs < _calmUntil)
        {
            return;
        }

        long until = run.FaultEnd(run.Random.Next(2) == 0 ? 3000 : 15_000);
        _calmUntil = until + 2500;
        switch (run.Random.Next(4))
        {
            case 0:
                _frozenUntil = until;
                break;
            case 1:
                _suspendedUntil = until;
                break;
            case 2:
                _cutUntil = until;
                break;
            default:
                _wallMs += run.Random.Next(-3_600_000, 3_600_000);
                break;
        }
    }
}
