using System.Text;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;

namespace Bft.Client;

/// <summary>Makes a change of committee from the present members.</summary>
/// <param name="cluster">The settings with the newest committee, from <see cref="CommitteeStatus.Cluster"/>.</param>
public sealed class CommitteeChangeBuilder(ClusterFile cluster)
{
    private readonly Dictionary<WitnessIndex, WitnessEntry> _members =
        (cluster ?? throw new ArgumentNullException(nameof(cluster))).Witnesses.ToDictionary(entry => entry.Index);

    /// <summary>Removes a member.</summary>
    /// <exception cref="CommitteeException">There is no such member.</exception>
    public void Remove(int index) => _members.Remove(Member(index).Index);

    /// <summary>Gives a member a new signing key.</summary>
    /// <exception cref="CommitteeException">There is no such member, or it has that key.</exception>
    public void Rotate(int index, PublicKey key)
    {
        WitnessEntry member = Member(index);
        _members[member.Index] = member.Key == key
            ? throw Invalid($"witness {index} has this key already.")
            : member with { Key = key };
    }

    /// <summary>Adds a witness, and returns it with its index. A listed follower keeps its entry in cluster.yaml.</summary>
    /// <exception cref="CommitteeException">The follower was added already, or no index is free.</exception>
    public WitnessEntry Add(WitnessEntry witness)
    {
        ArgumentNullException.ThrowIfNull(witness);
        WitnessIndex index = cluster.WitnessOf(witness.Key) is (var follower, WitnessStanding.Follower) ? follower : FreeIndex();
        WitnessEntry used = cluster.Rules.Witnesses.ListedOf(index) ?? witness with { Index = index };
        return _members.TryAdd(index, used) ? used : throw Invalid($"witness {index} is named twice.");
    }

    /// <summary>Returns the change.</summary>
    /// <exception cref="CommitteeException">The change would be invalid.</exception>
    public CommitteeChange Build()
    {
        CommitteeMember[] members = [.. _members.Values.Select(entry =>
            new CommitteeMember(entry.Index, entry.Key, entry.Address.GetLeftPart(UriPartial.Authority), entry.Pin))];
        CommitteeChange change = Array.TrueForAll(members, member => Ascii.IsValid(member.Address))
            ? CommitteeChange.Create(cluster.Committee, members)
            : throw Invalid("an address has letters outside ASCII. Write the host name in its xn-- form.");
        return CommitteeFiles.WhyInvalid(change, cluster.Committee) is { } why ? throw Invalid(why) : change;
    }

    private static CommitteeException Invalid(string why) => new(CommitteeFailure.InvalidChange, why);

    private WitnessEntry Member(int index) =>
        cluster.Committee.TryMember(index, out WitnessIndex member) && _members.TryGetValue(member, out WitnessEntry? entry)
            ? entry
            : throw Invalid(
                $"witness {index} is not a member, or is removed already. The members are {string.Join(", ", cluster.Committee.Members)}.");

    private WitnessIndex FreeIndex() => Enumerable.Range(0, CommitteeSize.Max).Select(index => (WitnessIndex?)new WitnessIndex(index))
        .FirstOrDefault(index => cluster.EntryOf(index!.Value) is null && !_members.ContainsKey(index.Value))
        ?? throw Invalid($"all {CommitteeSize.Max} witness indexes of this cluster have been used.");
}
