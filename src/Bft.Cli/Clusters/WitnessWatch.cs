using System.Collections.Concurrent;
using System.Globalization;
using Bft.Cli.Output;
using Bft.Cli.Proofs;
using Bft.Client;
using Bft.Configuration;
using Bft.ServiceDefaults;
using Microsoft.Extensions.Logging;

namespace Bft.Cli.Clusters;

/// <summary>Listens to the client library: which witnesses answer, why others do not, and what else an operator should know.</summary>
internal sealed class WitnessWatch(Session session, ClusterFile cluster, EvidenceFolder evidence)
{
    private readonly ConcurrentDictionary<int, bool> _answering = new();
    private readonly ConcurrentDictionary<int, string> _problems = new();
    private readonly ConcurrentDictionary<int, ClockAhead> _clockAhead = new();
    private readonly ConcurrentDictionary<int, FailureCauses> _wrongPins = new();
    private readonly ConcurrentDictionary<int, FailureCauses> _outages = new(); // of the witnesses that were reported lost
    private readonly FailureCauses _withoutRoom = new();
    private readonly UnreadableRecords _unreadable = new(session.Time);
    private readonly Lock _connections = new(); // Several calls to one witness begin and end at the same moment.
    private volatile WitnessesNotAcknowledging? _notAcknowledging;
    private volatile OrderStalled? _stalledOrder;
    private int _everReached;
    private bool _wasAnswered;
    private bool _hasToldWait;

    /// <summary>The settings, with the newest committee.</summary>
    public ClusterFile Cluster { get; set; } = cluster;

    /// <summary>Witnesses with an open session or, before the first one, those that have answered for the directory.</summary>
    public int Answering => Cluster.Witnesses.Count(IsAnswering);

    /// <summary>Some witness answered at some time.</summary>
    public bool WasReached => Volatile.Read(ref _everReached) != 0 || (_wasAnswered |= Answering > 0);

    /// <summary>Whether a witness has accepted a connection. If it is silent then, it or this machine is busy, so waiting may help.</summary>
    public bool WasConnected => Transferred().Bytes > 0 && _wrongPins.Count < Cluster.Witnesses.Count;

    /// <summary>Whether no call has failed yet. A dial ends within seconds, unless this machine is too busy to begin it.</summary>
    public bool IsStillDialing => Cluster.Witnesses.All(witness => KnownProblemOf(witness) is null);

    public TimeProvider Time => session.Time;

    /// <summary>Whether this is a worker with a leader. It calls one witness, and its leader reaches a quorum.</summary>
    public bool IsLed { get; set; }

    public ClientDirectory? Directory { get; set; }

    public int Quorum => Cluster.Committee.Size.Quorum;

    /// <summary>Returns what the client has sent and received so far.</summary>
    public Func<Moved> Transferred { get; set; } = static () => default;

    /// <summary>Whether it is known that waiting cannot help. <see cref="WhyNothing"/> then gives the reason.</summary>
    public bool IsHopeless => _notAcknowledging is { IsLasting: true };

    /// <summary>Sentences that say why witnesses which answer certify nothing, or null if that is not known.</summary>
    public string? KnownCause => RestoreWait ?? _notAcknowledging?.Reason
        ?? (_clockAhead.Count >= Cluster.Committee.Size.OneCorrect
            ? "This machine's clock is more than a day ahead of the witnesses' clocks. Correct it."
            : null);

    /// <summary>Is told, on any thread, what retention took from a subscription.</summary>
    public Action<SlotsSkipped> OnSkipped { get; set; } = static _ => { };

    /// <summary>Takes the notices in place of standard error, for a command that has a log.</summary>
    public Action<LogLevel, string>? Log { get; set; }

    /// <summary>B8: the sentence with which f + 1 witnesses make this client wait after a restore, or null.</summary>
    private string? RestoreWait => Cluster.Directory.Organisations.Select(one => RightAdvice.WaitOf(one.Name)).FirstOrDefault(wait =>
        Cluster.Witnesses.Count(witness => ProblemOf(witness).Contains(wait, StringComparison.Ordinal)) >= Cluster.Committee.Size.OneCorrect);

