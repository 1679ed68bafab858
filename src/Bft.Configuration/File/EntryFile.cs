using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>The public files from which <c>bft init --from</c> assembles cluster.yaml: one party's entry in each.</summary>
internal static class EntryFile
{
    private const string WitnessSource = "`bft witness init` creates a witness.yaml.";
    private const string ClientSource = "`bft identity NAME --out DIR > FILE` creates a client's entry.";

    /// <summary>Reads a witness.yaml.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable or invalid, or contains a private key.</exception>
    public static WitnessEntry LoadWitness(string path, int index) => LoadWitness(path, index, out _);

    /// <inheritdoc cref="LoadWitness(string, int)"/>
    public static WitnessEntry LoadWitness(string path, int index, out Organisation? organisation)
    {
        StrictYaml yaml = new(path);
        IList<YamlNode> entries = Entries(yaml, path, WitnessSource);
        if (entries.Count > 1)
        {
            throw yaml.Fault(entries[1], "a second entry starts here. Give each witness in a file of its own.");
        }

        if (StrictYaml.HasKey(entries[0], "name") && !StrictYaml.HasKey(entries[0], "address"))
        {
            throw yaml.Fault(entries[0], "this is a client's entry, not a witness's. Give it with --client-from.");
        }

        organisation = entries[0] is YamlMappingNode entry
            && entry.Children.Remove(new YamlScalarNode("organisation"), out YamlNode? own)
            ? new OrganisationsReader(yaml).Read(own)
            : null;
        WitnessEntry witness = new EntryReader(yaml).Witness(entries[0], index);
        return WitnessAddress.WhyUnusable(witness.Address) is { } problem ? throw yaml.Fault(entries[0], problem) : witness;
    }

    /// <summary>Reads one or more entries as <c>bft identity</c> prints them.</summary>
    /// <exception cref="ClusterFileException">The file is unreadable or invalid, or contains a private key.</exception>
    public static ClientEntry[] LoadClients(string path)
    {
        StrictYaml yaml = new(path);
        IList<YamlNode> entries = Entries(yaml, path, ClientSource);
        return StrictYaml.HasKey(entries[0], "address")
            ? throw yaml.Fault(entries[0], "this is a witness's entry, not a client's. Give it with --from.")
            : [.. entries.Select(new EntryReader(yaml).Client)];
    }

    /// <inheritdoc cref="LoadClients"/>
    public static DirectoryClient[] LoadSignedClients(string path)
    {
        StrictYaml yaml = new(path);
        return [.. Entries(yaml, path, ClientSource).Select(new EntryReader(yaml).SignedClient)];
    }

    /// <summary>Returns the text of a witness.yaml.</summary>
    public static string ToYaml(WitnessEntry witness) => $"""
        # The public part of one Bft witness. It contains no secrets.
        # Send it to whoever assembles cluster.yaml with `bft init --from`.
        address: {witness.Address.GetLeftPart(UriPartial.Authority)}
        key: "{witness.Key}"
        pin: "{witness.Pin}"

        """;

    private static IList<YamlNode> Entries(StrictYaml yaml, string path, string source)
    {
        string text = SettingsFile.Read(path, $"Check the path. {source}");
        if (SettingsFile.HasPrivateKey(text))
        {
            throw new ClusterFileException(
                path,
                0,
                "the file contains a private key, but only public entries belong here. If the key has left its owner's "
                + $"hands, the owner must create a new one. {source}");
        }

        return yaml.Root(text) switch
        {
            YamlMappingNode whole when StrictYaml.HasKey(whole, "witnesses") =>
                throw new ClusterFileException(path, 0, $"this is a whole cluster.yaml, not one party's entry. {source}"),
            YamlMappingNode entry => [entry],
            YamlSequenceNode { Children.Count: > 0 } entries => entries.Children,
            _ => throw new ClusterFileException(path, 0, $"the file is empty or has no 'key: value' lines. {source}"),
        };
    }
}
