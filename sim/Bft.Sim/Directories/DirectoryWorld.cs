using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>
/// The organisations of a run, and their parties. Organisation a has two correct admins and owns the run's topics.
/// Organisation b has a faulty admin, and in some runs a greedy one with three guests. Each operator edits its
/// cluster.yaml at a time of its own.
/// </summary>
internal sealed class DirectoryWorld
{
    // The shares in a run with a hostile organisation.
    public const int MemoryBytes = 128 * 1024;
    public const int WorkPerTick = 4;
    public const int DiskBytes = 8000;
    public const int TopicBytes = 2000;

    private const int Admins = 3;
    private const int Tenants = 4;
    private const int Guests = 3;
    private const int UsualParties = 1 + Admins + Tenants;
    private const long Millisecond = 1_000_000;

    /// <summary>Two keys have the first name, so that one can replace the other. The last keys have no party.</summary>
    private static readonly string[] Names = ["m0@a", "m0@a", "m1@a", "m0@b", "m2@a", "m3@a", "m1@b", "m2@b"];

    private readonly SimulatedCluster _cluster;
    private readonly ISigner[] _keys;
    private readonly Organisation[] _withoutSecond;
    private readonly long[] _lags;
    private readonly bool _startsWithout;
    private long? _removedAt;

    /// <param name="cluster">The run.</param>
    /// <param name="parties">The keys of the parties, in the order of <see cref="NewParties"/>.</param>
    /// <param name="newKey">Makes the key of a client that has no party.</param>
    public DirectoryWorld(SimulatedCluster cluster, ISigner[] parties, Func<int, ISigner> newKey)
    {
        _cluster = cluster;
        _keys =
        [
            .. parties[(1 + Admins)..UsualParties],
            .. Enumerable.Range(0, Names.Length - Tenants).Select(newKey),
            .. parties.Skip(UsualParties + 1),
        ];
        Clients = [.. _keys.Select((_, place) => Sign(place, Names.ElementAtOrDefault(place) ?? "guest@b"))];
        Organisation first = new("a", [parties[1].PublicKey, parties[2].PublicKey], ["a/*", "topic-*"])
        {
            ClientsMax = 3,
            TopicsMax = cluster.Plan.HasProofs ? 4 : 2,
            RetainBytes = cluster.Plan.HasProofs ? int.MaxValue : null,
        };
        Organisation second = new("b", [parties[3].PublicKey], ["b/*"]) { ClientsMax = 2, TopicsMax = 1 };
        if (cluster.Plan.HasHostileOrganisation)
        {
            first = first with { RetainBytes = DiskBytes };
            second = second with { Admins = [.. second.Admins, parties[UsualParties].PublicKey], ClientsMax = 8, TopicsMax = 4 };
        }

        if (cluster.Plan.IsCombined)
        {
            long share = cluster.Plan.HasJunkOrderer ? CombinedWorld.SmallShareBytes : int.MaxValue;
            first = first with { Topics = ["a/*", "topic-0"], RetainBytes = share };
            second = second with { Topics = ["b/*", "topic-1"], RetainBytes = share };
        }

        Organisations = [first, second];
        _withoutSecond = [first with { Admins = [first.Admins[0]] }, Organisations[1]];

        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Directory, 0);
        _startsWithout = lot.Below(3) == 0 && cluster.Plan is { HasProofs: false, HasConsumers: false, HasRestores: false };
        RemovesAdmin = lot.Below(3) == 0 && !cluster.Plan.HasConsumers;
        long lagMax = cluster.Plan.ChaosMilliseconds * Millisecond / 3;
        _lags = [.. Enumerable.Range(0, cluster.Plan.AllWitnesses).Select(_ => lot.Between(lagMax / 4, lagMax))];
    }

    /// <summary>The topics in which only the directory gives the tenants rights.</summary>
    public static IReadOnlyList<Topic> Topics { get; } = [new("a/0"), new("a/1"), new("b/0")];

    /// <summary>The organisations with all admins that they ever have.</summary>
    public IReadOnlyList<Organisation> Organisations { get; }

    public IReadOnlyList<DirectoryClient> Clients { get; }

    /// <summary>The clients for which topics may keep their messages.</summary>
    public IReadOnlyList<DirectoryClient> Consumers => [Clients[0], Clients[2]];

    /// <summary>Whether the operators remove the key of the second admin during the run.</summary>
    public bool RemovesAdmin { get; }

    /// <summary>Counts the stranger, the admins, the tenants and the guests. Only the stranger is listed under clients.</summary>
    public static int PartiesOf(RunPlan plan) =>
        plan.AdminCommands == 0 ? 0 : UsualParties + (plan.HasHostileOrganisation ? 1 + Guests : 0);

    public DirectoryClient Sign(int client, string name) => DirectoryClient.Sign(name, _keys[client], _cluster.Cluster);

    public IEnumerable<Party> NewParties(int first) => _cluster.Combined?.NewMembers(first) ??
    [
        new Tenant(_cluster, first, "S0", isStranger: true),
        .. NewAdmins(first + 1),
        .. Enumerable.Range(0, Tenants).Select(i => NewTenant(first + 1 + Admins + i, i)),
        .. _cluster.Plan.HasHostileOrganisation ? NewHostileParties(first + UsualParties) : [],
    ];

    /// <summary>Returns what a witness's cluster.yaml says now. The list is the same object until that changes.</summary>
    public IReadOnlyList<Organisation> OrganisationsAt(int witness) =>
        _startsWithout && _cluster.Now < _lags[witness] ? Array.Empty<Organisation>()
        : _cluster.Now >= _removedAt + (_lags[witness] / 4) ? _withoutSecond
        : Organisations;

    /// <summary>What the operators have agreed on by now.</summary>
    public IReadOnlyList<Organisation> Agreed => _removedAt is null ? Organisations : _withoutSecond;

    /// <summary>Lets some receivers sleep through a purge, so that they meet the streams after it while they learn of it.</summary>
    public void PauseReaders(Topic topic, Lot lot)
    {
        foreach (ReceiverParty reader in _cluster.All.OfType<ReceiverParty>().Where(reader => reader.Topic == topic))
        {
            if (lot.Below(2) == 0)
            {
                reader.PausedUntil = Math.Max(reader.PausedUntil, _cluster.Now + (3000 * Millisecond));
            }
        }
    }

    public void RemoveAdmin(Party admin)
    {
        _removedAt = _cluster.Now;
        _cluster.Probe("admin key removed (D2)", admin.Id);
        _cluster.Checks.ForEach(check => check.OnAdminRemoved(admin.Id));
    }

    /// <summary>The checkers of commands know nothing of lost changes, so a run with restores has only one admin at work.</summary>
    private Party[] NewAdmins(int first) => _cluster.Plan.HasRestores
        ?
        [
            new ConfirmingAdmin(_cluster, first, "D0"),
            new Tenant(_cluster, first + 1, "D1", isStranger: false),
            new Tenant(_cluster, first + 2, "D2", isStranger: false),
        ]
        :
        [
            new AdminParty(_cluster, first, "D0", isRemoved: false),
            new AdminParty(_cluster, first + 1, "D1", RemovesAdmin),
            new FaultyAdmin(_cluster, first + 2, "D2"),
        ];

    private Party NewTenant(int id, int place) => _cluster.Plan.HasConsumers
        ? new ConsumerParty(_cluster, id, $"M{place}")
        : new Tenant(_cluster, id, $"M{place}", isStranger: false);

    private Party[] NewHostileParties(int first)
    {
        Guest[] guests = [.. Enumerable.Range(0, Guests).Select(i => new Guest(_cluster, first + 1 + i, $"G{i}"))];
        return [new GreedyAdmin(_cluster, first, "D3", guests), .. guests];
    }
}