    /// <summary>On any thread.</summary>
    public void On(ClientNotice notice)
    {
        switch (notice)
        {
            case WitnessReached reached:
                OnReached(reached.Witness.Value);
                break;
            case CommitteeChanged changed:
                if (changed.Cluster.Committee.Restores.Count > Cluster.Committee.Restores.Count)
                {
                    Warn(new RestoreReport(changed.Cluster.Committee.Restores).Sentence!);
                }

                Cluster = changed.Cluster;
                _answering.Clear();
                _problems.Clear();
                _outages.Clear();
                Note(
                    LogLevel.Information,
                    $"The committee has changed. Epoch {Cluster.Committee.Epoch.Value} has the witnesses {string.Join(", ", Cluster.Committee.Members)}.");
                break;
            case ClusterFileReloaded reloaded:
                Cluster = reloaded.Cluster;
                _wrongPins.Clear();
                Cluster.Warnings.ToList().ForEach(warning => Warn(warning));
                Note(LogLevel.Information, $"Reloaded {reloaded.Path}.");
                break;
            case ClusterFileRejected rejected:
                Warn($"Could not reload {rejected.Path}, so its earlier content still applies: {rejected.Reason}");
                break;
            case RecordUnreadable record when _unreadable.Add(record):
                Note(LogLevel.Warning, $"Witness {record.Witness.Value} cannot serve '{record.Topic}': {Sentence(record.Reason)}");
                break;
            case WitnessLost { IsReached: true }:
                break;
            case WitnessLost lost when _unreadable.IsReportedBy(lost.Witness):
                break; // It answers, and ends each call at the same record.
            case WitnessLost lost:
                OnLost(lost.Witness.Value, lost.Reason);
                break;
            case WrongPin wrong when IsNews(_wrongPins, wrong.Witness.Value, wrong.Seen.ToString()):
                Note(
                    LogLevel.Warning,
                    $"Witness {wrong.Witness.Value} presented a TLS key with pin {wrong.Seen}, but cluster.yaml expects "
                    + $"{wrong.Expected}. Either its key was replaced and cluster.yaml needs the new pin, "
                    + "or the connection is being intercepted.");
                break;
            case SocketPassedOver passed:
                Note(
                    LogLevel.Warning,
                    $"Connecting to witness {passed.Witness.Value} over TCP because its Unix socket {passed.Path} "
                    + $"cannot be used: {passed.Reason}");
                break;
            case WitnessMisbehaved misbehaved:
                Note(LogLevel.Warning, $"Witness {misbehaved.Witness.Value} misbehaved: {misbehaved.What}");
                break;
            case WitnessesAsked asked:
                Note(
                    LogLevel.Warning,
                    "Waiting for the witnesses to report this publisher's earlier batches before publishing: "
                    + $"{asked.Answers} of the required {asked.Needed} have answered.");
                break;
            case IncarnationOpened { IsAfterReset: true } opened:
                Warn(opened.Why);
                break;
            case IncarnationOpened { EarlierMessages: > 0 } opened:
                string left = Counted.Messages(opened.EarlierMessages);
                Note(LogLevel.Information, $"This run also sends {left} that an earlier run left unfinished in '{opened.Topic}'.");
                break;
            case WitnessesNotAcknowledging stalled:
                _notAcknowledging = stalled;
                if (stalled.IsOutOfRoom && _withoutRoom.IsNews(stalled.Topic.Name, session.Time.MonotonicMs))
                {
                    Note(LogLevel.Warning, $"Publishing in '{stalled.Topic}' waits. {stalled.Reason}");
                }

                break;
            case JournalTrouble trouble:
                Note(LogLevel.Warning, trouble.What);
                break;
            case ClockAhead ahead:
                _clockAhead[ahead.Witness.Value] = ahead;
                break;
            case TopicPurged purge when Log is null: // The gateway logs purges as events of its own.
                Warn(purge.Describe());
                break;
            case OrdererNotice orderer:
                Note(orderer.IsWarning ? LogLevel.Warning : LogLevel.Information, orderer.Description);
                break;
            case OrderStalled stalled:
                _stalledOrder = stalled;
                Note(LogLevel.Warning, $"Waiting for the order of '{stalled.Topic}', which is stalled. {stalled.Reason}");
                break;
            case OrderResumed resumed:
                _stalledOrder = null;
                Note(LogLevel.Information, $"The order of '{resumed.Topic}' goes on.");
                break;
            case PositionsLost lost:
                Warn(lost.Description);
                break;
            case SlotsSkipped { IsWithheld: true } withheld:
                Warn($"Skipped batch {withheld.First} of stream {withheld.Stream}: it has dead letters of a topic that this identity may not read.");
                OnSkipped(withheld);
                break;
            case SlotsSkipped { IsOfOrder: true } skipped:
                Warn($"Skipped batches {skipped.First} to {skipped.Floor.Preceding} of the order: they, or their positions, are deleted.");
                OnSkipped(skipped);
                break;
            case SlotsSkipped skipped:
                Warn(
                    $"Skipped batches {skipped.First} to {skipped.Floor.Preceding} of stream {skipped.Stream}: "
                    + (skipped.IsLost ? "a restore from backups has lost them." : "the witnesses no longer retain them."));
                OnSkipped(skipped);
                break;
            case EndUnconfirmed end:
                Warn(end.Description);
                break;
            case PositionBeyondEnd position:
                Warn(position.Description);
                break;
            case EvidenceSeen seen:
                Note(LogLevel.Warning, $"Found evidence of a fault: {seen.Evidence}. {evidence.SaveAndDescribe(seen.Evidence)}");
                break;
            default:
                break;
        }
    }

    /// <summary>A worker waits because the witnesses have no room for it, so they have answered.</summary>
    public void OnNoRoom() => Volatile.Write(ref _everReached, 1);

