using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Bft.Configuration;

namespace Bft.Node;

/// <summary>Finds the credentials for the object store.</summary>
internal static class StoreCredentials
{
    private const string Id = "AWS_ACCESS_KEY_ID";
    private const string Secret = "AWS_SECRET_ACCESS_KEY";
    private const string Token = "AWS_SESSION_TOKEN";

    /// <summary>Returns null if the SDK should look for the machine's role, which it does only for Amazon S3 itself.</summary>
    /// <exception cref="ClusterFileException">There are none, or their file is invalid.</exception>
    public static AWSCredentials? Of(TieringFile settings)
    {
        if (settings.CredentialsFile is { } path)
        {
            return Read(path);
        }

        if (settings.CredentialsDirectory is { } directory)
        {
            return ReadDirectory(directory);
        }

        return Of(Variable(Id), Variable(Secret), Variable(Token))
            ?? WebIdentityRole.FromEnvironment(settings)
            ?? (settings.Endpoint is null
                ? null
                : throw new ClusterFileException(
                    settings.Path, 0, "the store needs credentials. Set credentialsFile, or the environment variables "
                    + "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY."));
    }

    /// <summary>Returns the files with credentials or certificates that the settings name.</summary>
    public static string?[] FilesOf(TieringFile settings) => settings.CredentialsDirectory is { } directory
        ? [settings.CaFile, Path.Combine(directory, Id), Path.Combine(directory, Secret), Path.Combine(directory, Token)]
        : [settings.CaFile, settings.CredentialsFile];

    /// <summary>A Secret made from a file often ends with a line break.</summary>
    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name)?.Trim() is { Length: > 0 } value ? value : null;

    private static AWSCredentials ReadDirectory(string directory)
    {
        string Text(string name)
        {
            string path = Path.Combine(directory, name);
            string text = SettingsFile.Read(path, "Check credentialsDirectory in the tiering file.").Trim();
            return text.Any(char.IsControl) ? throw new ClusterFileException(path, 0, "the file must have only one line.") : text;
        }

        return Of(Text(Id), Text(Secret), File.Exists(Path.Combine(directory, Token)) ? Text(Token) : null)
            ?? throw new ClusterFileException(directory, 0, $"the files {Id} and {Secret} must not be empty.");
    }

    private static AWSCredentials? Of(string? id, string? secret, string? token) =>
        string.IsNullOrEmpty(id) || string.IsNullOrEmpty(secret) ? null
        : string.IsNullOrEmpty(token) ? new BasicAWSCredentials(id, secret)
        : new SessionAWSCredentials(id, secret, token);

    private static AWSCredentials Read(string path)
    {
        SettingsFile.Read(path, "Check credentialsFile in the tiering file.");
        CredentialProfileOptions? keys = null;
        try
        {
            keys = new SharedCredentialsFile(path).TryGetProfile("default", out CredentialProfile? profile) ? profile.Options : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The SDK has no common base class for a file that it cannot read, and its message may quote the secret.
        }

        return Of(keys?.AccessKey, keys?.SecretKey, keys?.Token) ?? throw new ClusterFileException(
            path, 0, "the file must have the line [default], followed by the lines 'aws_access_key_id = …' and "
            + "'aws_secret_access_key = …'. Remove other settings, such as 'services'.");
    }
}
