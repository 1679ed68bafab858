using Bft.Configuration;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Wire.Frames;

namespace Bft.Sim;

// What the node's host does about changes of committee.
internal partial class WitnessParty
{
    private Committee? _exported;
    private ClusterFile? _file;
    private WitnessSet _peerSet;

    public override Committee Known => File.Committee;

    /// <summary>Its own cluster.yaml, with the newest committee that it knows.</summary>
    public ClusterFile File => _file ?? Cluster.Files[Index.Value];

    /// <summary>The newest epoch for which it has taken over, as it knew last.</summary>
    public uint TakenOver => _role?.Memory.TakenOver.Value ?? 0;

    /// <summary>Null for a witness that follows the protocol or is silent, and in a run without changes.</summary>
    public CommitteeLiar? Liar =>
        IsByzantine && Cluster.Plan.Changes > 0 && this is not SilentWitness ? field ??= new CommitteeLiar(Cluster, this) : null;

    public bool IsServingReaders => _driver.IsServingReaders;

    protected override bool MayStart => Index.Value < Cluster.Plan.Witnesses || _exported is not null;

    public bool IsPeer(int witness) => _peerSet.Contains(new WitnessIndex(witness));

    /// <summary>Its operator starts it as a follower, with the exported chain.</summary>
    public void Invite(Committee exported)
    {
        _exported = exported;
        Start();
    }

    /// <summary>Its operator puts a chain beside its cluster.yaml while it is stopped.</summary>
    public void Ship(Committee exported) => _exported = exported;

    /// <summary>Its operator asks for a report, after a command if there is one. The report proves a proposal's key, as the node's does.</summary>
    public void Ask(CommitteeMessage? command, Votes? proposal, Action<CommitteeReport> reply) => Act(Life, () => Apply(new ReportInput(command, report =>
        reply(report with
        {
            StoredBatches = _store.Streams.Sum(log => (long)log.End.Value),
            Votes = proposal is null ? report.Votes : [.. report.Votes, _role.Changes.PossessionFor(proposal)],
        }))));

    public override void Adopt(Committee newest) => Apply(new ChainInput(newest));

    public WitnessRole NewRole() => new(Cluster.Committee, Index, Signer, Cluster.NodeLimits)
    {
        OtherKeys = key => Cluster.Schedule.SignerOf(Index.Value, key),
        FollowerKeys = Cluster.Plan.ChecksReadiness ? index => PeerRules.FollowerKeyOf(File, index) : null,
        MayPublish = stream => File.MayPublish(stream.Topic, stream.Publisher),
    };

    void IWitnessOutputs.OnCommittee(Committee committee)
    {
        Use(committee);
        if (committee.Restores.Count > 0 && _directory is { } restored)
        {
            // B8: a restore changes the rights, although the directory is the same.
            Use(restored);
        }

        Cluster.Network.CloseAllOf(this);
        Array.Clear(_redialAt);
        Cluster.OnAdopted(this, committee);
    }

    private void Use(Committee committee)
    {
        _file = Cluster.Plan.Changes == 0 ? null : ClusterSetup.FileIn(Cluster.Files[Index.Value], committee, Cluster.Schedule);
        ReloadOrganisations();
        _peerSet = PeerRules.PeersOf(File, Index, File.StandingOf(Index)).Aggregate(WitnessSet.Empty, (set, peer) => set.With(peer));
    }

    private ExchangeValidator NewValidator(WitnessIndex peer) => new(Known, Index, peer, _store, new CountedSignatures(Cluster.Scheme))
    {
        IsClient = key => File.ClientOf(key) is not null,
        Standing = File.StandingOf(peer) ?? WitnessStanding.Follower,
        Reply = message => ((IWitnessOutputs)this).ToPeer(peer, CommitteeFrame.From(message), 0),
    };

    private bool IsWanted(int peer, IExchangeRequest frame) => Known.Epoch == Epoch.Zero || PeerRules.MayReceive(File.StandingOf(new WitnessIndex(peer)), frame);
}
