using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration;

/// <summary>What a witness is in the newest committee.</summary>
public enum WitnessStanding
{
    /// <summary>It is in the committee.</summary>
    Member,

    /// <summary>It is listed under <c>followers</c>. It copies the data, and counts in no threshold.</summary>
    Follower,

    /// <summary>It was in the previous committee. It hands its data over, and gets no new data.</summary>
    Leaver,
}

/// <summary>The witnesses after changes of committee. cluster.yaml lists the first ones, and the chain names the later ones.</summary>
internal sealed class KnownWitnesses(ClusterFile file, Committee committee)
{
    /// <summary>Returns where to reach a member, a follower or a former member, or null if the index is unknown.</summary>
    /// <remarks>
    /// The address, pins and socket come from the witness's entry in cluster.yaml, whatever key it has by now. Only a
    /// witness without an entry is reached as the last change that names it says.
    /// </remarks>
    public WitnessEntry? EntryOf(WitnessIndex witness) => RecordedOf(witness) is { } recorded
        ? EntryOf(recorded.Member)
        : ListedOf(witness);

    /// <summary>Returns where to reach a member of a change, which may be a proposed one.</summary>
    public WitnessEntry EntryOf(CommitteeMember member)
    {
        if (ListedOf(member.Index) is { } listed && (listed.Key == member.Key || committee.HasUsed(member.Index)))
        {
            return listed with { Key = member.Key };
        }

        // A member checks the addresses before it approves, so the fallback only keeps a faulty quorum from causing a crash.
        Uri address = WitnessAddress.Parse(member.Address) ?? new Uri("https://address.invalid");
        return new WitnessEntry(member.Index, address, member.Key, member.Pin);
    }

    /// <summary>Returns the entry of cluster.yaml that applies to a witness, or null if it has none.</summary>
    /// <remarks>A first witness can also be listed under <c>followers</c> with a later key, and that entry then applies.</remarks>
    public WitnessEntry? ListedOf(WitnessIndex witness) =>
        file.Followers.FirstOrDefault(entry => entry.Index == witness && (committee.IndexEverOf(entry.Key) == witness || IsFollowing(entry)))
        ?? file.FirstWitnesses.ElementAtOrDefault(witness.Value);

    /// <summary>Returns the last change that names a witness, or null if no change does.</summary>
    public (CommitteeMember Member, Epoch Epoch)? RecordedOf(WitnessIndex witness)
    {
        Committee? last = committee;
        while (last is not null && (!last.Set.Contains(witness) || last.Change is { IsRestore: true }))
        {
            last = last.Previous;
        }

        return last?.Change is { } change ? (change.Members.First(member => member.Index == witness), change.Epoch) : null;
    }

    /// <summary>Returns the index and standing of the witness with this key, or null if the key is retired or unknown.</summary>
    public (WitnessIndex Index, WitnessStanding Standing)? WitnessOf(PublicKey key) =>
        committee.IndexOf(key) is { } member ? (member, WitnessStanding.Member)
        : committee.Previous?.IndexOf(key) is { } leaver && !committee.Set.Contains(leaver) ? (leaver, WitnessStanding.Leaver)
        : file.Followers.FirstOrDefault(entry => entry.Key == key && IsFollowing(entry)) is { } follower ? (follower.Index, WitnessStanding.Follower)
        : null;

    /// <summary>Returns the standing of the witness with this index, or null if it has none.</summary>
    public WitnessStanding? StandingOf(WitnessIndex witness) =>
        committee.Set.Contains(witness) ? WitnessStanding.Member
        : committee.Previous?.Set.Contains(witness) == true ? WitnessStanding.Leaver
        : file.Followers.Any(entry => entry.Index == witness && IsFollowing(entry)) ? WitnessStanding.Follower
        : null;

    /// <summary>A forgotten entry must not let a retired key or a removed witness read on.</summary>
    private bool IsFollowing(WitnessEntry entry) =>
        committee.IndexEverOf(entry.Key) is null && !committee.HasUsed(entry.Index);
}
