namespace Bft.Gateway.Amqp;

/// <summary>Finds the bindings of a topic exchange that match a routing key. * is one word, and # any number of words.</summary>
/// <remarks>
/// Unlike in <see cref="NameTree{T}"/>, a # may stand anywhere. All paths are followed at once, because trying one after
/// another takes exponential time with keys such as #.#.#.a.
/// </remarks>
internal sealed class TopicTree
{
    public const int NodeBytes = 320;

    private readonly Node _root = new(isHash: false);
    private List<Node> _reached = [];
    private List<Node> _before = [];
    private long _step;

    public void Add(Binding binding)
    {
        Node node = _root;
        foreach (string word in WordsOf(binding.Key))
        {
            node = node.Children.TryGetValue(word, out Node? child) ? child : node.Children[word] = new Node(word == "#");
        }

        node.Bindings.Add(binding);
    }

    public void Remove(Binding binding) => Remove(_root, WordsOf(binding.Key), binding);

    /// <summary>Adds each binding that one of the keys matches, once.</summary>
    public void Match(string key, IReadOnlyList<string> copies, List<Binding> found)
    {
        long began = _step;
        for (int copy = -1; copy < copies.Count; copy++)
        {
            Follow(copy < 0 ? key : copies[copy]);
            foreach (Node node in _reached)
            {
                if (node.FoundIn <= began)
                {
                    node.FoundIn = _step;
                    found.AddRange(node.Bindings);
                }
            }
        }
    }

    private void Follow(string key)
    {
        BeginStep();
        Reach(_root);
        foreach (string word in WordsOf(key))
        {
            BeginStep();
            foreach (Node node in _before)
            {
                Reach(node.IsHash ? node : null);
                Reach(node.Children.GetValueOrDefault(word));
                Reach(node.Children.GetValueOrDefault("*"));
            }
        }
    }

    private static string[] WordsOf(string key) => key.Length == 0 ? [] : key.Split('.');

    /// <summary>Returns whether the node is empty now.</summary>
    private static bool Remove(Node node, ReadOnlySpan<string> words, Binding binding)
    {
        _ = words is [var word, .. var rest]
            ? Remove(node.Children[word], rest, binding) && node.Children.Remove(word)
            : node.Bindings.Remove(binding);
        return node.Children.Count + node.Bindings.Count == 0;
    }

    private void BeginStep()
    {
        (_before, _reached, _step) = (_reached, _before, _step + 1);
        _reached.Clear();
    }

    private void Reach(Node? node)
    {
        for (; node is not null && node.ReachedIn != _step; node = node.Children.GetValueOrDefault("#"))
        {
            node.ReachedIn = _step;
            _reached.Add(node);
        }
    }

    private sealed class Node(bool isHash)
    {
        public bool IsHash => isHash;

        public Dictionary<string, Node> Children { get; } = new(StringComparer.Ordinal); // bound: the limit on declarations

        public HashSet<Binding> Bindings { get; } = []; // bound: the limit on declarations

        public long ReachedIn { get; set; }

        public long FoundIn { get; set; }
    }
}
