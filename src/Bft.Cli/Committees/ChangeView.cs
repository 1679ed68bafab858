using System.Text.Json;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Shows what a proposal changes.</summary>
internal sealed class ChangeView(ClusterFile cluster, Votes proposal)
{
    private Committee Present => cluster.Committee;

    private CommitteeChange Change => proposal.Change;

    /// <summary>The first digits of a change's digest, which operators compare.</summary>
    public static string IdOf(CommitteeChange change) => change.Digest.ToString()[..32];

    public void Show(Session session, string? file = null)
    {
        CommitteeSize size = new(Change.Members.Count);
        session.Answer($"Change {IdOf(Change)} of cluster '{cluster.Genesis.Name}' begins epoch {Change.Epoch.Value} (attempt {proposal.Attempt}).");
        TextTable table = new("Witness", "Change", "Key", "Address");
        foreach ((CommitteeMember member, string what) in Rows())
        {
            table.Add(member.Index.ToString(), what, member.Key.ToString(), member.Address);
        }

        table.Show(session, "");
        session.Answer($"The committee will have {size.Count} witnesses. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.");
        session.Event("proposal", fields => Write(fields, size, file));
    }

    private void Write(Utf8JsonWriter fields, CommitteeSize size, string? file)
    {
        fields.WriteString("change", IdOf(Change));
        fields.WriteNumber("epoch", Change.Epoch.Value);
        fields.WriteNumber("attempt", proposal.Attempt);
        fields.WriteNumber("quorum", size.Quorum);
        fields.WriteString("file", file);
        fields.WriteStartArray("witnesses");
        foreach ((CommitteeMember member, string what) in Rows())
        {
            fields.WriteStartObject();
            fields.WriteNumber("witness", member.Index.Value);
            fields.WriteString("change", what);
            fields.WriteString("key", member.Key.ToString());
            fields.WriteString("address", member.Address);
            fields.WriteString("pin", member.Pin.ToString());
            fields.WriteEndObject();
        }

        fields.WriteEndArray();
    }

    private IEnumerable<(CommitteeMember Member, string What)> Rows() => Change.Members.Select(member => (Member: member, WhatHappensTo(member)))
        .Concat(cluster.Witnesses.Where(entry => Change.Members.All(member => member.Index != entry.Index)).Select(entry => (Member: Proposals.MemberOf(entry), "leaves")))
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
