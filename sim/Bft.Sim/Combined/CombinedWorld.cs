using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>
/// The parties of a run that combines all features. The honest organisation a owns the first topic, which orderers may
/// order, and the hostile organisation b owns the second. An exporter makes true files of both. A relay forges files from
/// all that it, the owner b, a vendor, the Byzantine witnesses and the former orderers hold.
/// </summary>
internal sealed class CombinedWorld
{
    /// <summary>A4: an orderer can fill this share in a run, and no correct one reaches its quarter.</summary>
    public const int SmallShareBytes = 1024 * 1024;

    private readonly SimulatedCluster _cluster;

    public CombinedWorld(SimulatedCluster cluster)
    {
        _cluster = cluster;
        Directory = new DirectoryReader(cluster);
        Hoard = new Hoard(cluster);
        Judge = new Judge(cluster, Verdicts);
        Checks = [Verdicts, Hoard, new CombinedProgress(this)];
    }

    public IReadOnlyList<Checker> Checks { get; }

    public Verdicts Verdicts { get; } = new();

    public DirectoryReader Directory { get; }

    public Hoard Hoard { get; }

    public Judge Judge { get; }

    public Topic HonestTopic => _cluster.Topics[0];

    public Topic HostileTopic => _cluster.Topics[1];

    public HonestOwner Owner { get; private set; } = null!;

    public Exporter Exporter { get; private set; } = null!;

    /// <summary>The first orderers, and then their successors.</summary>
    public IReadOnlyList<OrdererParty> Orderers { get; private set; } = [];

    /// <summary>Whether the core has healed, and no change, command or correct publisher's batch is still to come.</summary>
    public bool IsAtRest => _cluster is { IsHealed: true, AreChangesDone: true, AreCommandsDone: true }
        && _cluster.Publishers.All(publisher => publisher.IsEnded || publisher.Left + publisher.InFlight == 0);

    public static int ClientsOf(RunPlan plan) => 2 + plan.Orderers + plan.NextOrderers;

    /// <summary>Returns the clients of cluster.yaml.</summary>
    public IEnumerable<Party> NewClients(int first)
    {
        RunPlan plan = _cluster.Plan;
        Exporter = new Exporter(_cluster, first, "A0");
        Orderers = [.. Enumerable.Range(0, plan.Orderers + plan.NextOrderers).Select(place =>
            new OrdererParty(_cluster, first + 2 + place, $"O{place}") { SendsJunk = plan.HasJunkOrderer && place == plan.Orderers - 1 })];
        return [Exporter, new HostileRelay(_cluster, first + 1, "Z0") { IsByzantine = true }, .. Orderers];
    }

    /// <summary>Returns a party for each key of the <see cref="DirectoryWorld"/>. Three of those keys are not used.</summary>
    public IEnumerable<Party> NewMembers(int first)
    {
        Owner = new HonestOwner(_cluster, first + 1, "D0");
        return
        [
            new Vendor(_cluster, first, "S0"),
            Owner,
            new Tenant(_cluster, first + 2, "D1", isStranger: false) { IsGone = true },
            new HostileOwner(_cluster, first + 3, "D2"),
            .. Enumerable.Range(0, 4).Select(place => new ConsumerParty(_cluster, first + 4 + place, $"M{place}") { IsGone = place % 2 == 1 }),
        ];
    }
}
