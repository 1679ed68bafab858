using System.Net;
using System.Net.Sockets;
using Bft.Node.Tests.Support;

namespace Bft.Node.Tests.Hosting;

public sealed class NodeIdentityTests
{
    [Theory]
    [InlineData("127.0.0.1", false)]
    [InlineData("localhost", false)]
    [InlineData("witness.example.org", true)]
    public async Task It_listens_where_its_address_leads_and_nowhere_else(string host, bool isOnAll)
    {
        await using LocalCluster cluster = new();
        string yaml = await File.ReadAllTextAsync(cluster.ClusterPath);
        await File.WriteAllTextAsync(cluster.ClusterPath, yaml.Replace("https://127.0.0.1:", $"https://{host}:", StringComparison.Ordinal));

        using NodeIdentity identity = NodeIdentity.Load(cluster.OptionsOf(0));

        IPAddress all = Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        Assert.Equal(isOnAll ? all : IPAddress.Loopback, identity.Listen.Address);
    }
}
