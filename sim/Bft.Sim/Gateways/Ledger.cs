using Bft.Gateway;
using Bft.Gateway.Amqp;

namespace Bft.Sim.Gateways;

/// <summary>Notes what the clients of all runs were told, and checks the gateway's promises.</summary>
internal sealed class Ledger(GatewaysRun run)
{
    /// <summary>The property that each check stands for, which gives the exit code.</summary>
    private static readonly Dictionary<string, string> CheckerOf = new(StringComparer.Ordinal)
    {
        ["no-loss"] = "durability",
        ["kept-declarations"] = "durability",
        ["marked-repeats"] = "no-duplication",
        ["exactly-once"] = "no-duplication",
        ["one-active"] = "thresholds",
        ["until-done"] = "until-done",
        ["failover"] = "validity",
        ["due-times"] = "validity",
        ["own-receipts"] = "access-control",
        ["exception"] = "no-crash",
    };

    private readonly SortedSet<int> _confirmed = [];
    private readonly HashSet<int> _acked = [];
    private readonly Dictionary<int, (ModelStream<Content> Stream, int Index)> _unlisted = [];
    private readonly HashSet<int> _delivered = [];
    private readonly HashSet<int> _deliveredUnmarked = [];
    private readonly SortedSet<string> _declared = new(StringComparer.Ordinal);
    private readonly HashSet<string> _deleting = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _deleted = new(StringComparer.Ordinal);
    private RunId _newestServing;

    public ModelViolation? Violation { get; private set; }

    public long TakeOvers { get; private set; }

    public long Repeats { get; private set; }

    public long Confirms => _confirmed.Count;

    public long LastConfirmMs { get; private set; }

    public long LastTakeOverMs { get; private set; }

    public bool IsAllAcked => _confirmed.All(id => _acked.Contains(id) || _unlisted.ContainsKey(id));

    public void Fail(string check, FormattableString text) =>
        Violation ??= new(CheckerOf[check], check, FormattableString.Invariant($"At {run.NowMs} ms: ") + FormattableString.Invariant(text));

    public void OnConfirmed(int id)
    {
        _confirmed.Add(id);
        LastConfirmMs = run.NowMs;
    }

    public void OnAcked(int id) => _acked.Add(id);

    /// <summary>G11: a full list has no room for a message. It need not be delivered then, but it must stay in its topic.</summary>
    public void OnUnlisted(int id, ModelStream<Content> stream, int index) => _unlisted[id] = (stream, index);

    public void OnDeclared(string queue) => _declared.Add(queue);

    public void OnDeleting(string queue) => _deleting.Add(queue);

    public void OnDeleted(string queue) => _deleted.Add(queue);

    /// <summary>Without the option, a process that was replaced may go on delivering.</summary>
    public void OnDelivered(int id, bool isMarked)
    {
        Repeats += _delivered.Add(id) ? 0 : 1;
        if (!isMarked && !_deliveredUnmarked.Add(id) && run.AreAllStandbys)
        {
            Fail("marked-repeats", $"Message {id} was delivered twice without a mark.");
        }
    }

    public void OnServing(SimulatedGateway gateway)
    {
        TakeOvers++;
        LastTakeOverMs = run.NowMs;
        if (gateway.Id > _newestServing)
        {
            _newestServing = gateway.Id.Value;
        }
    }

    public void OnStep(SimulatedGateway gateway)
    {
        if (IsReplaced(gateway) && gateway.Role.Covers(gateway.Machine.Now))
        {
            Fail("one-active", $"The gateway of machine {gateway.Machine.Place} holds its lease although a newer run serves.");
        }
    }

    public void OnNeededDeleted(SimulatedGateway gateway)
    {
        if (!run.HasNewerWriterThan(gateway))
        {
            Fail("until-done", $"The newest run needs a message that was deleted.");
        }
    }

    public void OnNoSnapshot(SimulatedGateway gateway)
    {
        if (!run.HasNewerWriterThan(gateway))
        {
            Fail("until-done", $"The newest run finds no whole snapshot.");
        }
    }

    /// <summary>Call it when the last run has had the time to deliver everything.</summary>
    public void OnEnd(Topology topology)
    {
        foreach (string queue in _declared.Where(queue => !_deleting.Contains(queue) && topology.FindQueue(queue) is null))
        {
            Fail("kept-declarations", $"The queue {queue} was declared, and is gone.");
        }

        foreach (string queue in _deleted.Where(queue => topology.FindQueue(queue) is not null))
        {
            Fail("kept-declarations", $"The queue {queue} was deleted, and is back.");
        }

        foreach (int id in _confirmed.Where(id => !_acked.Contains(id)))
        {
            if (!_unlisted.TryGetValue(id, out (ModelStream<Content> Stream, int Index) place))
            {
                Fail("no-loss", $"Message {id} was confirmed, and no consumer has finished it.");
            }
            else if (place.Stream.Deleted.Contains(place.Index))
            {
                Fail("until-done", $"Message {id} was deleted, although no gateway could pass it on.");
            }
        }
    }

    private bool IsReplaced(SimulatedGateway gateway) => gateway.Id < _newestServing;
}
