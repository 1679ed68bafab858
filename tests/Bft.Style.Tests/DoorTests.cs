using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Bft.Style.Tests;

/// <summary>Which project may use which: docs/design/architecture.md says so, and nothing else compiles past here.</summary>
public sealed class DoorTests
{
    private static readonly Dictionary<string, string[]> Doors = new(StringComparer.Ordinal)
    {
        ["Bft.Crypto"] = [],
        ["Bft.Protocol"] = ["Bft.Crypto"],
        ["Bft.Configuration"] = ["Bft.Protocol", "Bft.Storage"],
        ["Bft.Storage"] = ["Bft.Protocol"],
        ["Bft.Wire"] = ["Bft.Protocol"],
        ["Bft.Client"] = ["Bft.Configuration", "Bft.Storage", "Bft.Wire"],
        ["Bft.Messaging"] = ["Bft.Client"],
        ["Bft.ServiceDefaults"] = ["Bft.Storage"],
        ["Bft.Node"] = ["Bft.Configuration", "Bft.ServiceDefaults", "Bft.Storage", "Bft.Wire"],
        ["Bft.Gateway"] = ["Bft.Messaging", "Bft.ServiceDefaults"],
        ["Bft.Hosting"] = ["Bft.Messaging"],
        ["Bft.Testing"] = ["Bft.Messaging", "Bft.Node"],
        ["Bft.Bench"] = ["Bft.Cli", "Bft.Client", "Bft.Configuration", "Bft.Storage", "Bft.Testing", "Bft.Wire"],
        ["Bft.Cli"] = ["Bft.Client", "Bft.Configuration", "Bft.Gateway", "Bft.Messaging", "Bft.Node", "Bft.Storage"],
    };

    [Fact]
    public void Each_project_opens_only_its_own_doors()
    {
        foreach (string path in Repository.Shipped("*.csproj"))
        {
            string name = Path.GetFileNameWithoutExtension(path);
            string[] used = [.. XDocument.Parse(Repository.Text(path)).Descendants("ProjectReference").Select(item => Path.GetFileNameWithoutExtension(item.Attribute("Include")!.Value))];

            Assert.True(Doors.TryGetValue(name, out string[]? allowed), $"{name} has no entry in docs/design/architecture.md and here.");
            Assert.True(used.All(allowed.Contains), $"{name} uses {string.Join(", ", used.Except(allowed))}.");
        }
    }

    [Fact]
    public void No_source_file_declares_a_namespace_of_gRPC()
    {
        string[] sources = [.. Repository.Sources(".").Where(path => !path.StartsWith("artifacts/", StringComparison.Ordinal))];

        Assert.NotEmpty(sources);
        Assert.DoesNotContain(sources, path => Regex.IsMatch(Repository.Text(path), @"^\s*namespace\s+Grpc\b", RegexOptions.Multiline));
    }

    [Theory]
    [InlineData("Witnessing", "Publishing Receiving Receipts Roles")]
    [InlineData("Certifying", "Publishing Receiving Witnessing Receipts Roles")]
    [InlineData("Publishing", "Receiving Witnessing Receipts Roles")]
    [InlineData("Receiving", "Publishing Witnessing Receipts Roles")]
    [InlineData("Model", "Publishing Receiving Witnessing Certifying Receipts Roles")]
    [InlineData("Verification", "Publishing Receiving Witnessing Certifying Receipts Roles")]
    public void Rooms_of_the_protocol_do_not_use_one_another(string room, string others)
    {
        string[] files = [.. Repository.Sources("src/Bft.Protocol").Where(path => path.StartsWith($"src/Bft.Protocol/{room}/", StringComparison.Ordinal))];

        Assert.NotEmpty(files);
        foreach (string other in others.Split(' '))
        {
            Assert.DoesNotContain(files, path => Repository.Text(path).Contains($"using Bft.Protocol.{other};", StringComparison.Ordinal));
        }
    }
}
