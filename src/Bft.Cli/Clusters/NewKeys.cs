using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Storage;

namespace Bft.Cli.Clusters;

/// <summary>Generates the keys of clients and witnesses.</summary>
internal static class NewKeys
{
    /// <summary>Adds a file with a new Ed25519 key.</summary>
    public static PublicKey AddKey(NewFiles files, string path) => KeyGenerator.CreateSigningKey(files.Add(path));

    /// <summary>Adds a witness's signing key, TLS key and TLS certificate to its directory.</summary>
    public static WitnessEntry AddWitness(NewFiles files, string directory, int index, Uri address)
    {
        PublicKey key = AddKey(files, Path.Combine(directory, ClusterFolder.WitnessKeyName));
        (string certificate, Digest pin) = KeyGenerator.CreateTlsKey(
            files.Add(Path.Combine(directory, ClusterFolder.TlsKeyName)), key, address.IdnHost);
        files.AddText(Path.Combine(directory, ClusterFolder.TlsCertificateName), certificate);
        return new WitnessEntry(new WitnessIndex(index), address, key, pin);
    }

    /// <summary>Loads a key file as a witness or client would, and returns its public key.</summary>
    /// <exception cref="KeyFileException">The file is malformed, or it or its directory is not private.</exception>
    public static PublicKey PublicKeyIn(string path, KeyPermissions permissions)
    {
        using SecretBytes seed = KeyFile.Load(path, permissions);
        using Ed25519Signer signer = new(seed.Span);
        return signer.PublicKey;
    }
}
