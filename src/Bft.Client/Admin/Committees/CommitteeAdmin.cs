using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Client;

/// <summary>Takes an operator's steps in a change of committee, as `bft committee` does. It is not thread-safe.</summary>
public sealed class CommitteeAdmin : IAsyncDisposable
{
    private static readonly TimeSpan SpreadMax = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(100);

    private readonly BftClientOptions _options;
    private readonly Ed25519Signer[] _witnessKeys;
    private BftClient _client;
    private bool _isDisposed;

    /// <summary>Creates an admin. It dials no witness until the first call.</summary>
    /// <param name="options">With a client's key, the admin can look and propose, but not vote.</param>
    /// <param name="witnessKeyFiles">In place of a client's key, the operator's witness key, and during a rotation the next one.</param>
    /// <inheritdoc cref="BftClient.Connect(BftClientOptions)"/>
    public CommitteeAdmin(BftClientOptions options, params IEnumerable<string> witnessKeyFiles)
    {
        ArgumentNullException.ThrowIfNull(options);
        (_options, _witnessKeys) = (options, [.. witnessKeyFiles.Select(Load)]);
        _client = Connect(options.Cluster);

        Ed25519Signer Load(string path)
        {
            using SecretBytes seed = KeyFile.Load(path, options.KeyPermissions);
            return new Ed25519Signer(seed.Span);
        }
    }

    internal TimeProvider Time => _client.Time;

    /// <summary>The settings, with the newest committee that is known so far.</summary>
    public ClusterFile Cluster => _client.Cluster;

    /// <summary>The member whose key is used, or null if the key has no vote.</summary>
    public WitnessIndex? Voter => Cluster.WitnessOf(_client.Identity) is (var own, WitnessStanding.Member) ? own : null;

    /// <summary>Asks the members, the followers and the leavers. If one shows a later committee, that one is asked.</summary>
    public async Task<CommitteeStatus> GetStatusAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        while (true)
        {
            ClusterFile cluster = Cluster;
            if (KeyIn(cluster)?.PublicKey is { } key && key != _client.Identity)
            {
                await _client.DisposeAsync().ConfigureAwait(false);
                _client = Connect(cluster);
            }

            CommitteeAnswer[] answers = await CommitteeAnswer.AskAllAsync(
                _client.Committees, cluster, new ReportRequest(), cancellationToken).ConfigureAwait(false);
            if (Cluster.Committee.Epoch == cluster.Committee.Epoch)
            {
                return new CommitteeStatus(cluster, answers);
            }
        }
    }

    /// <summary>Checks that a proposal may be approved. It waits up to a minute for newcomers that still copy the history.</summary>
    /// <param name="status">A fresh status.</param>
    /// <param name="proposal">The proposal.</param>
    /// <param name="terms">When the approval will expire, and whether a quorum of ready members is enough.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="CommitteeException">The proposal is invalid, has expired, or is not ready.</exception>
    public async Task<CheckedProposal> CheckAsync(
        CommitteeStatus status, Votes proposal, ApprovalTerms terms, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(status);
        ArgumentNullException.ThrowIfNull(proposal);
        ArgumentNullException.ThrowIfNull(terms);
        WitnessEntry own = VoterIn(status).Witness;
        string? why = CommitteeFiles.WhyInvalid(proposal.Change, status.Committee)
            ?? (terms.ExpiresAtMs > _client.Time.WallMs ? null
                : "the proposal has expired, so nothing was approved. If the change is still wanted, propose it again.");
        if (why is not null)
        {
            throw new CommitteeException(CommitteeFailure.Refused, why);
        }

        status.RequireQuorum();
        string[] warnings = await new ReadinessWait(this, status, proposal, cancellationToken).RequireAsync(terms.IsUrgent).ConfigureAwait(false);
        return new CheckedProposal(this, own, new ApprovalRequest(proposal) { Terms = terms }, warnings);
    }

    /// <summary>Has the operator's witness refuse a proposal for good, and returns the status once the others have heard of it.</summary>
    /// <remarks><see cref="CommitteeSurvey.FateOf"/> then says whether the proposal can still take effect.</remarks>
    /// <exception cref="CommitteeException">The change has taken effect, or the witness did not cancel it.</exception>
    public async Task<CommitteeStatus> CancelAsync(CommitteeStatus status, Votes proposal, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(status);
        ArgumentNullException.ThrowIfNull(proposal);
        status.RequireCancellable(proposal);
        CommitteeAnswer own = VoterIn(status);
        own.RequireReport();
        CommitteeAnswer answer = await AskAsync(own.Witness, new CancelRequest(proposal), cancellationToken).ConfigureAwait(false);
        for (long begun = _client.Time.GetTimestamp(); ; await Task.Delay(Poll, _client.Time, cancellationToken).ConfigureAwait(false))
        {
            // A change that has just taken effect explains a refusal best.
            status = await GetStatusAsync(cancellationToken).ConfigureAwait(false);
            status.RequireCancellable(proposal);
            answer.RequireReport();

            // Once f + 1 members have ended an attempt, the others follow within a moment.
            CommitteeSurvey survey = status.Survey;
            if (survey.Refusing(proposal).Count < status.Committee.Size.OneCorrect || _client.Time.GetElapsedTime(begun) > SpreadMax
                || !status.Committee.Members.Any(member => survey.VoterOf(member)?.EndedAttempt < proposal.Attempt))
            {
                return status;
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _isDisposed = true;
        await _client.DisposeAsync().ConfigureAwait(false);
        Array.ForEach(_witnessKeys, key => key.Dispose());
    }

    internal Task<CommitteeAnswer> AskAsync(WitnessEntry witness, CommitteeMessage request, CancellationToken cancellationToken) =>
        CommitteeAnswer.AskAsync(_client.Committees, _client.Committees.Current.Session, witness, request, cancellationToken);

    private CommitteeAnswer VoterIn(CommitteeStatus status) => status.Members.FirstOrDefault(member => member.Witness.Index == Voter)
        ?? throw new CommitteeException(CommitteeFailure.Refused, $"the key is not a member's in epoch {status.Committee.Epoch.Value}, so it has no vote.");

    /// <summary>A witness that changes its key has two, of which the others know one.</summary>
    private Ed25519Signer? KeyIn(ClusterFile cluster) =>
        Array.Find(_witnessKeys, key => cluster.WitnessOf(key.PublicKey) is not null) ?? _witnessKeys.FirstOrDefault();

    private BftClient Connect(ClusterFile cluster) =>
        BftClient.Connect((KeyIn(cluster) is { } key ? _options with { Identity = key, KeyFile = null } : _options) with { Cluster = cluster });
}
