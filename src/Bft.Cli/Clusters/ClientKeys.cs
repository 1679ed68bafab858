using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>Makes a client's key file, and signs its name with it.</summary>
internal static class ClientKeys
{
    /// <exception cref="CommandException">The file exists, or cannot be written.</exception>
    public static PublicKey Make(string path, KeyPermissions permissions)
    {
        // The run that created the key may have been killed before it printed the public key.
        CommandException.ThrowIfAny(!Path.Exists(path) ? null
            : $"{PlainText.Escape(path)} already exists, and a key is never overwritten. {PublicKeyNote(path, permissions)}"
                + "For another key, choose another directory with --out.");
        string directory = Path.GetDirectoryName(Path.GetFullPath(path))!;
        ClusterFolder around = new(Path.Combine(directory, "..", "..", ClusterFolder.ClusterFileName));
        if (File.Exists(Path.GetFullPath(around.ClusterFilePath)))
        {
            around.KeepDefault(path);
        }

        KeyDirectory.Create(directory);
        return NewFiles.Create(
            directory, files => NewKeys.AddKey(files, path), verify: () => NewKeys.PublicKeyIn(path, permissions));
    }

    public static DirectoryClient Sign(string path, KeyPermissions permissions, string name, ClusterFile? cluster)
    {
        using SecretBytes seed = KeyFile.Load(path, permissions);
        using Ed25519Signer signer = new(seed.Span);
        return DirectoryClient.Sign(name, signer, cluster?.Committee.Cluster);
    }

    private static string PublicKeyNote(string path, KeyPermissions permissions)
    {
        try
        {
            return $"Its public key is {NewKeys.PublicKeyIn(path, permissions)}. ";
        }
        catch (IOException)
        {
            return "";
        }
    }
}
