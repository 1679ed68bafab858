using Bft.Configuration;
using YamlDotNet.RepresentationModel;

namespace Bft.Node;

/// <summary>One witness's tiering settings, as docs/tiering.md describes them.</summary>
/// <param name="Bucket">The bucket, which must exist.</param>
/// <param name="LocalBytes">The size of the segments that stay on the disk.</param>
internal sealed record TieringFile(string Bucket, long LocalBytes)
{
    public const long LocalBytesMin = 64L << 20;

    private static readonly string[] Keys =
        ["bucket", "prefix", "endpoint", "region", "pathStyle", "localBytes", "credentialsFile", "credentialsDirectory", "caFile"];

    /// <summary>Empty, or ends with a slash.</summary>
    public string Prefix { get; init; } = "";

    /// <summary>Null means Amazon S3.</summary>
    public Uri? Endpoint { get; init; }

    public string Region { get; init; } = "us-east-1";

    public bool IsPathStyle { get; init; }

    public string? CredentialsFile { get; init; }

    /// <summary>Has one file for each of the AWS_ variables, as a mounted Kubernetes Secret does.</summary>
    public string? CredentialsDirectory { get; init; }

    /// <summary>The certificate authorities to trust. Null means the system's.</summary>
    public string? CaFile { get; init; }

    /// <summary>Names the endpoint, bucket and prefix. Only a start can change it.</summary>
    public string Location =>
        $"s3://{Bucket}/{Prefix}" + (Endpoint is null ? "" : $" at {Endpoint.GetLeftPart(UriPartial.Authority)}");

    /// <summary>The file that these settings came from.</summary>
    public string Path { get; init; } = "";

    /// <exception cref="ClusterFileException">The file is unreadable or invalid.</exception>
    public static TieringFile Load(string path)
    {
        StrictYaml yaml = new(path);
        YamlNode root = yaml.Root(SettingsFile.Read(path, "Check the path. docs/tiering.md has an example."))
            ?? throw new ClusterFileException(path, 0, "the file is empty. It needs at least bucket and localBytes.");
        YamlFields fields = yaml.Fields(root, Keys, "the tiering file");
        fields.Required("localBytes");
        long localBytes = fields.Bytes("localBytes", min: 0)!.Value;
        if (localBytes < LocalBytesMin)
        {
            throw yaml.Fault(fields["localBytes"]!, "localBytes must be at least 64MiB.");
        }

        if (fields["credentialsFile"] is not null && fields["credentialsDirectory"] is { } second)
        {
            throw yaml.Fault(second, "set either credentialsFile or credentialsDirectory, and not both.");
        }

        Uri? endpoint = fields["endpoint"] is { } address ? EndpointOf(yaml, address) : null;
        return new TieringFile(BucketOf(yaml, fields.Required("bucket")), localBytes)
        {
            Path = path,
            Endpoint = endpoint,
            Prefix = fields["prefix"] is { } prefix ? PrefixOf(yaml, prefix) : "",
            Region = fields["region"] is { } region ? RegionOf(yaml, region) : "us-east-1",
            IsPathStyle = fields["pathStyle"] is { } style ? FlagOf(yaml, style) : endpoint is not null,
            CredentialsFile = PathOf("credentialsFile"),
            CredentialsDirectory = PathOf("credentialsDirectory"),
            CaFile = PathOf("caFile"),
        };

        string? PathOf(string key) => fields[key] is { } node ? BesideOf(path, yaml, node, key) : null;
    }

    private static bool IsName(string text, string marks) =>
        text.All(letter => char.IsAsciiLetterOrDigit(letter) || marks.Contains(letter, StringComparison.Ordinal));

    private static string BucketOf(StrictYaml yaml, YamlNode node) =>
        yaml.Text(node) is { Length: >= 3 and <= 255 } name && IsName(name, ".-_") && char.IsAsciiLetterOrDigit(name[0])
            ? name
            : throw yaml.Fault(
                node, "bucket must be the bucket's name alone, such as bft-history, without s3:// or a path. Give a path as prefix.");

    private static string RegionOf(StrictYaml yaml, YamlNode node) => IsName(yaml.Text(node), "-")
        ? yaml.Text(node)
        : throw yaml.Fault(node, "region must be a region's code, such as eu-central-1.");

    private static string PrefixOf(StrictYaml yaml, YamlNode node)
    {
        string text = node is YamlScalarNode { Value: "" } ? "" : yaml.Text(node).Trim('/');
        return text.Length == 0 ? ""
            : text.Length <= 512 && text.Split('/').All(part => part.Trim('.').Length > 0 && IsName(part, "._-="))
                ? text + "/"
                : throw yaml.Fault(
                    node, "prefix must be a path of at most 512 letters, digits and the characters . _ - =, such as bft/witness-0.");
    }

    private static Uri EndpointOf(StrictYaml yaml, YamlNode node) =>
        Uri.TryCreate(yaml.Text(node), UriKind.Absolute, out Uri? url)
        && url is { Scheme: "https" or "http", UserInfo: "", PathAndQuery: "/", Fragment: "" }
            ? url
            : throw yaml.Fault(
                node, "endpoint must be an address such as https://s3.example:9000, without a path, bucket or password.");

    private static bool FlagOf(StrictYaml yaml, YamlNode node) => yaml.Text(node).ToUpperInvariant() switch
    {
        "TRUE" or "YES" or "ON" => true,
        "FALSE" or "NO" or "OFF" => false,
        _ => throw yaml.Fault(node, "pathStyle must be true or false."),
    };

    private static string BesideOf(string path, StrictYaml yaml, YamlNode node, string key) => yaml.Text(node).Any(char.IsControl)
        ? throw yaml.Fault(node, $"{key} must be a path.")
        : System.IO.Path.GetFullPath(yaml.Text(node), System.IO.Path.GetDirectoryName(System.IO.Path.GetFullPath(path))!);
}
