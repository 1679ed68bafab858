using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Dashboard;

[Trait("Category", "CI")]
public sealed class ReloadTests
{
    [Fact]
    public async Task The_dashboard_follows_its_key_file_and_cluster_file_and_outlives_a_broken_one()
    {
        using TestCluster cluster = new("alice", "bob");
        int port = FreePorts.Take(1)[0];
        string yaml = await File.ReadAllTextAsync(cluster.Yaml);
        using BftProcess dashboard = BftProcess.Start("dashboard", "--cluster", cluster.Yaml, "--identity", "alice", "--port", $"{port}");
        await dashboard.SeenAsync("The dashboard is at");
        using HttpClient http = new();

        string key = cluster.Folder.ClientKey("alice");
        await BftProcess.ShellAsync($"chmod 644 {cluster.Folder.ClientKey("bob")}");
        File.Move(cluster.Folder.ClientKey("bob"), key, overwrite: true);
        await dashboard.SeenAsync("chmod 600");
        await BftProcess.ShellAsync($"chmod 600 {key}");
        await ShowsAsync("bob");

        await File.WriteAllTextAsync(cluster.Yaml, "witnesses: [");
        await dashboard.SeenAsync($"still apply: {cluster.Yaml}");
        await ShowsAsync("bob");

        await File.WriteAllTextAsync(cluster.Yaml, yaml.Replace("bob", "robert", StringComparison.Ordinal));
        await ShowsAsync("robert");
        dashboard.Terminate();
        Assert.Equal(0, (await dashboard.EndAsync()).ExitCode);

        async Task ShowsAsync(string identity)
        {
            using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
            string url = $"http://127.0.0.1:{port}/api/status";
            while (!(await http.GetStringAsync(url, limit.Token)).Contains($"\"identity\":\"{identity}\"", StringComparison.Ordinal))
            {
                await Task.Delay(100, limit.Token);
            }
        }
    }
}
