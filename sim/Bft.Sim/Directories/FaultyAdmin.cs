using Bft.Configuration;

namespace Bft.Sim;

/// <summary>The admin of b. It reaches for the names, keys and topics of a, and ignores versions and limits.</summary>
internal sealed class FaultyAdmin(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    private const int HourMs = 3_600_000;

    protected override void OnTick()
    {
        if (Cluster.IsHealed)
        {
            return;
        }

        base.OnTick();
        if (IsTurn(Cluster.Plan.AdminCommands, out Lot lot))
        {
            Note("changes the directory", lot);
            DirectoryRecord[] records = [.. Enumerable.Range(0, 1 + lot.Below(8)).Select(_ => NewRecord(ref lot))];
            PurgeConsent? consent = lot.Below(4) == 0 ? ForgeConsent("b", records) : null;
            DirectoryChange change = new(lot.Below(8) == 0 ? "a" : "b", ClockMs, records) { Consent = consent };
            bool isSigned = lot.Below(8) > 0;

            // D7: the witnesses refuse these records, which must not hold up the others.
            DirectoryRecord[] foreign = [.. records.Where(record => VoidRecords.Keeps(record.Entry.Id.Kind)
                && (change.Organisation != "b" || !new Ownership(World.Organisations).Allows(Key, [record])))];
            if (foreign.Length > 0)
            {
                SendToAll(Sign(change with { Records = foreign, Consent = null }, NewStream(ClusterDirectory.Topic, ref lot), isSigned));
            }

            Publish(change with { Records = [.. records.Except(foreign)] }, isSigned);
        }
    }

    private DirectoryRecord NewRecord(ref Lot lot)
    {
        DirectoryClient any = lot.Of(World.Clients);
        DirectoryClient own = World.Clients[lot.Of([3, 3, 6, 7])];
        string topic = lot.Of(["b/0", "b/0", "b/*", "a/0", "a/*", "*", "topic-0", ClusterDirectory.Topic.Name]);
        if (Cluster.Plan.HasPurges && lot.Below(6) == 0)
        {
            DirectoryEntry step = lot.Below(3) == 0 ? new TopicClosing(topic) : new TopicPurge(topic);
            return new DirectoryRecord(step, (ulong)(ClockMs + (lot.Of([0, 0, 0, 20, 70]) * HourMs)));
        }

        DirectoryEntry entry = lot.Below(12) switch
        {
            0 => any,
            1 => any with { Name = own.Name },
            2 => new RetiredKey(lot.Of([any.Name, own.Name]), any.Key, any.Proof),
            3 => new Removal(EntryKind.Client, any.Name),
            4 => new Removal(EntryKind.Topic, topic) { StaysClosed = topic == "b/0" },
            5 => World.Sign(lot.Of([4, 6]), "twice@b"),
            6 or 7 or 8 => own,
            _ => new DirectoryTopic(topic, [lot.Of(["*", "*@b"])], [lot.Of(["*", own.Name])]),
        };
        return new DirectoryRecord(entry, (ulong)lot.Below(4));
    }
}
