using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Clusters;

/// <summary>Collects the witnesses and clients that are given to `bft init`, and refuses one that is given twice.</summary>
internal sealed class Members
{
    // Which file or option first gave each key, pin, address, socket and name.
    private readonly Dictionary<(string What, string Value), string> _sources = [];

    public List<WitnessEntry> Witnesses { get; } = [];

    public List<Organisation> Organisations { get; } = [];

    /// <summary>The clients that were given with their public keys.</summary>
    public List<ClientEntry> KnownClients { get; } = [];

    /// <summary>The names of the clients whose keys are to be created.</summary>
    public List<string> NewClients { get; } = [];

    /// <summary>Reads witness.yaml files, or the directories that contain them.</summary>
    public void AddWitnesses(IReadOnlyList<string> paths)
    {
        CommandException.ThrowIf(
            paths.Count is < CommitteeSize.Min or > CommitteeSize.Max,
            $"a cluster needs {CommitteeSize.Min} to {CommitteeSize.Max} witnesses, but --from names {paths.Count}. "
            + "Give --from once for each operator's witness.yaml.");
        foreach (string given in paths)
        {
            string path = Directory.Exists(NonEmpty("--from", given)) ? Path.Combine(given, ClusterFolder.WitnessFileName) : given;
            WitnessEntry witness = EntryFile.LoadWitness(path, Witnesses.Count, out Organisation? organisation);
            RequireUnique("key", witness.Key.ToString(), path);
            RequireUnique("TLS pin", witness.Pin.ToString(), path);
            RequireUnique("address", witness.Address.Authority, path);
            RequireUnique("Unix socket", witness.Socket, path);
            Witnesses.Add(witness);
            if (organisation is not null)
            {
                Organisations.Add(OrganisationsReader.WhyNotBeside(Organisations, organisation) is { } problem
                    ? throw Usage($"{path}: {problem}")
                    : organisation);
            }
        }
    }

    /// <summary>Reads a value of --client: NAME or NAME=KEY.</summary>
    public void AddClient(string value)
    {
        // No message may repeat a value that contains a private key.
        CommandException.ThrowIf(
            SettingsFile.HasPrivateKey(value),
            "--client was given a private key. Give the public key that `bft identity` printed.");
        string[] parts = value.Split('=', 2);
        string name = parts[0];
        if (DirectoryNames.WhyNoClient(name) is not null && ClusterFolder.WhyNoClient(name) is { } reason)
        {
            throw Usage($"--client: {reason}{(File.Exists(value) ? " To read a client's entry from a file, use --client-from." : "")}");
        }

        CommandException.ThrowIf(
            _sources.ContainsKey(("client name", name)),
            $"--client: the same name was given twice: '{name}'.");
        RequireUnique("client name", name, "--client");
        if (parts is not [_, string digits])
        {
            RequireUnique("short name", DirectoryNames.ShortOf(name), "--client");
            NewClients.Add(name);
            return;
        }

        if (HexText.Parse(digits, PublicKey.Length) is not { } bytes || !Ed25519.Instance.IsAcceptableKey(new PublicKey(bytes)))
        {
            throw Usage(
                $"--client {name}: the text after = is not an Ed25519 public key. "
                + "Copy the 64 hexadecimal digits that `bft identity` printed.");
        }

        ClientEntry client = new(name, new PublicKey(bytes));
        RequireUnique("key", client.Key.ToString(), $"--client {name}");
        KnownClients.Add(client);
    }

    /// <summary>Reads a file with entries that `bft identity` printed.</summary>
    public void AddClientsFrom(string path)
    {
        foreach (ClientEntry client in EntryFile.LoadClients(NonEmpty("--client-from", path)))
        {
            RequireUnique("client name", client.Name, path);
            RequireUnique("key", client.Key.ToString(), path);
            KnownClients.Add(client);
        }
    }

    private static string NonEmpty(string option, string path) =>
        path.Length > 0 ? path : throw Usage($"{option} is empty, but must be a path.");

    private static CommandException Usage(string message) => new(ExitCode.Usage, PlainText.Escape(message));

    private void RequireUnique(string what, string? value, string source)
    {
        if (value is not null && !_sources.TryAdd((what, value), source))
        {
            string first = _sources[(what, value)];
            throw Usage(first == source
                ? $"{source} gives the {what} {value} twice. Give each witness and client once."
                : $"{first} and {source} have the same {what}, {value}. Each witness and client needs its own.");
        }
    }
}
