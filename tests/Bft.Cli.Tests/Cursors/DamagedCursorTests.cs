using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Cursors;

[Collection(RunningClusterCollection.Name)]
public sealed class DamagedCursorTests(RunningCluster running)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task R10_an_emptied_cursor_is_not_taken_for_a_new_one(bool isOfOlderRelease)
    {
        string data = running.Cluster[$"emptied-{isOfOlderRelease}"];
        string[] read = ["subscribe", "emptied", "--cursor", "c", "--from", "latest", "--until-end", "--data", data];
        await running.Cluster.OkAsync(read);
        if (isOfOlderRelease)
        {
            Directory.Delete(Directory.GetDirectories(data, "begun", SearchOption.AllDirectories).Single());
            await running.Cluster.OkAsync(read);
        }

        foreach (string file in Directory.GetFiles(data, "*.journal", SearchOption.AllDirectories))
        {
            await File.WriteAllBytesAsync(file, []);
        }

        BftResult lag = await running.Cluster.RunAsync("lag", "emptied", "--cursor", "c", "--data", data);
        Assert.Contains("is damaged", lag.Error, StringComparison.Ordinal);
        Assert.Contains("is damaged", (await running.Cluster.RunAsync(read)).Error, StringComparison.Ordinal);
    }
}
