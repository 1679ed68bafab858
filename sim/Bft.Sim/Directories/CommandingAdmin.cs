using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>An admin that runs the client's own commands. This class has their questions to the witnesses.</summary>
internal abstract class CommandingAdmin(SimulatedCluster cluster, int id, string name) : DirectoryParty(cluster, id, name)
{
    protected const int LeaseTimeoutMs = 2000;

    private Committee _known = cluster.Committee;
    private (Epoch Epoch, DirectoryReply[] Grants) _lease;
    private ulong _ticket;

    public override Committee Known => _known;

    /// <summary>Whether all its commands have returned.</summary>
    public abstract bool IsDone { get; }

    protected AdminCalls Calls => field ??= new AdminCalls(this);

    public override void Adopt(Committee newest)
    {
        _known = newest;
        Calls.OnCommittee();
        Cluster.Network.CloseAllOf(this);
    }

    public override void OnMessage(Connection connection, byte[] bytes) => Calls.OnMessage(connection, bytes);

    public async Task AcquireLeaseAsync()
    {
        DirectoryReply[] grants = await Calls.AskAsync(LeaseFrame(LeaseStep.Request), reply => !reply.Frame.MustWait).ConfigureAwait(false);
        _lease = (_known.Epoch, grants);
    }

    public async Task<bool> HoldsLeaseAsync()
    {
        bool Confirms(DirectoryReply reply) => !reply.Frame.MustWait
            && Array.Exists(_lease.Grants, grant => grant.Witness == reply.Witness && grant.Frame.Term == reply.Frame.Term);
        DirectoryReply[] replies = await Calls.AskAsync(LeaseFrame(LeaseStep.Renew), Confirms, SteadyMs + LeaseTimeoutMs).ConfigureAwait(false);
        return replies.Length >= _known.Size.Responsive && _lease.Epoch == _known.Epoch;
    }

    protected void TakeTicket() => _ticket = (ulong)((ClockMs << 8) + Id);

    protected void ReleaseLease()
    {
        foreach (WitnessIndex witness in _known.Members)
        {
            Ask(witness.Value, ChannelKind.Directory, LeaseFrame(LeaseStep.Release));
        }
    }

    protected async Task<IReadOnlyDictionary<WitnessIndex, DirectoryAnswer>> AskMembersAsync(DirectoryQuestion question, DirectoryRecord[] records)
    {
        bool Counts(DirectoryReply reply) => reply.Answer.HasApplied && reply.Answer.Allows(Key, records);
        DirectoryFrame frame = new(default, question.Encode());
        DirectoryReply[] replies = await (question.Purges is [] ? Calls.AskAsync(frame, Counts) : Calls.AskAllAsync(frame, Counts)).ConfigureAwait(false);
        return replies.ToDictionary(reply => reply.Witness, reply => reply.Answer);
    }

    /// <exception cref="DirectoryException">No quorum has consented by that time.</exception>
    protected async Task<PurgeConsent> CollectConsentAsync(string organisation, List<DirectoryRecord> purges, long untilMs)
    {
        DirectoryReply[] replies = await Calls.AskAsync(
            new DirectoryFrame(default, new DirectoryQuestion([], []) { Purges = purges }.Encode()),
            reply => reply.Answer.Consent is { } signature && PurgeConsent.IsGiven(
                _known, PurgeConsent.Statement(_known, Key, organisation, purges), reply.Witness, signature, Cluster.Scheme),
            untilMs).ConfigureAwait(false);
        return replies.Length < _known.Size.Quorum
            ? throw new DirectoryException("Too few witnesses consent to the purge.")
            : new PurgeConsent(_known.Epoch, [.. replies.Select(reply => (reply.Witness, reply.Answer.Consent!.Value))]);
    }

    private DirectoryFrame LeaseFrame(LeaseStep step) =>
        new(default, new DirectoryQuestion([], []).Encode()) { Step = step, Ticket = _ticket };
}
