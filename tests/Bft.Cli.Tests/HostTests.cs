using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests;

/// <summary>Client commands on hosts with mounted keys, no home directory, or a proxy.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class HostTests(RunningCluster running)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Theory]
    [InlineData("linux")]
    [InlineData("portable")]
    [Trait("Category", "CI")]
    public async Task A_key_mounted_like_a_Kubernetes_Secret_works_when_relaxed_and_nothing_is_written_beside_it(string platform)
    {
        string mount = _cluster[$"secret-{platform}"], data = _cluster[$"state-{platform}/bft"], key = Path.Combine(mount, "identity.key");
        Directory.CreateDirectory(Path.Combine(mount, "..2026"));
        await File.WriteAllBytesAsync(Path.Combine(mount, "..2026/identity.key"), await File.ReadAllBytesAsync(_cluster.Folder.ClientKey("client")));
        Directory.CreateSymbolicLink(Path.Combine(mount, "..data"), "..2026");
        File.CreateSymbolicLink(key, "..data/identity.key");
        string[] client = [$"mounted-{platform}", "--cluster", _cluster.Yaml, "--identity", key, "--data", data, "--timeout", "90"];
        (string, string)[] host = [("BFT_PLATFORM", platform == "portable" ? platform : ""), ("HOME", _cluster["no-home/at-all"])];

        BftResult strict = await BftProcess.RunAsync(default, ["publish", .. client, "--message", "one"], host);
        BftResult byOption = await BftProcess.RunAsync(default, ["publish", .. client, "--message", "two", "--key-permissions", "relaxed"], host);
        Assert.True(byOption.ExitCode == 0, byOption.ToString());
        BftResult byVariable = await BftProcess.RunAsync(
            default, ["subscribe", .. client, "--cursor", "k", "--count", "1", "--raw"], [.. host, ("BFT_KEY_PERMISSIONS", "Relaxed")]);

        Assert.Equal(1, strict.ExitCode);
        Assert.Contains("--key-permissions relaxed", strict.Error, StringComparison.Ordinal);
        Assert.Equal("two", byVariable.Output);
        Assert.Equal(["cursors", "journal"], Directory.GetDirectories(data).Select(Path.GetFileName).Order());
        Assert.Equal(3, Directory.GetFileSystemEntries(mount).Length);
        Assert.False(Directory.Exists(_cluster["no-home"]));
    }

    [Fact]
    public async Task A_proxy_is_used_only_when_it_is_asked_for()
    {
        using ConnectProxy proxy = new();
        string[] status = ["status", "--cluster", _cluster.Yaml];

        BftResult direct = await BftProcess.RunAsync(default, status, ("HTTPS_PROXY", $"http://{proxy.Authority}"));
        Assert.Empty(proxy.Tunnels);
        BftResult proxied = await BftProcess.RunAsync([.. status, "--proxy", proxy.Authority]);

        Assert.Equal((0, 0), (direct.ExitCode, proxied.ExitCode));
        Assert.Equal(4, proxy.Tunnels.Distinct().Count());
    }

    [Theory]
    [InlineData("--proxy", "socks5://ann:secret@127.0.0.1:1080")]
    [InlineData("--key-permissions", "loose")]
    [InlineData("--data", "")]
    public async Task A_bad_value_is_a_usage_error_that_names_the_option(string option, string value)
    {
        BftResult result = await _cluster.RunAsync("status", option, value);

        Assert.Equal(1, result.ExitCode);
        Assert.Contains(option, result.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", result.Error, StringComparison.Ordinal);
    }
}
