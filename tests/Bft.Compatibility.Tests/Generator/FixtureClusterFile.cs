using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;

namespace Bft.Compatibility.Tests;

/// <summary>Makes the cluster.yaml of the fixtures from their derived keys.</summary>
internal static class FixtureClusterFile
{
    public static ClusterFile Create(ClusterLimits limits)
    {
        WitnessEntry[] witnesses = [.. ClusterFolder.Witnesses.Select(Witness)];
        ClientEntry[] clients = [.. FixtureKeys.Clients.Select(name => new ClientEntry(name, FixtureKeys.KeyOf(name)))];
        return NewCluster.Create("fixture", FixtureKeys.Seed("nonce"), witnesses, clients, limits);
    }

    public static WitnessEntry Witness(int index)
    {
        using ECDsa tls = FixtureKeys.TlsKey(index);
        Uri address = new($"https://127.0.0.1:{ClusterFolder.DefaultPort + index}");
        Digest pin = Sha256.Hash(tls.ExportSubjectPublicKeyInfo());
        return new WitnessEntry(new WitnessIndex(index), address, FixtureKeys.KeyOf($"witness-{index}"), pin);
    }
}
