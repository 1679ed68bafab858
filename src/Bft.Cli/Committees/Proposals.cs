using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Cli.Committees;

/// <summary>Makes a change of committee from the options of `bft committee propose`.</summary>
internal static class Proposals
{
    public static CommitteeMember MemberOf(WitnessEntry entry) =>
        new(entry.Index, entry.Key, entry.Address.GetLeftPart(UriPartial.Authority), entry.Pin);

    /// <summary>Returns where to reach a proposed member. An entry of cluster.yaml overrides the proposal.</summary>
    public static WitnessEntry EntryOf(ClusterFile cluster, CommitteeMember member) =>
        cluster.EntryOf(member.Index) is { } listed && (listed.Key == member.Key || (listed.Address == WitnessAddress.Parse(member.Address) && listed.Accepts(member.Pin)))
            ? listed
            : new WitnessEntry(member.Index, WitnessAddress.Parse(member.Address)!, member.Key, member.Pin);

    /// <exception cref="CommandException">An option is wrong, or the change would be invalid.</exception>
    public static CommitteeChange Make(ClusterFile cluster, int[] removed, string[] added, string[] rotated)
    {
        Dictionary<WitnessIndex, CommitteeMember> members = cluster.Witnesses.ToDictionary(entry => entry.Index, MemberOf);
        foreach (int index in removed)
        {
            members.Remove(Member("--remove", index));
        }

        foreach (string value in rotated)
        {
            (int index, PublicKey key) = Rotation(value);
            WitnessIndex member = Member("--rotate", index);
            members[member] = members[member].Key == key ? throw Usage($"--rotate: witness {index} has this key already.") : members[member] with { Key = key };
        }

        foreach (string given in added)
        {
            string path = given.Length == 0 ? throw Usage("--add is empty, but must be a path.")
                : Directory.Exists(given) ? Path.Combine(given, ClusterFolder.WitnessFileName)
                : given;
            WitnessEntry entry = EntryFile.LoadWitness(path, 0);
            WitnessIndex index = cluster.WitnessOf(entry.Key) is (var follower, WitnessStanding.Follower) ? follower : FreeIndex();
            if (!members.TryAdd(index, MemberOf(entry with { Index = index })))
            {
                throw Usage($"--add names the witness in {path} twice.");
            }
        }

        CommitteeChange change = members.Values.All(member => System.Text.Ascii.IsValid(member.Address))
            ? CommitteeChange.Create(cluster.Committee, members.Values)
            : throw Usage("an address has letters outside ASCII. Write the host name in its xn-- form.");
        return CommitteeFiles.WhyInvalid(change, cluster.Committee) is { } why ? throw Usage(why) : change;

        WitnessIndex Member(string option, int index) => cluster.Committee.TryMember(index, out WitnessIndex member) && members.ContainsKey(member)
            ? member
            : throw Usage($"{option}: witness {index} is not a member, or is removed already. The members are {string.Join(", ", cluster.Committee.Members)}.");

        WitnessIndex FreeIndex() => Enumerable.Range(0, CommitteeSize.Max).Select(index => (WitnessIndex?)new WitnessIndex(index))
            .FirstOrDefault(index => cluster.EntryOf(index!.Value) is null && !members.ContainsKey(index.Value))
            ?? throw Usage($"all {CommitteeSize.Max} witness indexes of this cluster have been used.");
    }

    private static (int Index, PublicKey Key) Rotation(string value) =>
        value.Split('=', 2) is [var number, var digits] && int.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out int index)
        && HexText.Parse(digits, PublicKey.Length) is { } key
            ? (index, new PublicKey(key))
            : throw Usage("--rotate needs INDEX=KEY, with the 64 hexadecimal digits that `bft witness rotate` printed.");

    private static CommandException Usage(string message) => new(ExitCode.Usage, message);
}
