using Bft.Gateway;
using Bft.Gateway.Amqp;
using Bft.Messaging;
using Bft.Protocol.Membership;

namespace Bft.Sim.Gateways;

/// <summary>One seeded run of two or three gateways with one key: the real role and queues, over modelled witnesses.</summary>
/// <remarks>Faults come first. Then one gateway must serve soon, stay active, and deliver all that was confirmed.</remarks>
internal sealed class GatewaysRun
{
    public const int PlacesMax = 3;
    public const int TickMs = 50;

    private const long FaultsEndMs = 50_000;

    /// <summary>A late claim of a crashed process can displace the first run after the faults, so this allows for two takeovers.</summary>
    private const long ServingFromMs = FaultsEndMs + 20_000;
    private const long LoadEndMs = ServingFromMs + 8000;

    /// <summary>The active gateway must also stay so while it is idle.</summary>
    private const long EndMsMin = LoadEndMs + 10_000;
    private const long EndMsMax = LoadEndMs + 60_000;

    private readonly Machine[] _machines;
    private readonly SimulatedGateway?[] _gateways;
    private readonly PriorityQueue<Action, (long AtMs, int Number)> _later = new();
    private readonly int _faultsPerMinute;
    private int _lastId;

    public GatewaysRun(ulong seed)
    {
        Random = new Random((int)(Hashes.Mix(seed) >> 33));
        CommitteeSize size = new(Random.Next(5) == 0 ? 7 : 4);
        Witnesses = new ModelWitnesses(this, size, liars: Random.Next(5) == 0 ? 0 : size.FaultyMax);
        State = new ModelTopic<StateRecord>("gateway/gw", Witnesses);
        Jobs = new ModelTopic<Content>("jobs", Witnesses);
        Ledger = new Ledger(this);
        AreAllStandbys = Random.Next(4) > 0;
        IsHeld = Random.Next(2) == 0;
        Limits = new Limits { CachedBytes = Random.Next(2) == 0 ? 1024 : 1 << 20 };
        StateBytesMax = Random.Next(2) == 0 ? 4000 : 1 << 26;
        _faultsPerMinute = Random.Next(2, 12);
        _machines = [.. Enumerable.Range(0, Random.Next(2, PlacesMax + 1)).Select(place => new Machine(this, place))];
        _gateways = new SimulatedGateway?[_machines.Length];
        Payments = new ModelTopic<Payment>("payments", Witnesses);

        // G11: the small list overflows in most runs.
        if (seed % 8 == 6)
        {
            UndeliveredMax = Random.Next(2) == 0 ? 3 : 10_000;
        }

        // The device's many commits and the quick restarts would hide other faults, so only some runs have them.
        if (seed % 4 == 0)
        {
            Device = new SimulatedDevice(this);
            foreach (Machine machine in _machines)
            {
                machine.Folder = Random.NextInt64();
            }
        }
    }

    public Random Random { get; }

    public ModelWitnesses Witnesses { get; }

    public ModelTopic<StateRecord> State { get; }

    public ModelTopic<Content> Jobs { get; }

    public ModelTopic<Payment> Payments { get; }

    public SimulatedDevice? Device { get; }

    public Ledger Ledger { get; }

    /// <summary>Otherwise some processes start without the option, and so take over at once.</summary>
    public bool AreAllStandbys { get; }

    /// <summary>Whether the witnesses delete what the gateway reports as done.</summary>
    public bool IsHeld { get; }

    public Limits Limits { get; }

    /// <summary>A small limit makes snapshots frequent.</summary>
    public long StateBytesMax { get; }

    /// <summary>G11: the room for messages that a process cannot open. It is 0 in a run without encrypted messages.</summary>
    public int UndeliveredMax { get; }

    public long NowMs { get; private set; }

    public long Crashes { get; private set; }

    public bool HasFaults => NowMs < FaultsEndMs;

    public bool HasLoad => NowMs < LoadEndMs;

    public GatewaysRun Run()
    {
        try
        {
            for (; NowMs < EndMsMax && Ledger.Violation is null && (NowMs < EndMsMin || !Ledger.IsAllAcked); NowMs += TickMs)
            {
                Step();
            }

            Finish();
            new LiveQueueRun(Random, Ledger).Run();
            new ReceiptsRun(Random, Ledger).Run();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Ledger.Fail("exception", $"A gateway threw an exception: {error}");
        }

        return this;
    }

    public int NextId() => ++_lastId;

    public bool IsFaultDue() => HasFaults && Random.Next(60_000 / TickMs) < _faultsPerMinute;

    public long FaultEnd(int lengthMsMax) => Math.Min(FaultsEndMs, NowMs + Random.Next(lengthMsMax));

    /// <summary>Does something after a delay, which is long only during the faults.</summary>
    public void Later(Action action) => _later.Enqueue(action, (Random.Next(3) == 0 ? FaultEnd(10_000) : NowMs, NextId()));

    public bool HasNewerWriterThan(SimulatedGateway gateway) =>
        State.Streams.SelectMany(stream => stream.Messages).Any(record => record.HasValues && record.Run > gateway.Id);

    private void Step()
    {
        while (_later.TryPeek(out _, out (long AtMs, int) due) && due.AtMs <= NowMs)
        {
            _later.Dequeue()();
        }

        Witnesses.Step();
        State.Spread(Random);
        Jobs.Spread(Random);
        Payments.Spread(Random);
        Device?.Step(_gateways[Random.Next(_gateways.Length)]?.Session);
        foreach (Machine machine in _machines)
        {
            machine.Tick();
            if (IsFaultDue())
            {
                Strike(machine);
            }

            if (machine.IsRunning)
            {
                Step(machine);
            }
        }
    }

    private void Strike(Machine machine)
    {
        switch (Random.Next(6))
        {
            case 0 or 1 when _gateways[machine.Place] is not null:
                Crashes++;
                machine.LastRun = null;
                End(machine);
                break;
            case 2 when machine.IsRunning:
                _gateways[machine.Place]?.Stop();
                break;
            default:
                machine.Fail();
                break;
        }
    }

    private void Step(Machine machine)
    {
        if (_gateways[machine.Place] is not { } gateway)
        {
            if (Random.Next(HasFaults ? 30 : 2) == 0)
            {
                _gateways[machine.Place] =
                    new SimulatedGateway(this, machine, isStandby: AreAllStandbys || !HasFaults || Random.Next(2) == 0);
            }

            return;
        }

        gateway.Step();
        Ledger.OnStep(gateway);
        if (gateway.Role.Phase == RunPhase.Ended)
        {
            if (gateway is { Session: not null, Role: { IsCutOff: true, IsSuperseded: false } })
            {
                machine.LastRun = new LastRun(gateway.Role.Id, gateway.Store);
            }

            End(machine);
        }
    }

    private void End(Machine machine)
    {
        _gateways[machine.Place]!.End();
        _gateways[machine.Place] = null;
    }

    private void Finish()
    {
        if (Ledger.LastTakeOverMs > ServingFromMs || Ledger.LastConfirmMs < ServingFromMs)
        {
            Ledger.Fail("failover",
                $"The last takeover was at {Ledger.LastTakeOverMs} ms, and the last confirm at {Ledger.LastConfirmMs} ms.");
        }

        if (_gateways.Where(gateway => gateway?.Broker?.IsServing == true).ToArray() is [{ } active])
        {
            Ledger.OnEnd(active.Broker!.Host.Topology);
        }
        else
        {
            Ledger.Fail("failover", $"The run does not end with exactly one active gateway.");
        }
    }
}
