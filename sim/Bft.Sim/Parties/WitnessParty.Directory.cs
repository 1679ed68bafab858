using Bft.Configuration;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What the node's host does about the directory.
internal partial class WitnessParty
{
    private DirectoryKeeper _keeper = null!;
    private IReadOnlyList<Organisation> _organisations = [];
    private ClusterDirectory? _directory;
    private RetentionPolicies? _policies;
    private DiskQuotas _quotas = null!;
    private Dictionary<string, LeaseQueue> _leases = [];

    private DirectoryLiar? DirectoryLiar => IsByzantine && Cluster.Directory is not null && this is not SilentWitness
        ? field ??= new DirectoryLiar(Cluster, this)
        : null;

    public bool MayServe(Topic topic) => _driver.MayServe(topic);

    private void StartDirectory(WitnessJournal journal)
    {
        bool hasTinyShares = Cluster.Plan.HasHostileOrganisation;
        _policies = hasTinyShares || Cluster.Plan.HasConsumers ? new RetentionPolicies(_store) : null;
        _keeper = new DirectoryKeeper(journal, _store, Cluster.Scheme, () => File, Use, ((IWitnessOutputs)this).Log)
        {
            Retention = _policies,
            Memory = new DirectoryMemory(hasTinyShares ? DirectoryWorld.MemoryBytes : long.MaxValue),
            WorkPerTick = hasTinyShares ? DirectoryWorld.WorkPerTick : DirectoryKeeper.UsualWorkPerTick,
        };
        DiskLedger ledger = new(_store, () => File) { UnreadBytesMax = Correspondence.UnreadBytesMax };
        _quotas = new DiskQuotas(journal, _store, () => File, ledger, _policies);
        _leases = [];
        _keeper.Start(ClockMs);
        _quotas.Start();
    }

    /// <summary>No run is long enough for the built-in ages of mail and dead letters.</summary>
    private RetentionPolicy? SharedRetentionOf(Topic topic)
    {
        if (IsByzantine && Cluster.Plan is { IsCombined: true, HasRestores: true } && Cluster.Plan.ChaosMilliseconds % 4 == 0 && Cluster.Topics.Contains(topic))
        {
            // B4: it deletes at once, so its floors lie above the others' snapshots.
            return new RetentionPolicy { Bytes = 0 };
        }

        RetentionPolicy? policy = _policies?.PolicyOf(File, topic);
        return policy is { Age: not null } && BuiltInTopics.ReaderOf(topic.Name) is not null
            ? policy with { Age = TimeSpan.FromMilliseconds(Correspondence.AgeMs) }
            : policy;
    }

    private void Use(ClusterDirectory directory)
    {
        _file = File.With(_directory = directory);
        if (Cluster.Directory is not null && !IsByzantine)
        {
            Cluster.OnRules(this, _organisations, [.. _keeper.AdminTips], File);
        }
    }

    /// <summary>Reads the organisations from cluster.yaml. The directory stays until the keeper has evaluated them.</summary>
    private void ReloadOrganisations()
    {
        if (Cluster.Directory?.OrganisationsAt(Index.Value) is { } listed && listed != File.Ownership.Organisations)
        {
            ClusterFile read = File.WithOrganisations(_organisations = listed);
            _file = read.With(_directory ?? read.Directory);
        }
    }

    /// <summary>D11: a reader seldom asks in the moment in which a witness is behind, so the checker looks at each tick.</summary>
    private void ReportServedTopics()
    {
        if (Cluster.Changes.Completed.Count > 0 && Cluster.ChecksOf(this).OfType<Revocation>().FirstOrDefault() is { } check)
        {
            foreach (Topic topic in _store.TopicNames.Where(MayServe).Order())
            {
                check.OnServing(Id, topic);
            }
        }
    }

    /// <summary>A3: in some runs, one witness stores messages during the chaos, but falls behind with the directory.</summary>
    private void DelayDirectory()
    {
        if ((Cluster.Plan.HasProofs || Cluster.Plan.HasConsumers) && Index.Value == Cluster.Plan.ChaosMilliseconds % 7)
        {
            _keeper.WorkPerTick = Cluster.IsHealed || Cluster.Faults.IsPaused ? DirectoryKeeper.UsualWorkPerTick : 0;
        }
    }

    /// <summary>S5: during the chaos of every other run, the disk is at times inside its reserve, and at times deep inside.</summary>
    private DiskSpace? NewSpace()
    {
        return Cluster.Plan.HasConsumers && Cluster.Plan.ChaosMilliseconds % 2 == 1
            ? new DiskSpace(() => new DiskSize(FreeMiB() << 20, 400 << 20), () => File, ((IWitnessOutputs)this).Log)
            : null;

        long FreeMiB() => Cluster.IsHealed ? 300 : ((SteadyMs + (Id * 700)) / 2000 % 4) switch { 2 => 65, 3 => 50, _ => 300 };
    }

    private void Answer(Connection connection, IListRequest request)
    {
        if (request is QueryFrame { DoneGeneration: not null } report)
        {
            Apply(new DoneInput(_quotas.Consumers, report, connection.Client.Key));
        }
        else
        {
            _listings!.Answer(connection, request);
        }
    }

    private void Answer(Connection connection, DirectoryFrame request)
    {
        DirectoryQuestion question = DirectoryQuestion.Parse(request.Message.Span)!;
        if (DirectoryLiar is { } liar)
        {
            Send(connection, liar.Answer(question));
        }
        else if (request.Step != LeaseStep.None)
        {
            if (File.Directory.ManagedBy(connection.Client.Key) is { } managed)
            {
                _leases.TryAdd(managed.Name, new LeaseQueue(firstTerm: (ulong)Life << 32));
                ulong? term = _leases[managed.Name].Take(request.Step, request.Ticket, SteadyMs);
                DirectoryFrame answer = _keeper.Answer(question, connection.Client.Key, Role);
                Send(connection, answer with { Term = term ?? 0, MustWait = term is null });
            }
        }
        else if (IsServingReaders)
        {
            Apply(new DirectoryInput(_keeper, question, connection.Client.Key, answer => Send(connection, answer)));
        }
    }
}
