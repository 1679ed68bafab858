namespace Bft.Gateway;

/// <summary>Keeps values under names or under filters, and finds those that match without looking at the others.</summary>
/// <remarks>What follows the eighth level is one key, so a name with hundreds of levels costs no more than nine nodes.</remarks>
internal sealed class NameTree<T>
    where T : class
{
    private const int Depth = 8;

    private readonly Node _root = new();

    /// <summary>Returns or sets the value of exactly this name or filter. Null removes it.</summary>
    public T? this[string key]
    {
        get => key.Split('/', Depth + 1).Aggregate((Node?)_root, (node, level) => node?.Child(level))?.Value;
        set => Set(_root, key.Split('/', Depth + 1), value);
    }

    /// <summary>In a tree of filters, adds the values of those that match a name.</summary>
    public void Match(string name, List<T> found) => Match(_root, name, 0, found);

    /// <summary>In a tree of names, adds the values of those that a filter matches.</summary>
    public void Find(string filter, List<T> found) => Find(_root, filter.Split('/', Depth + 1), 0, found);

    /// <summary>In a tree of filters, adds the values of all that may match a name with these first levels.</summary>
    public void MatchStart(ReadOnlySpan<string> levels, List<T> found) =>
        MatchStart(_root, levels[..Math.Min(levels.Length, Depth)], found);

    private static void MatchStart(Node? node, ReadOnlySpan<string> levels, List<T> found)
    {
        if (levels is [var level, .. var rest] && node is not null)
        {
            node.Child("#")?.AddTo(found);
            MatchStart(node.Child("+"), rest, found);
            MatchStart(node.Child(level), rest, found);
            return;
        }

        node?.AddTo(found);
        foreach ((_, Node child) in node?.Children ?? [])
        {
            MatchStart(child, [], found);
        }
    }

    /// <summary>Tells whether a filter's rest matches a name's rest.</summary>
    private static bool Matches(ReadOnlySpan<char> filter, ReadOnlySpan<char> name)
    {
        MemoryExtensions.SpanSplitEnumerator<char> levels = name.Split('/');
        foreach (Range range in filter.Split('/'))
        {
            ReadOnlySpan<char> wanted = filter[range];
            if (wanted is "#" || !levels.MoveNext() || (wanted is not "+" && !wanted.SequenceEqual(name[levels.Current])))
            {
                return wanted is "#";
            }
        }

        return !levels.MoveNext();
    }

    private static void Set(Node node, ReadOnlySpan<string> levels, T? value)
    {
        if (levels.IsEmpty)
        {
            node.Value = value;
            return;
        }

        Node child = node.Child(levels[0]) ?? new Node();
        Set(child, levels[1..], value);
        node.SetChild(levels[0], child.Value is not null || child.HasChildren ? child : null);
    }

    private static void Match(Node node, ReadOnlySpan<char> rest, int depth, List<T> found)
    {
        if (depth == Depth)
        {
            foreach ((string filter, Node leaf) in node.Children)
            {
                (Matches(filter, rest) ? leaf : null)?.AddTo(found);
            }

            return;
        }

        // A filter that begins with a wildcard matches no name that begins with $.
        bool isHidden = depth == 0 && rest.StartsWith('$');
        int slash = rest.IndexOf('/');
        (isHidden ? null : node.Child("#"))?.AddTo(found);
        foreach (Node? child in (ReadOnlySpan<Node?>)[node.Child(slash < 0 ? rest : rest[..slash]), isHidden ? null : node.Child("+")])
        {
            if (child is not null && slash >= 0)
            {
                Match(child, rest[(slash + 1)..], depth + 1, found);
            }
            else
            {
                child?.AddTo(found);
                child?.Child("#")?.AddTo(found);
            }
        }
    }

    private static void Find(Node? node, string[] levels, int depth, List<T> found)
    {
        string? wanted = depth < levels.Length ? levels[depth] : levels[^1] == "#" ? "#" : null;
        if (wanted is null or "#")
        {
            node?.AddTo(found);
        }

        if (wanted is null || node is null)
        {
            return;
        }

        if (depth < Depth && wanted is not ("+" or "#"))
        {
            Find(node.Child(wanted), levels, depth + 1, found);
            return;
        }

        foreach ((string level, Node child) in node.Children)
        {
            if (depth == Depth)
            {
                (Matches(wanted, level) ? child : null)?.AddTo(found);
            }
            else if (depth > 0 || !level.StartsWith('$'))
            {
                Find(child, levels, depth + 1, found);
            }
        }
    }

    /// <summary>Most nodes have one child, which is kept without a dictionary to save memory.</summary>
    private sealed class Node
    {
        private Dictionary<string, Node>? _children;
        private KeyValuePair<string, Node> _only;

        public IEnumerable<KeyValuePair<string, Node>> Children =>
            _children?.AsEnumerable() ?? (_only.Key is null ? [] : [_only]);

        public bool HasChildren => _children is not null || _only.Key is not null;

        public T? Value { get; set; }

        public Node? Child(ReadOnlySpan<char> level) =>
            _children is null ? (level.SequenceEqual(_only.Key) ? _only.Value : null)
            : _children.GetAlternateLookup<ReadOnlySpan<char>>().TryGetValue(level, out Node? child) ? child
            : null;

        public void SetChild(string level, Node? child)
        {
            if (_children is null && (_only.Key ?? level) == level)
            {
                _only = child is null ? default : new(level, child);
            }
            else if (child is not null)
            {
                (_children ??= new([_only], StringComparer.Ordinal))[level] = child;
                _only = default;
            }
            else if (_children?.Remove(level) == true && _children.Count == 1)
            {
                (_only, _children) = (_children.First(), null);
            }
        }

        public void AddTo(List<T> found)
        {
            if (Value is not null)
            {
                found.Add(Value);
            }
        }
    }
}