    /// <summary>Something was certified or delivered, so an earlier diagnosis no longer holds.</summary>
    public void OnProgress()
    {
        _notAcknowledging = null;
        _stalledOrder = null;
    }

    /// <summary>Why waiting was in vain.</summary>
    public CommandException WhyNothing(TimeSpan limit, string what)
    {
        string time = string.Create(CultureInfo.InvariantCulture, $"{limit.TotalSeconds:0.###} s");
        return Answering switch
        {
            _ when _unreadable.Explain(Cluster.Committee.Size) is { } damage => new CommandException(ExitCode.UnderQuorum, damage),
            _ when RestoreWait is { } wait => new CommandException(ExitCode.Timeout, $"{what} for {time}. {wait}"),
            0 => new CommandException(
                ExitCode.Unreachable,
                $"no witness could be reached within {time}. {Missing()} "
                + "Start the witnesses (see `bft node --help`), or correct their addresses in cluster.yaml. "
                + "If they were all replaced, you need the file that `bft committee export` writes."),
            int answering when answering < Quorum && !IsLed => new CommandException(
                ExitCode.UnderQuorum,
                $"only {answering} of {Cluster.Witnesses.Count} witnesses answered, and a quorum is {Quorum}. {Missing()} "
                + "Start the missing witnesses; `bft status` lists them."),
            _ when _notAcknowledging is { } stalled => new CommandException(ExitCode.UnderQuorum, $"{what}. {stalled.Reason}"),
            _ when _stalledOrder is { } order => new CommandException(ExitCode.UnderQuorum, $"the order is stalled. {order.Reason}"),
            _ when _clockAhead.Count >= Cluster.Committee.Size.OneCorrect => new CommandException(
                ExitCode.Timeout,
                $"{what} for {time}: this publisher started with a clock more than a day ahead of the witnesses' clocks. "
                + "Correct this machine's clock and publish again."),
            _ => new CommandException(ExitCode.Timeout, $"{what} for {time}. Check `bft status`, or raise --timeout."),
        };
    }

    private bool IsNews(ConcurrentDictionary<int, FailureCauses> causes, int witness, string reason) =>
        causes.GetOrAdd(witness, static _ => new FailureCauses()).IsNews(reason, session.Time.MonotonicMs);

    private bool IsAnswering(WitnessEntry witness) => _answering.ContainsKey(witness.Index.Value)
        || (Volatile.Read(ref _everReached) == 0 && !_problems.ContainsKey(witness.Index.Value)
            && Directory?.HasAnswered(witness.Index, out _) == true);

    private void Note(LogLevel level, TerminalText text)
    {
        if (Log is { } log)
        {
            log(level, text.ToString());
        }
        else
        {
            session.Note(text);
        }
    }

    /// <summary>Reports a loss, which --quiet does not hide.</summary>
    private void Warn(TerminalText text)
    {
        if (Log is { } log)
        {
            log(LogLevel.Warning, text.ToString());
        }
        else
        {
            Session.Warn(text);
        }
    }

    private void OnReached(int witness)
    {
        lock (_connections)
        {
            Volatile.Write(ref _everReached, 1);
            _answering[witness] = true;
            _wrongPins.TryRemove(witness, out _);
            _outages.TryRemove(witness, out _);
            if (_problems.TryRemove(witness, out _))
            {
                Note(LogLevel.Information, $"Connected to witness {witness} again.");
            }
        }
    }

    /// <summary>The library reports each dial that fails. A person wants to know of the loss, and of each new cause.</summary>
    private void OnLost(int witness, string reason)
    {
        lock (_connections)
        {
            bool wasAnswering = _answering.TryRemove(witness, out _);
            if (wasAnswering)
            {
                // A reload ends calls too, so only a dial that fails is worth a warning.
                _outages.TryAdd(witness, new FailureCauses());
                Note(LogLevel.Information, $"Lost the connection to witness {witness}: {Sentence(reason)}");
            }
            else if (_outages.ContainsKey(witness) && IsNews(_outages, witness, reason))
            {
                Note(LogLevel.Warning, $"Witness {witness} is unavailable: {Sentence(reason)}");
            }

            _problems[witness] = reason;
            if (!_hasToldWait && RestoreWait is { } wait)
            {
                _hasToldWait = true;
                Note(LogLevel.Warning, wait);
            }
        }
    }

    private string ProblemOf(WitnessEntry witness) => KnownProblemOf(witness) ?? "no answer.";

    private string? KnownProblemOf(WitnessEntry witness) => _problems.GetValueOrDefault(witness.Index.Value)
        ?? (Directory?.HasAnswered(witness.Index, out string? problem) == false ? problem : null);

    private string Missing() => string.Join(' ', Cluster.Witnesses
        .Where(witness => !IsAnswering(witness))
        .Select(witness => $"Witness {witness.Index.Value} ({witness.Address.Authority}): {Sentence(ProblemOf(witness))}"));

    /// <summary>Ends the text with a full stop. The runtime's messages often have none.</summary>
    public static string Sentence(string text) => text.EndsWith('.') ? text : text + ".";
}
