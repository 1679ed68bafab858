using Bft.Protocol.Bodies;

namespace Bft.Gateway.Tests;

public sealed class NameTreeTests
{
    [Fact]
    public void Both_kinds_of_tree_find_what_a_comparison_of_each_pair_finds()
    {
        Random random = new(1);
        HashSet<string> names = [.. Enumerable.Range(0, 600).Select(_ => Make("a", "a", "a", "a", "", "$b"))];
        HashSet<string> filters = [.. Enumerable.Range(0, 600).Select(i => Make("a", "a", "+", "+", "", "$b") + (i % 3 == 0 ? "/#" : "")), "#"];
        names.Remove("");
        filters.Remove("");
        NameTree<string> byName = Fill(names), byFilter = Fill(filters);
        int matches = 0;

        foreach (string name in names)
        {
            List<string> found = [], starting = [];
            byFilter.Match(name, found);
            byFilter.MatchStart(name.Split('/').AsSpan(..^1), starting);
            Assert.Equal(filters.Where(filter => Matches(filter, name)).Order(StringComparer.Ordinal), found.Order(StringComparer.Ordinal));
            Assert.Empty(found.Except(starting));
            matches += found.Count;
        }

        foreach (string filter in filters)
        {
            List<string> found = [];
            byName.Find(filter, found);
            Assert.Equal(names.Where(name => Matches(filter, name)).Order(StringComparer.Ordinal), found.Order(StringComparer.Ordinal));
        }

        Assert.True(matches > 1000);

        string Make(params string[] levels) => string.Join('/', random.GetItems(levels, random.Next(1, 12)));

        static bool Matches(string filter, string name) =>
            !(name[0] == '$' && filter[0] is '+' or '#') && new SubjectFilter(filter).Matches(name);

        static NameTree<string> Fill(HashSet<string> keys)
        {
            NameTree<string> tree = new();
            string[] removed = [.. keys.Where((_, i) => i % 5 == 0)];
            keys.ToList().ForEach(key => tree[key] = key);
            Array.ForEach(removed, key => tree[key] = null);
            keys.ExceptWith(removed);
            return tree;
        }
    }
}
