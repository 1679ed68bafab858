using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>The admin of a. It repeats its commands until its topic has the entry, the orderers and the promise that it wants.</summary>
internal sealed class HonestOwner(SimulatedCluster cluster, int id, string name) : OwnerParty(cluster, id, name, "a")
{
    private DirectoryTopic? _entry;
    private bool _wantsPromise = cluster.Plan.HasJunkOrderer;
    private bool _wantsSuccessors;

    private Topic Topic => Combined.HonestTopic;

    private IEnumerable<OrdererParty> Orderers =>
        _wantsSuccessors ? Combined.Orderers.Skip(Cluster.Plan.Orderers) : Combined.Orderers.Take(Cluster.Plan.Orderers);

    protected override bool TryRepair(DirectoryEdit edit)
    {
        // The first orderers get half of the chaos, and the others come before the owner rests.
        _wantsSuccessors |= Cluster.Plan.NextOrderers > 0 && 2 * SteadyMs >= Cluster.Plan.ChaosMilliseconds;
        Left = Math.Max(Left, Cluster.Plan.NextOrderers > 0 && !_wantsSuccessors ? 1 : 0);

        bool lacksPromise = _wantsPromise && Settings.PromiseOf(Topic) is null;
        bool lacksOrderers = Orderers.Any()
            && edit.Orders.FindOrder(Topic.Name)?.Orderers.ToHashSet().SetEquals(Orderers.Select(orderer => orderer.Key)) != true;

        // A command that was cut short may have named consumers and not added them yet.
        bool lacksConsumers = Settings.PolicyFor(Topic)?.UntilDone.Any(name => edit.FindClient(name) is null) == true;
        if (edit.FindTopic(Topic.Name) is not null && !lacksPromise && !lacksOrderers && !lacksConsumers)
        {
            return false;
        }

        Lot lot = NextLot();
        edit.SetTopic(_entry ??= _wantsPromise ? new DirectoryTopic(Topic.Name, ["*"], ["*"]) : NewEntry(Topic, ref lot));
        if (lacksOrderers)
        {
            edit.SetOrderers(Topic.Name, Orderers.Select(orderer => $"c{orderer.Id}"));
        }

        if (lacksConsumers)
        {
            NameConsumers(edit, ref lot);
        }

        if (lacksPromise)
        {
            edit.MakeAppendOnly(Topic.Name);
        }

        return true;
    }

    protected override Task CommandAsync(DirectoryEdit edit, Lot lot)
    {
        int move = lot.Below(8);
        if (move < 2 || (_wantsPromise && move < 4))
        {
            NameConsumers(edit, ref lot);
        }
        else if (_wantsPromise)
        {
            return Task.CompletedTask;
        }
        else if (move == 2)
        {
            edit.SetTopic(_entry = NewEntry(Topic, ref lot));
        }
        else if (move < 5)
        {
            edit.PurgeTopic(Topic.Name);
        }
        else
        {
            _entry = new DirectoryTopic(Topic.Name, ["*"], ["*"]) { RetainAge = lot.Below(3) == 0 ? TimeSpan.FromSeconds(4) : null };
            _wantsPromise = true;
            return Task.CompletedTask;
        }

        return ApplyAsync(edit);
    }

    private void NameConsumers(DirectoryEdit edit, ref Lot lot)
    {
        foreach (DirectoryClient consumer in World.Consumers.Where(one => edit.FindClient(one.Name) is null))
        {
            edit.AddClient(consumer);
        }

        edit.KeepUntilDone(Topic.Name, World.Consumers.Take(1 + lot.Below(2)).Select(consumer => consumer.Name));
    }
}
