using Bft.Gateway;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Sim.Gateways;

/// <summary>One run of a gateway. It does for the real <see cref="RunRole"/> what <see cref="StateTopic"/> does in a process.</summary>
internal sealed class SimulatedGateway
{
    private const int PartBytes = 200;

    private readonly GatewaysRun _run;
    private readonly Queue<StateRecord> _unsent = new();
    private ModelStream<StateRecord>? _stream;
    private ModelSearch<StateRecord>? _search;
    private ModelSearch<StateRecord>? _load;
    private Cursor? _read; // null until the first search has said where to begin
    private bool _isStopping;
    private long _advancedAtMs;

    public SimulatedGateway(GatewaysRun run, Machine machine, bool isStandby)
    {
        _run = run;
        Machine = machine;
        IsStandby = isStandby;
        Store = new TopicStore(null, NullLogger.Instance) { BytesMax = run.StateBytesMax };
        long random = run.Random.NextInt64();
        random = RunId.RandomOf(machine.Folder ?? random, random);

        // A standby that has a state file to move displaces the active gateway, as one without the option does.
        Role = new RunRole(Store, run.State.Topic, isStandby, random) { ClaimsAtOnce = !isStandby || random % 16 == 0 };
    }

    public Machine Machine { get; }

    public bool IsStandby { get; }

    public TopicStore Store { get; }

    public RunRole Role { get; }

    /// <summary>The id of its claim.</summary>
    public RunId? Id { get; private set; }

    /// <summary>Null until the state is loaded.</summary>
    public SimulatedBroker? Broker { get; private set; }

    /// <summary>Null until the state is loaded, and in a run without the device.</summary>
    public SimulatedSession? Session { get; private set; }

    public void Step()
    {
        if (Machine.IsConnected)
        {
            Read();
            Search();
            Write();
            Load();
        }

        if (Role.IsSuperseded || Role.IsCutOff)
        {
            Stop();
        }

        Broker?.Step(isServing: !_isStopping);
        Session?.Step(isServing: !_isStopping);
        if (Role.IsIdle && Machine.Now.MonotonicMs - _advancedAtMs < Role.PauseMs)
        {
            return;
        }

        _advancedAtMs = Machine.Now.MonotonicMs;
        RunEffects effects = Role.Advance(Machine.Now);
        if (effects.Search)
        {
            _search = new(_run, _run.State, Machine.Place);
        }

        if (effects.Write is { } record)
        {
            Id ??= record.Head.Kind == RecordKind.Claim ? record.Head.Run : null;
            foreach (byte[] part in record.Head.Encode(record.Values, PartBytes))
            {
                _unsent.Enqueue(StateRecord.TryParse(part)!);
            }
        }
    }

    public void Stop()
    {
        if (!_isStopping)
        {
            _isStopping = true;
            Broker?.Stop();
            Role.Stop();
        }
    }

    /// <summary>The process ends. What it had sent may still be certified.</summary>
    public void End()
    {
        Broker?.End();
        Session?.End();
        AbandonWrite();
    }

    private void Read()
    {
        if (_read is not null && _run.Random.Next(4) > 0)
        {
            _run.State.Read(Machine.Place, _read, (stream, index) => Role.OnBatch(
                new Slot(stream.Id, new Sequence((ulong)index)),
                stream.Deleted.Contains(index) ? [] : [stream.Messages[index]], Machine.Now));
        }
    }

    private void Search()
    {
        if (_search?.Step() != true)
        {
            return;
        }

        _read ??= StateReader.Before(_search.End!, _ => 1);
        if (_read.Covers(_search.End!))
        {
            _search = null;
            Role.OnSearched(Machine.Now);
        }
    }

    private void Write()
    {
        if (_unsent.Count == 0 || _run.Random.Next(3) == 0)
        {
            return;
        }

        if (_run.HasFaults && _run.Random.Next(60) == 0)
        {
            AbandonWrite();
            Role.OnWritten(isCertified: false, Machine.Now);
            return;
        }

        _stream ??= _run.State.NewStream();
        for (int parts = _run.Random.Next(1, 30); parts > 0 && _unsent.TryDequeue(out StateRecord? part); parts--)
        {
            _stream.Messages.Add(part);
        }

        if (_unsent.Count == 0)
        {
            Role.OnWritten(isCertified: true, Machine.Now);
        }
    }

    /// <summary>The publisher gives up its stream. Some parts may reach the topic much later.</summary>
    private void AbandonWrite()
    {
        StateRecord[] late = [.. _unsent.Take(_run.Random.Next(_unsent.Count + 1))];
        if (late.Length > 0)
        {
            ModelStream<StateRecord> stream = _stream ?? _run.State.NewStream();
            _run.Later(() => stream.Messages.AddRange(late));
        }

        _unsent.Clear();
        _stream = null;
    }

    private void Load()
    {
        if (Role.Phase != RunPhase.Loading || _isStopping)
        {
            return;
        }

        _load ??= new(_run, _run.State, Machine.Place);
        if (!_load.Step() || !_read!.Covers(_load.End!))
        {
            return;
        }

        StateHistory history = new();
        bool hasGap = false;
        foreach ((StreamId id, CursorPosition end) in _load.End!.Positions)
        {
            ModelStream<StateRecord> stream = _run.State[id];
            hasGap |= stream.Deleted.Count > 0;
            foreach (int index in Enumerable.Range(0, (int)end.Next.Value).Where(index => !stream.Deleted.Contains(index)))
            {
                history.Add(stream.Messages[index]);
            }
        }

        if (!history.IsComplete && (history.Writer is not null || hasGap))
        {
            _run.Ledger.OnNoSnapshot(this);
            return;
        }

        Store.Restore(LastRun.Continue(Machine.LastRun, history));
        Machine.LastRun = null;
        Session = _run.Device is null ? null : new SimulatedSession(_run, this);
        Broker = new SimulatedBroker(_run, this);
        Role.Activate();
    }
}
