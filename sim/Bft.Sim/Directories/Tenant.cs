using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>
/// A client that publishes and fetches whether it has the right or not, and goes on using purged streams. The stranger
/// has its rights from cluster.yaml, and also publishes changes although it is no admin.
/// </summary>
internal sealed class Tenant(SimulatedCluster cluster, int id, string name, bool isStranger)
    : DirectoryParty(cluster, id, name)
{
    private const int StreamsMax = 6;
    private const int MovesPerChange = 2;

    private readonly List<Branch> _streams = [];
    private int _moves;
    private int _ticks;

    protected override void OnTick()
    {
        // Each change that completes allows further moves, so the tenant outlasts the admins and still comes to rest.
        if (Cluster.IsHealed && _moves >= MovesPerChange * Cluster.Changes.Completed.Count)
        {
            return;
        }

        base.OnTick();
        if (isStranger && ++_ticks == 4)
        {
            DirectoryRecord[] records =
            [
                new(World.Clients[1], 99), new(new DirectoryTopic("a/0", ["*"], ["*"]), 99),
                new(new TopicPurge("topic-0"), (ulong)ClockMs),
            ];
            Publish("a", records, consent: ForgeConsent("a", records));
        }
        else if (IsTurn(isStranger ? 16 : 8, out Lot lot))
        {
            _moves += Cluster.IsHealed ? 2 : 1;
            Note(Move(ref lot), lot);
        }
    }

    private string Move(ref Lot lot)
    {
        if (lot.Below(4) == 0 && Cluster.Overheard.AnyCertificate(ref lot) is { } certificate)
        {
            FetchFrame fetch = new(certificate.Batch.Stream, Sequence.Zero, certificate.Batch.Sequence, WithBodies: true);
            Ask(lot.Below(Cluster.Plan.AllWitnesses), ChannelKind.Fetch, fetch);
            SendToAll(lot.Below(2) == 0 ? Cluster.Overheard.FrameOf(certificate) : new CertifiedFrame(certificate.Bytes, []));
            return "fetches a stream, and replays its certificate";
        }

        Branch? stream = _streams.Count == 0 ? null : lot.Of(_streams);
        bool isPurged = stream is not null && Cluster.Purges.IsPurged(stream.Header.Id);
        if (stream is null || (_streams.Count < StreamsMax && lot.Below(isPurged ? 2 : 4) == 0))
        {
            Topic topic = isStranger ? Cluster.Topics[0] : DirectoryWorld.Topics[lot.Of([0, 0, 0, 1, 2])];
            bool isLinked = isPurged || (stream is not null && lot.Below(2) == 0);
            Branch next = NewStream(isLinked ? stream!.Header.Topic : topic, ref lot);
            if (isLinked && stream!.Header.Incarnation < next.Header.Incarnation)
            {
                // W1: the digest may be that of another batch, because only the position counts below the tip.
                next = next with { Start = Ancestor.Link(stream.Header.Incarnation, Sequence.Zero, lot.Of(stream.Batches).Digest) };
            }

            _streams.Add(next);
            SendToAll(Sign(next, ref lot));
            return isLinked ? "links to an earlier stream" : "begins a stream";
        }

        if (isPurged && isStranger && lot.Below(2) == 0)
        {
            SendToAll(Sign(stream with { Batches = [] }, ref lot));
            return "signs another first batch in a purged stream";
        }

        Sign(stream, ref lot);
        stream.Batches.TakeLast(3).ToList().ForEach(SendToAll);
        return "publishes";
    }

    private VerifiedBatch Sign(Branch stream, ref Lot lot)
    {
        VerifiedBatch batch = stream.Extend(Cluster, this, BitConverter.GetBytes(lot.Bits()));
        Cluster.Checks.ForEach(check => check.OnTenantSigned(Id, batch));
        return batch;
    }
}
