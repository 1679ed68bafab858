using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Sim;

/// <summary>The batches, cuts and keys that the relay and its friends hold. It forgets nothing, and checks nothing.</summary>
/// <remarks>Adversaries may read all traffic, so it listens as a checker does.</remarks>
internal sealed class Hoard(SimulatedCluster cluster) : Checker
{
    private readonly Dictionary<Digest, VerifiedBatch> _bodies = [];
    private readonly OrderedDictionary<Slot, ReceivedBatch> _certified = [];
    private readonly List<OrderGenesis> _ownersOrders = [];
    private readonly SortedDictionary<long, VotedCut> _cuts = [];
    private readonly HashSet<Digest> _known = [];
    private readonly HashSet<PublicKey> _formerOrderers = [];
    private readonly BatchVerifier _verifier = new(cluster.Cluster, cluster.Committee.Limits, cluster.Scheme);

    public override string Name => "proofs";

    /// <summary>The vendor's batch that the colluders keep to themselves.</summary>
    public VerifiedBatch? Hidden { get; set; }

    /// <summary>The orders that the hostile owner has signed, whether or not the witnesses have taken them.</summary>
    public IReadOnlyList<OrderGenesis> OwnersOrders => _ownersOrders;

    /// <summary>The honest topic's latest order, or null before its first cut.</summary>
    public CharterChain? Chain { get; private set; }

    /// <summary>The final cuts of that order, by rising height.</summary>
    public IEnumerable<VotedCut> Cuts => _cuts.Values;

    /// <summary>Returns a topic's batches as they were certified, which puts a link behind its target.</summary>
    public List<ReceivedBatch> BatchesOf(Topic topic, ref Lot lot)
    {
        List<ReceivedBatch> batches = [.. _certified.Values.Where(one => one.Range.Header.Topic == topic)];
        if (Hidden is { } hidden && hidden.Statement.Statement.Header.Topic == topic && !_certified.ContainsKey(hidden.Reference.Slot)
            && cluster.Conspiracy.Certify(hidden.Reference, ref lot) is { } acks
            && new AckVerifier(cluster.Operators.Newest, cluster.Scheme, NodeLimits.Default.RememberedRootsPerCallMax)
                .TryVerify(acks, out VerifiedCertificate? certificate, out _))
        {
            cluster.Probe(ProbeNames.HiddenCertificate, -1);
            batches.AddRange(Covered(certificate, [hidden]));
        }

        return batches;
    }

    /// <summary>Returns null unless the key is the hostile owner's or a former orderer's.</summary>
    public ISigner? SignerOf(PublicKey key) =>
        cluster.All[cluster.PartyOf(key)] is var party && (party is HostileOwner || _formerOrderers.Contains(key)) ? cluster.SignerOf(party) : null;

    public void AddOwnersOrder(OrderGenesis genesis) => _ownersOrders.Add(genesis);

    /// <summary>Returns false if the cut is known.</summary>
    public bool TryAddCut(CharterChain chain, VotedCut cut)
    {
        if (!_known.Add(cut.Cut.Digest))
        {
            return false;
        }

        if (chain.Genesis.Id != Chain?.Genesis.Id)
        {
            _cuts.Clear();
            Chain = chain;
        }

        if (chain.Number > 0)
        {
            Chain = chain;
            _formerOrderers.UnionWith(chain.Genesis.Charter.Orderers);
        }

        _cuts[cut.Cut.Height] = cut;
        return true;
    }

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (record is BatchRecord { Batch: var batch } && cluster.Topics.Contains(batch.Statement.Statement.Header.Topic)
            && !_bodies.ContainsKey(batch.Digest))
        {
            _bodies.Add(batch.Digest, new VerifiedBatch(batch.Statement, batch.Body.ToArray(), null));
        }
        else if (record is CertificateRecord { Certificate: var certificate })
        {
            Add(certificate);
        }
    }

    private void Add(VerifiedCertificate certificate)
    {
        List<VerifiedBatch> batches = [];
        Digest next = certificate.Batch.Digest;
        while (_bodies.TryGetValue(next, out VerifiedBatch? batch) && !_certified.ContainsKey(batch.Reference.Slot))
        {
            batches.Insert(0, batch);
            next = batch.Sequence > certificate.Base ? batch.Statement.Statement.Ancestor.Digest : default;
        }

        foreach (ReceivedBatch covered in Covered(certificate, batches))
        {
            _certified.Add(covered.Batch.Reference.Slot, covered);
        }
    }

    private IEnumerable<ReceivedBatch> Covered(VerifiedCertificate certificate, List<VerifiedBatch> batches) =>
        CertifiedRange.TryVerify(_verifier, certificate, batches.ConvertAll(batch => SignedStatement.From(batch.Statement)), out CertifiedRange? range, out _)
            ? batches.Select(batch => new ReceivedBatch(batch, range))
            : [];
}
