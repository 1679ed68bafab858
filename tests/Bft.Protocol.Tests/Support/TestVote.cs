using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;

namespace Bft.Protocol.Tests.Support;

/// <summary>The members 0 to 2 and the follower 4, which exchange encoded messages. The test itself acts for the faulty member 3.</summary>
internal sealed class TestVote : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly Ed25519Signer[] _keys = [.. Enumerable.Range(0, 7).Select(index => TestCluster.SignerOf('w', index))];
    private readonly Dictionary<int, WitnessRole> _roles = [];
    private readonly Dictionary<int, List<WitnessRecord>> _journals = [];
    private readonly Queue<Action> _network = new();
    private ulong _mark;

    public TestVote() => Array.ForEach([0, 1, 2, 4], Restart);

    public Committee First => _cluster.Committee;

    public long Now { get; set; } = 1_800_000_000_000;

    /// <summary>The witnesses that neither run nor receive.</summary>
    public HashSet<int> Down { get; } = [];

    public bool IsFollowerListed { get; set; } = true;

    /// <summary>What the faulty member claims to store when it is asked, or null if it is silent.</summary>
    public long? LiarStores { get; set; }

    /// <summary>What the faulty member reports to the operators, or null if it is silent.</summary>
    public CommitteeReport? LiarReports { get; set; }

    public IEnumerable<int> Confirmers => _journals.Where(each => each.Value.OfType<VotesRecord>().Any(record => record.Votes.Kind == VoteKind.Confirmation))
        .Select(each => each.Key);

    public CommitteeSurvey Survey => new(First, Reports.ToDictionary(each => new WitnessIndex(each.Witness), each => each.Report), Ed25519.Instance);

    private IEnumerable<(int Witness, CommitteeReport Report)> Reports =>
        _roles.Where(each => !Down.Contains(each.Key)).Select(each => (each.Key, each.Value.Report)).Concat(LiarReports is { } lie ? [(3, lie)] : []);

    public WitnessRole this[int witness] => _roles[witness];

    public Votes Proposal(uint attempt, params int[] members) => Votes.Propose(CommitteeChange.Create(First, members.Select(Member)), attempt);

    public CommitteeMember Member(int index) => new(new WitnessIndex(index), _keys[index].PublicKey, $"https://w{index}:7400", default);

    public Votes Signed(Votes proposal, VoteKind kind, params int[] voters) => proposal with
    {
        Kind = kind,
        Signatures = [.. voters.Select(voter => (proposal with { Kind = kind }).SignedBy(new WitnessIndex(voter), _keys[voter]).Signatures[0])],
    };

    public ApprovalTerms For(double seconds, bool isUrgent = false) => new(Now + (long)(seconds * 1000), isUrgent);

    public string? Approve(int member, Votes proposal, ApprovalTerms? terms = null) => Command(member, effects => _roles[member].Changes.Approve(proposal, terms, effects));

    public void ApproveAt(int[] members, Votes proposal, ApprovalTerms? terms = null) => Assert.All(members, member => Assert.Null(Approve(member, proposal, terms)));

    public string? Cancel(int member, Votes proposal) => Command(member, effects => _roles[member].Changes.Cancel(proposal, effects));

    /// <summary>The faulty member sends something to these members, or else to all.</summary>
    public void Lie(CommitteeMessage message, params int[] to)
    {
        Array.ForEach(to is [] ? [0, 1, 2] : to, member => Send(3, member, message));
        Pass(2);
    }

    /// <summary>The faulty member adds its approval to those of members 0 and 1, and confirms.</summary>
    public void CompleteQuorum(Votes proposal, VoterState? claim = null) =>
        Lie(new VotesMessage([Signed(proposal, VoteKind.Approval, 0, 1, 3), Signed(proposal, VoteKind.Confirmation, 3)]) { Voter = claim });

    public void Pass(double seconds)
    {
        for (int tick = 0; tick < seconds * 20; tick++)
        {
            Now += 50;
            foreach ((int witness, WitnessRole role) in _roles.Where(each => !Down.Contains(each.Key)))
            {
                Do(witness, effects => role.OnTick(Now, effects));
            }

            while (_network.TryDequeue(out Action? arrival))
            {
                arrival();
            }
        }
    }

    /// <summary>These witnesses store one more certified batch.</summary>
    public void Store(params int[] witnesses)
    {
        VerifiedBatch batch = _cluster.Stream().Append();
        Array.ForEach(witnesses, witness => Do(witness, effects =>
        {
            _roles[witness].OnCertificate(_cluster.Certify(batch.Reference), [], effects);
            _roles[witness].OnBatch(batch, effects);
        }));
    }

    /// <summary>Leaves in a journal only the kinds of records that 0.2.0 writes.</summary>
    public void MakeJournalOld(int witness) => _journals[witness].RemoveAll(record => record is BallotRecord);

    public void Checkpoint(int witness) => _journals[witness] = [.. _roles[witness].Memory.Remembered()];

    public void Restart(int witness)
    {
        WitnessRole role = _roles[witness] = new WitnessRole(First, new WitnessIndex(witness), _keys[witness], NodeLimits.Default)
        {
            FollowerKeys = index => IsFollowerListed && index.Value == 4 ? _keys[4].PublicKey : null,
        };
        _journals.TryAdd(witness, []);
        _journals[witness].FindAll(record => record is VotesRecord or BallotRecord).ForEach(role.Memory.Restore);
        Do(witness, effects => role.Start(new Run(++_mark), effects));
        Do(witness, effects => role.OnTick(Now, effects));
    }

    public void Dispose()
    {
        _cluster.Dispose();
        Array.ForEach(_keys, key => key.Dispose());
    }

    private string? Command(int member, Func<WitnessEffects, string?> command)
    {
        string? refusal = null;
        Do(member, effects => refusal = command(effects));
        return refusal;
    }

    private void Do(int witness, Action<WitnessEffects> input)
    {
        WitnessEffects effects = new();
        input(effects);
        for (int durable = 0; durable < effects.Records.Count;)
        {
            durable = effects.Records.Count;
            _roles[witness].OnSealed(new Mark(++_mark));
            _roles[witness].OnDurable(new Mark(_mark), effects);
        }

        _journals[witness].AddRange(effects.Records);
        foreach ((WitnessIndex? peer, CommitteeMessage message) in effects.CommitteeMessages)
        {
            Array.ForEach<int>(peer is { } one ? [one.Value] : [0, 1, 2, 3, 4], other => Send(witness, other, message));
        }
    }

    private void Send(int from, int to, CommitteeMessage message)
    {
        Assert.True(CommitteeMessage.TryParse(First.Cluster, message.Encode(), message.EncodeExtension(), out CommitteeMessage? parsed));
        if (to == 3 && parsed is ReadinessQuestion asked && LiarStores is { } stored)
        {
            Send(3, from, new ReadinessAnswer(Signed(asked.Proposal, VoteKind.Possession, 3), asked.AskedAtMs, stored));
        }
        else if (to != from && _roles.ContainsKey(to) && !Down.Contains(to))
        {
            _network.Enqueue(() => Do(to, effects => Receive(to, new WitnessIndex(from), parsed, effects)));
        }
    }

    private void Receive(int witness, WitnessIndex peer, CommitteeMessage message, WitnessEffects effects)
    {
        WitnessRole role = _roles[witness];
        switch (message)
        {
            case VotesMessage votes:
                if (votes.Voter is { } voter)
                {
                    role.Changes.OnVoter(peer, voter, effects);
                }

                role.Changes.OnVotes([.. votes.Votes.Select(each => each.KeepValid(First, Ed25519.Instance, out _)).OfType<VerifiedVotes>()], effects);
                break;
            case ReadinessQuestion question:
                role.Changes.OnReadinessQuestion(peer, question, effects);
                break;
            case ReadinessAnswer answer:
                role.Changes.OnReadinessAnswer(peer, answer, answer.Possession.ProvesPossession(peer, Ed25519.Instance));
                break;
            default:
                break;
        }
    }
}
