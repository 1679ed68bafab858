using System.Globalization;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Clusters;

/// <summary>Where things lie beside cluster.yaml, by convention.</summary>
/// <param name="ClusterFilePath">cluster.yaml.</param>
internal sealed record ClusterFolder(string ClusterFilePath)
{
    public const string ClusterFileName = "cluster.yaml";
    public const string ClusterVariable = "BFT_CLUSTER";
    public const string IdentityVariable = "BFT_IDENTITY";
    public const string WitnessFileName = "witness.yaml";
    public const string WitnessKeyName = "witness.key";
    public const string NextKeySuffix = Node.NodeOptions.NextKeySuffix;
    public const string TlsCertificateName = "tls.pem";
    public const string TlsKeyName = "tls.key";
    public const string DataName = "data";
    public const string AdminName = "admin";
    public const string IdentityFileName = "identity.key";

    public string Root { get; } = Path.GetDirectoryName(Path.GetFullPath(ClusterFilePath))!;

    public string Clients => Path.Combine(Root, "clients");

    public string OrdererKey => Path.Combine(Root, OrderEdits.OrdererName, IdentityFileName);

    public string AdminKey => Path.Combine(Root, AdminName, IdentityFileName);

    /// <summary>Names the client that commands use when there are several.</summary>
    public string DefaultFile => Path.Combine(Clients, ".default");

    /// <summary>BFT_CLUSTER names one.</summary>
    public static bool IsInEnvironment => Variable(ClusterVariable) is not null;

    /// <summary>The folder that --cluster or BFT_CLUSTER names.</summary>
    /// <exception cref="CommandException">Neither names one.</exception>
    public static ClusterFolder Of(Session session) => At(
        session.Get(Options.Cluster) ?? session.Context?.Cluster ?? Variable(ClusterVariable) ?? throw new CommandException(
            ExitCode.Usage,
            "no cluster was given. Pass --cluster DIR/cluster.yaml or set BFT_CLUSTER. `bft init` creates a cluster, and `bft dev` runs one."));

    /// <summary>The folder of a cluster.yaml, given the path of either.</summary>
    public static ClusterFolder At(string path) => new(Directory.Exists(path) ? Path.Combine(path, ClusterFileName) : path);

    /// <summary>Reads cluster.yaml, and prints its warnings on standard error.</summary>
    /// <exception cref="ClusterFileException">It cannot be used.</exception>
    public ClusterFile Load()
    {
        ClusterFile cluster = ClusterFile.Load(ClusterFilePath);
        foreach (string warning in cluster.Warnings)
        {
            Session.Warn($"warning: {warning}");
        }

        return cluster;
    }

    public string WitnessDirectory(int index) => Path.Combine(Root, string.Create(CultureInfo.InvariantCulture, $"witness-{index}"));

    public string WitnessKey(int index) => Path.Combine(WitnessDirectory(index), WitnessKeyName);

    public string ClientKey(string name) => Path.Combine(Clients, name, IdentityFileName);

    /// <summary>The identity.key that --identity or BFT_IDENTITY names, else the default one beside cluster.yaml.</summary>
    /// <exception cref="CommandException">There is none, or more than one.</exception>
    public string Identity(Session session)
    {
        if (GivenIdentity(session) is { } named)
        {
            string name = DirectoryNames.ShortOf(named);
            return File.Exists(named) ? named
                : Directory.Exists(named) ? Path.Combine(named, IdentityFileName)
                : !named.Contains('/', StringComparison.Ordinal) && File.Exists(ClientKey(named)) ? ClientKey(named)
                : !named.Contains('/', StringComparison.Ordinal) && File.Exists(ClientKey(name)) ? ClientKey(name)
                : name == AdminName && File.Exists(AdminKey) ? AdminKey
                : throw new CommandException(
                    ExitCode.Usage,
                    PlainText.Escape($"identity '{named}' was not found, neither as a file nor at {ClientKey(named)}. {KnownIdentities()}"));
        }

        string[] names = ClientNames();
        string? saved = names.Length > 1 && File.Exists(DefaultFile) ? File.ReadAllText(DefaultFile).Trim() : null;
        return Array.Find(names, name => names.Length == 1 || name == saved) is { } chosen
            ? ClientKey(chosen)
            : throw new CommandException(
                ExitCode.Usage,
                $"no identity was given. {PlainText.Escape(KnownIdentities())} Pass --identity with a name or a key file, or set BFT_IDENTITY.");
    }

    /// <summary>Returns the full name under which a key was asked for, if only its short form has found the file.</summary>
    public string? FullNameOf(Session session, string keyFile) =>
        GivenIdentity(session) is { } named && !Path.Exists(named) && DirectoryNames.OrganisationOf(named) is not null
        && keyFile != ClientKey(named) && keyFile == Identity(session)
            ? named
            : null;

    /// <summary>
    /// Returns the key for a command of the directory. The admin key beside cluster.yaml wins over a default that is no
    /// admin.
    /// </summary>
    public string AdminIdentity(Session session, ClusterFile cluster) =>
        session.Has(Options.Identity) || !File.Exists(AdminKey) ? Identity(session)
        : (session.Context?.Identity ?? Variable(IdentityVariable)) is not null && Identity(session) is var usual
            && cluster.Directory.ManagedBy(NewKeys.PublicKeyIn(usual, HostOptions.KeyPermissionsOf(session))) is not null ? usual
        : AdminKey;

    /// <summary>
    /// Before a second key is made here, records the first as the default, so that commands without --identity keep
    /// working.
    /// </summary>
    public void KeepDefault(string newKey)
    {
        if (Path.GetDirectoryName(Path.GetDirectoryName(Path.GetFullPath(newKey))) == Clients && ClientNames() is [var only])
        {
            File.WriteAllText(DefaultFile, only + "\n");
        }
    }

    public static bool IsGiven(Session session) => session.Has(Options.Cluster) || IsInEnvironment || session.Context is not null;

    /// <summary>Why a client cannot be called so here, where its name is a folder's; null when it can.</summary>
    public static string? WhyNoClient(string name) =>
        name.Length is 0 or > 64 || name.StartsWith('.') || !name.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.')
            ? $"'{PlainText.Escape(name)}' is not a valid client name. Use 1 to 64 letters, digits, '-', '_' or '.', and do not start with '.'."
            : null;

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    private static string? GivenIdentity(Session session) =>
        session.Get(Options.Identity) ?? session.Context?.Identity ?? Variable(IdentityVariable);

    private string[] ClientNames() => Directory.Exists(Clients)
        ? [.. Directory.EnumerateDirectories(Clients, "*", new EnumerationOptions { IgnoreInaccessible = true, AttributesToSkip = FileAttributes.None })
            .Where(path => File.Exists(Path.Combine(path, IdentityFileName))).Select(path => Path.GetFileName(path)).Order(StringComparer.Ordinal)]
        : [];

    private string KnownIdentities() => ClientNames() switch
    {
        [] => $"There are no identities in {Clients}.",
        string[] names => $"Identities in {Clients}: {string.Join(", ", names)}.",
    };
}
