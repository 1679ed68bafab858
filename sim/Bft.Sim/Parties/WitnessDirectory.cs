using Bft.Configuration;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What the node's host does about cluster.yaml, the directory and the shares of the disk.</summary>
internal sealed class WitnessDirectory(
    SimulatedCluster cluster, WitnessParty witness, WitnessListings? listings, Action<Connection, IFrame> send, Action<CoreInput> apply)
{
    private ClusterFile? _file;
    private IReadOnlyList<Organisation> _organisations = [];
    private ClusterDirectory? _directory;
    private RetentionPolicies? _policies;
    private Dictionary<string, LeaseQueue> _leases = [];

    public ClusterFile File => _file ?? cluster.Files[witness.Index.Value];

    public DirectoryKeeper Keeper { get; private set; } = null!;

    public DiskQuotas Quotas { get; private set; } = null!;

    private Microsoft.Extensions.Logging.ILogger Log => ((IWitnessOutputs)witness).Log;

    public DirectoryLiar? Liar => witness.IsByzantine && cluster.Directory is not null && witness is not SilentWitness
        ? field ??= new DirectoryLiar(cluster, witness)
        : null;

    public void Start(WitnessJournal journal)
    {
        bool hasTinyShares = cluster.Plan.HasHostileOrganisation;
        _policies = hasTinyShares || cluster.Plan.HasConsumers ? new RetentionPolicies(witness.Store) : null;
        Keeper = new DirectoryKeeper(journal, witness.Store, cluster.Scheme, () => File, Use, Log)
        {
            Retention = _policies,
            Memory = new DirectoryMemory(hasTinyShares ? DirectoryWorld.MemoryBytes : long.MaxValue),
            WorkPerTick = hasTinyShares ? DirectoryWorld.WorkPerTick : DirectoryKeeper.UsualWorkPerTick,
        };
        DiskLedger ledger = new(witness.Store, () => File) { UnreadBytesMax = Correspondence.UnreadBytesMax };
        Quotas = new DiskQuotas(journal, witness.Store, () => File, ledger, _policies);
        _leases = [];
        Keeper.Start(witness.ClockMs);
        Quotas.Start();
    }

    /// <summary>No run is long enough for the built-in ages of mail and dead letters.</summary>
    public RetentionPolicy? SharedRetentionOf(Topic topic)
    {
        if (witness.IsByzantine && cluster.Plan is { IsCombined: true, HasRestores: true } && cluster.Plan.ChaosMilliseconds % 4 == 0 && cluster.Topics.Contains(topic))
        {
            // B4: it deletes at once, so its floors lie above the others' snapshots.
            return new RetentionPolicy { Bytes = 0 };
        }

        RetentionPolicy? policy = _policies?.PolicyOf(File, topic);
        return policy is { Age: not null } && BuiltInTopics.ReaderOf(topic.Name) is not null
            ? policy with { Age = TimeSpan.FromMilliseconds(Correspondence.AgeMs) }
            : policy;
    }

    /// <summary>A process begins, and has not read the directory yet.</summary>
    public void Forget() => _directory = null;

    public void Use(Committee committee)
    {
        _file = cluster.Plan.Changes == 0 ? null : ClusterSetup.FileIn(cluster.Files[witness.Index.Value], committee, cluster.Schedule);
        ReloadOrganisations();
    }

    /// <summary>B8: a restore changes the rights, although the directory is the same.</summary>
    public void OnRestore()
    {
        if (_directory is { } restored)
        {
            Use(restored);
        }
    }

    private void Use(ClusterDirectory directory)
    {
        _file = File.With(_directory = directory);
        if (cluster.Directory is not null && !witness.IsByzantine)
        {
            cluster.OnRules(witness, _organisations, [.. Keeper.AdminTips], File);
        }
    }

    /// <summary>Reads the organisations from cluster.yaml. The directory stays until the keeper has evaluated them.</summary>
    public void ReloadOrganisations()
    {
        if (cluster.Directory?.OrganisationsAt(witness.Index.Value) is { } listed && listed != File.Ownership.Organisations)
        {
            ClusterFile read = File.WithOrganisations(_organisations = listed);
            _file = read.With(_directory ?? read.Directory);
        }
    }

    /// <summary>D11: a reader seldom asks in the moment in which a witness is behind, so the checker looks at each tick.</summary>
    public void ReportServedTopics()
    {
        if (cluster.Changes.Completed.Count > 0 && cluster.ChecksOf(witness).OfType<Revocation>().FirstOrDefault() is { } check)
        {
            foreach (Topic topic in witness.Store.TopicNames.Where(witness.MayServe).Order())
            {
                check.OnServing(witness.Id, topic);
            }
        }
    }

    /// <summary>A3: in some runs, one witness stores messages during the chaos, but falls behind with the directory.</summary>
    public void DelayDirectory()
    {
        if ((cluster.Plan.HasProofs || cluster.Plan.HasConsumers) && witness.Index.Value == cluster.Plan.ChaosMilliseconds % 7)
        {
            Keeper.WorkPerTick = cluster.IsHealed || cluster.Faults.IsPaused ? DirectoryKeeper.UsualWorkPerTick : 0;
        }
    }

    /// <summary>S5: during the chaos of every other run, the disk is at times inside its reserve, and at times deep inside.</summary>
    public DiskSpace? NewSpace()
    {
        return cluster.Plan.HasConsumers && cluster.Plan.ChaosMilliseconds % 2 == 1
            ? new DiskSpace(() => new DiskSize(FreeMiB() << 20, 400 << 20), () => File, Log)
            : null;

        long FreeMiB() => cluster.IsHealed ? 300 : ((witness.SteadyMs + (witness.Id * 700)) / 2000 % 4) switch { 2 => 65, 3 => 50, _ => 300 };
    }

    public void Answer(Connection connection, IListRequest request)
    {
        if (request is QueryFrame { DoneGeneration: not null } report)
        {
            apply(new DoneInput(Quotas.Consumers, report, connection.Client.Key));
        }
        else
        {
            listings!.Answer(connection, request);
        }
    }

    public void Answer(Connection connection, DirectoryFrame request)
    {
        DirectoryQuestion question = DirectoryQuestion.Parse(request.Message.Span)!;
        if (Liar is { } liar)
        {
            send(connection, liar.Answer(question));
        }
        else if (request.Step != LeaseStep.None)
        {
            if (File.Directory.ManagedBy(connection.Client.Key) is { } managed)
            {
                _leases.TryAdd(managed.Name, new LeaseQueue(firstTerm: (ulong)witness.Life << 32));
                ulong? term = _leases[managed.Name].Take(request.Step, request.Ticket, witness.SteadyMs);
                DirectoryFrame answer = Keeper.Answer(question, connection.Client.Key, witness.Role);
                send(connection, answer with { Term = term ?? 0, MustWait = term is null });
            }
        }
        else if (witness.IsServingReaders)
        {
            apply(new DirectoryInput(Keeper, question, connection.Client.Key, answer => send(connection, answer)));
        }
    }
}
