using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Sim;

// What the checkers learn of a run's directory.
internal sealed partial class SimulatedCluster
{
    /// <summary>It is null in a run without organisations.</summary>
    public DirectoryWorld? Directory { get; }

    /// <summary>It is null except in a run that combines all features.</summary>
    public CombinedWorld? Combined { get; }

    public override IReadOnlyList<Organisation> Organisations => Directory?.Organisations ?? [];

    public override bool AreCommandsDone => _parties.OfType<CommandingAdmin>().All(admin => admin.IsDone);

    public override PublicKey KeyOfClient(int party) => _parties[party].Key;

    public override bool IsTenant(PublicKey key) => Directory?.Clients.Any(client => client.Key == key) == true;

    public override IEnumerable<StreamId> SavedStreamsOf(int receiver) => ((ReceiverParty)_parties[receiver]).SavedStreams;

    /// <summary>Before the first event: adds a scenario's own client, which the general checkers take for Byzantine.</summary>
    public T Add<T>(Func<int, T> newParty)
        where T : Party
    {
        T party = newParty(_parties.Count);
        Add(party, isByzantine: true);
        return party;
    }

    /// <summary>A party has evaluated the directory. The checkers are told what it now allows each client.</summary>
    public void OnRules(Party party, IReadOnlyList<Organisation> organisations, Slot[] tips, ClusterFile file)
    {
        Right[] rights =
        [
            .. from key in Directory!.Clients.Select(client => client.Key)
               from topic in DirectoryWorld.Topics.Concat(Topics.Take(Plan.HasProofs ? 0 : 1)) // there, cluster.yaml decides
               select new Right(key, topic, file.ClientOf(key)?.Name, file.MayPublish(topic, key), file.MayRead(topic, key)),
        ];
        AppliedRules applied = new(organisations, tips, rights, file.Directory.NamesEverGiven())
        {
            VoidTips = [.. file.Directory.Void.Tips],
            Restores = file.Committee.Restores.Count,
        };
        Checks.ForEach(check => check.OnRules(party.Id, applied));
    }
}
