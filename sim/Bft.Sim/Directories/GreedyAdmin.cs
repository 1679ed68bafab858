using Bft.Configuration;

namespace Bft.Sim;

/// <summary>An admin of b that keeps to the rules, and takes all that they allow of a witness's memory, time and streams.</summary>
/// <remarks>It gives one name to each guest in turn, and retires none of their keys. A refused change ends its work.</remarks>
internal sealed class GreedyAdmin(SimulatedCluster cluster, int id, string name, Guest[] guests) : DirectoryParty(cluster, id, name)
{
    private const int SlowChangesMax = 3;
    private const int LargeChangesMax = 10;
    private const int ResendsMax = 20;
    private const int ResendEveryMs = 700;

    private int _named;
    private int _slow;
    private int _large;
    private int _resends;
    private long _resendAt;

    protected override void OnTick()
    {
        if (_resends == ResendsMax || _large == LargeChangesMax)
        {
            return;
        }

        base.OnTick();
        if (!AreChangesStored)
        {
            Resend();
        }
        else if (_named > 0 && !guests[_named - 1].IsDone)
        {
            guests[_named - 1].IsNamed = true;
        }
        else if (IsTurn(60, out Lot lot))
        {
            Note("fills its share of the directory", lot);
            _resends = 0;
            _resendAt = SteadyMs + ResendEveryMs;
            Publish("b", [.. NextEntries(ref lot).Select(entry => new DirectoryRecord(entry, (ulong)SteadyMs))]);
        }
    }

    private void Resend()
    {
        if (SteadyMs >= _resendAt)
        {
            _resendAt = SteadyMs + ResendEveryMs;
            _resends++;
            ResendChanges();
        }
    }

    private IEnumerable<DirectoryEntry> NextEntries(ref Lot lot)
    {
        if (_slow < SlowChangesMax && _large == 0 && lot.Below(3) == 0)
        {
            // Each record costs a verification, and takes no memory afterwards, because its proof is for another name.
            _slow++;
            return Enumerable.Repeat(World.Clients[^1] with { Name = "slow@b" }, 56);
        }

        if (_named < guests.Length && lot.Below(8) > 0)
        {
            Guest next = guests[_named++];
            return [World.Clients.First(client => client.Key == next.Key), new DirectoryTopic("b/g*", ["*@b"], [])];
        }

        // Most of these entries are beyond the organisation's limit, and are kept all the same.
        _large++;
        string[] names = [.. Enumerable.Range(100, 128).Select(number => $"{number}@b")];
        return Enumerable.Range(0, 4).Select(i => new DirectoryTopic($"b/large-{_large}-{i}", names, []));
    }
}
