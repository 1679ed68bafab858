using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Commands;

[Collection(RunningClusterCollection.Name)]
public sealed class DamagedCursorTests(RunningCluster running)
{
    [Fact]
    public async Task R10_an_emptied_cursor_is_not_taken_for_a_new_one()
    {
        string data = running.Cluster["emptied"];
        string[] read = ["subscribe", "emptied", "--cursor", "c", "--from", "latest", "--until-end", "--data", data];
        await running.Cluster.OkAsync(read);
        Array.ForEach(Directory.GetFiles(data, "*.journal", SearchOption.AllDirectories), file => File.WriteAllBytes(file, []));

        Assert.Contains("is damaged", (await running.Cluster.RunAsync(read)).Error, StringComparison.Ordinal);
    }
}
