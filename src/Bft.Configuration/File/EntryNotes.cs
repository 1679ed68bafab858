using Bft.Protocol.Membership;

namespace Bft.Configuration;

/// <summary>A sentence about a witness's entry in cluster.yaml.</summary>
/// <param name="Text">The sentence.</param>
/// <param name="Unused">The entry, if an edit of it has no effect.</param>
internal sealed record EntryNote(string Text, WitnessEntry? Unused = null);

/// <summary>Says which entries of cluster.yaml are not used, and where the chain says something else than they do.</summary>
/// <remarks>
/// These are no warnings of the file, because some are normal after a change of committee, and because they depend on
/// the newest committee, which a client may learn only after it has loaded the file.
/// </remarks>
internal static class EntryNotes
{
    public static EntryNote[] Of(ClusterFile cluster) =>
    [
        .. cluster.FirstWitnesses.Select(entry => Unused(cluster, entry, "witnesses")).OfType<EntryNote>(),
        .. cluster.Followers.Select(entry => Unused(cluster, entry, "followers")).OfType<EntryNote>(),
        .. cluster.Witnesses.Select(member => Source(cluster, member)).OfType<EntryNote>(),
    ];

    private static EntryNote? Unused(ClusterFile cluster, WitnessEntry entry, string list)
    {
        Committee committee = cluster.Committee;
        WitnessIndex index = entry.Index;
        WitnessEntry? applied = cluster.Rules.Witnesses.ListedOf(index);
        string? text = list == "followers" && applied != entry
            ? $"The entry with the index {index} under 'followers' is not used, because " + (committee.IndexEverOf(entry.Key) is { } owner
                ? $"its key is or was the key of witness {owner}."
                : $"that index is taken, and witness {index} has not had this key up to epoch {committee.Epoch.Value}.")
            : cluster.StandingOf(index) switch
            {
                null => $"Witness {index} has left, so its entry under '{list}' is not used.",
                WitnessStanding.Leaver =>
                    $"Witness {index} has left, so its entry under '{list}' is not used once it has handed its data over.",
                _ when applied! with { Key = entry.Key } != entry =>
                    $"The entry of witness {index} under 'witnesses' is not used, because 'followers' has another one for it. "
                    + "Put its address and pins under 'witnesses', and remove the entry under 'followers'.",
                _ => null,
            };
        return text is null ? null : new EntryNote(text, entry);
    }

    private static EntryNote? Source(ClusterFile cluster, WitnessEntry member)
    {
        if (cluster.Rules.Witnesses.RecordedOf(member.Index) is not var (recorded, epoch))
        {
            return null;
        }

        if (cluster.Rules.Witnesses.ListedOf(member.Index) is null)
        {
            return new EntryNote(
                $"Witness {member.Index} has no entry in cluster.yaml, so it keeps the address and pin that it had when epoch "
                + $"{epoch.Value} was proposed. To change them, list it under 'followers'.");
        }

        return member.Address == WitnessAddress.Parse(recorded.Address) && member.Accepts(recorded.Pin) ? null : new EntryNote(
            $"Witness {member.Index} had another address or pin when epoch {epoch.Value} was proposed. Its entry in cluster.yaml "
            + "applies, so check that the entry is the newer of the two.");
    }
}
