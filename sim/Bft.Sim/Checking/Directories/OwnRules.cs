using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Sim;

/// <summary>The name of a key, and what it may do in one topic.</summary>
internal readonly record struct Right(PublicKey Key, Topic Topic, string? Name, bool MayPublish, bool MayRead);

/// <summary>What a party has made of the batches up to some tips, under the organisations of its cluster.yaml.</summary>
internal sealed record AppliedRules(
    IReadOnlyList<Organisation> Organisations, Slot[] Tips, Right[] Rights, IEnumerable<(PublicKey Key, string Name)> Names)
{
    /// <summary>How far the party has read the streams of keys that were no admins then.</summary>
    public Slot[] VoidTips { get; init; } = [];

    /// <summary>The number of restores that the party knows of.</summary>
    public int Restores { get; init; }
}

/// <summary>D1 to D4 and B8 in the checkers' own words.</summary>
internal sealed class OwnRules
{
    public const string OrderPrefix = "$bft/order/";

    private readonly List<SeenRecord> _entries = [];
    private readonly List<Organisation> _waiting = [];
    private readonly List<SeenRecord> _closings;
    private readonly Slot[] _tips;

    public OwnRules(
        IReadOnlyList<Organisation> organisations, Slot[] tips, IReadOnlyList<SeenRecord> records, Slot[]? voidTips = null, int restores = 0)
    {
        (Organisations, _tips) = (organisations, tips);
        _closings = [.. records.Where(record => record.Kind == SeenRecord.Closing && (HasRead(record.Slot) || Covers(voidTips ?? [], record.Slot)))];
        List<SeenRecord> voided = [.. records.Where(record => HasRead(record.Slot)
                ? !organisations.Any(one => Counts(record, one))
                : Covers(voidTips ?? [], record.Slot))
            .Where(record => record.Kind % SeenRecord.Removed == SeenRecord.Topic
                || (record.Kind % SeenRecord.Removed == SeenRecord.Client && record.Name.EndsWith("@" + record.Organisation, StringComparison.Ordinal)))];
        HashSet<string> closed = [.. voided.Where(record => record.Kind % SeenRecord.Removed == SeenRecord.Topic).Select(record => record.Name)];
        foreach (Organisation one in organisations)
        {
            SeenRecord[] counting = [.. records.Where(record => HasRead(record.Slot) && Counts(record, one))];
            Names.UnionWith(counting.Where(record => record.Key != default).Select(record => (record.Key, record.Name)));
            ILookup<int, SeenRecord> winners = counting
                .Where(record => !voided.Exists(other =>
                    other.Kind % SeenRecord.Removed == record.Kind % SeenRecord.Removed && other.Name == record.Name && other.Version > record.Version))
                .OrderByDescending(record => record.Version).ThenByDescending(record => record.Kind > SeenRecord.Removed)
                .ThenByDescending(record => record.Bytes, StringComparer.Ordinal)
                .DistinctBy(record =>
                    (record.Kind % SeenRecord.Removed, record.Name, record.Kind == SeenRecord.Retired ? record.Key : default))
                .OrderBy(record => record.Version).ThenBy(record => record.Name, StringComparer.Ordinal)
                .ToLookup(record => record.Kind);
            _entries.AddRange(winners[SeenRecord.Client].Take(one.ClientsMax));
            _entries.AddRange(winners[SeenRecord.Topic].Take(one.TopicsMax));
            _entries.AddRange(winners[SeenRecord.Retired]);
            closed.ExceptWith(winners[SeenRecord.Topic].Concat(winners[SeenRecord.Topic + SeenRecord.Removed]).Select(record => record.Name));
            closed.UnionWith(winners[SeenRecord.Topic].Skip(one.TopicsMax).Select(record => record.Name));
            closed.UnionWith(winners[SeenRecord.Topic + SeenRecord.Removed].Where(record => record.StaysClosed).Select(record => record.Name));
            if (restores > 0 && !winners[SeenRecord.Confirmation].Any(record => record.Version >= (ulong)restores))
            {
                _waiting.Add(one);
            }
        }

        _entries.AddRange(closed.Select(name => new SeenRecord(default, default, "", SeenRecord.Topic, 0, name)));
    }

    public IReadOnlyList<Organisation> Organisations { get; }

    /// <summary>D4: each name that a key has ever been given.</summary>
    public HashSet<(PublicKey Key, string Name)> Names { get; } = [];

    /// <summary>D2, D3: tells whether an admin of this organisation signed a record, and stayed within its names.</summary>
    public static bool Counts(SeenRecord record, Organisation one) =>
        record.Organisation == one.Name && one.Admins.Contains(record.Signer)
        && (record.Kind == SeenRecord.Confirmation ? record.Name == one.Name
            : record.Kind % SeenRecord.Removed is SeenRecord.Client or SeenRecord.Retired || record.Name.Contains('@', StringComparison.Ordinal)
            ? record.Name.EndsWith("@" + one.Name, StringComparison.Ordinal)
            : one.Topics.Any(owned => Matches(owned, record.Name) || Matches(OrderPrefix + owned, record.Name)));

    public static bool Covers(IEnumerable<Slot> tips, Slot slot) => tips.Any(tip => tip.Stream == slot.Stream && tip.Sequence >= slot.Sequence);

    public bool IsAdmin(PublicKey key) => Organisations.Any(one => one.Admins.Contains(key));

    public bool HasRead(Slot slot) => Covers(_tips, slot);

    /// <summary>D8: returns the organisation that has ever given a key a name, or null.</summary>
    public string? OrganisationOf(PublicKey key) => Names.FirstOrDefault(one => one.Key == key).Name?.Split('@')[1];

    /// <summary>X1: a closing counts whoever the admins are by now.</summary>
    public ulong? ClosedUpTo(Topic topic) => _closings.Where(one => one.Name == topic.Name).Max(one => (ulong?)one.Version);

    public Right RightOf(PublicKey key, Topic topic)
    {
        if (_entries.FindAll(entry => entry.Key == key) is not [{ Kind: SeenRecord.Client } client])
        {
            return new Right(key, topic, null, false, false);
        }

        if (_waiting.Exists(one => one.Name == client.Organisation || one.Topics.Any(owned => Matches(owned, topic.Name))))
        {
            return new Right(key, topic, client.Name, false, false);
        }

        SeenRecord? policy = _entries.Where(entry => entry.Kind == SeenRecord.Topic && Matches(entry.Name, topic.Name))
            .MaxBy(entry => entry.Name == topic.Name ? int.MaxValue : entry.Name.Length);
        bool IsIn(string[]? names) =>
            names?.Any(name => name == "*" || name == client.Name || name == "*@" + client.Organisation) == true;
        bool mayRead = IsIn(policy?.Readers) || topic.Name == "$bft/directory";
        return new Right(key, topic, client.Name, IsIn(policy?.Publishers), mayRead);
    }

    private static bool Matches(string pattern, string name) =>
        pattern.EndsWith('*') ? name.StartsWith(pattern[..^1], StringComparison.Ordinal) : pattern == name;
}
