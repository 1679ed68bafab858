using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Shows what a proposal changes.</summary>
internal sealed class ChangeView(ClusterFile cluster, Votes proposal, DateTimeOffset expires)
{
    private Committee Present => cluster.Committee;

    private CommitteeChange Change => proposal.Change;

    public void Show(Session session, string? file = null)
    {
        CommitteeSize size = new(Change.Members.Count);
        session.Answer($"Change {CommitteeStatus.IdOf(Change)} of cluster '{cluster.Genesis.Name}' begins epoch {Change.Epoch.Value} (attempt {proposal.Attempt}).");
        TextTable table = new("Witness", "Change", "Key", "Address");
        foreach ((CommitteeMember member, string what) in Rows())
        {
            table.Add(member.Index.ToString(), what, member.Key.ToString(), member.Address);
        }

        table.Show(session, "");
        session.Answer($"The committee will have {size.Count} witnesses. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.");
        foreach (CommitteeMember member in Change.Members.Where(member => cluster.Rules.Witnesses.EntryOf(member) is var used
            && (used.Address != WitnessAddress.Parse(member.Address) || !used.Accepts(member.Pin))))
        {
            Session.Warn($"warning: the proposal has another address or pin for witness {member.Index} than your cluster.yaml, which "
                + "will still apply. Find out which is right, and correct cluster.yaml or the proposal.");
        }

        session.Answer($"The proposal expires at {FateView.TextOf(expires)}.");
        session.Event(new ProposalEvent(
            Change: CommitteeStatus.IdOf(Change),
            Epoch: Change.Epoch.Value,
            Attempt: proposal.Attempt,
            Quorum: size.Quorum,
            Expires: expires,
            File: file,
            Witnesses: Rows().Select(row => new ProposedWitnessJson(
                row.Member.Index.Value, row.What, row.Member.Key.ToString(), row.Member.Address, row.Member.Pin.ToString()))));
    }

    private IEnumerable<(CommitteeMember Member, string What)> Rows() => Change.Members.Select(member => (Member: member, WhatHappensTo(member)))
        .Concat(cluster.Witnesses.Where(entry => Change.Members.All(member => member.Index != entry.Index))
            .Select(entry => (Member: new CommitteeMember(entry.Index, entry.Key, entry.Address.GetLeftPart(UriPartial.Authority), entry.Pin), "leaves")))
        .OrderBy(row => row.Member.Index);

    private string WhatHappensTo(CommitteeMember member)
    {
        if (!Present.Set.Contains(member.Index))
        {
            return "joins";
        }

        WitnessEntry now = cluster.EntryOf(member.Index)!;
        string?[] changes =
        [
            now.Key == member.Key ? null : "new key",
            now.Address == WitnessAddress.Parse(member.Address) ? null : "new address",
            now.Accepts(member.Pin) ? null : "new TLS pin",
        ];
        return string.Join(", ", changes.OfType<string>().DefaultIfEmpty("stays"));
    }
}
