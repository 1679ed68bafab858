using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Commands;

[Collection(RunningClusterCollection.Name)]
public sealed class DamagedCursorTests(RunningCluster running)
{
    [Theory]
    [InlineData("subscribe emptied --cursor c --from latest --until-end")]
    [InlineData("cursors reset emptied c --from latest")]
    public async Task R10_an_emptied_cursor_is_not_taken_for_a_new_one(string creation)
    {
        string[] data = ["--data", running.Cluster[$"emptied-{creation.Length}"]];
        await running.Cluster.OkAsync([.. creation.Split(' '), .. data]);
        foreach (string file in Directory.GetFiles(data[1], "*.journal", SearchOption.AllDirectories))
        {
            await File.WriteAllBytesAsync(file, []);
        }

        BftResult lag = await running.Cluster.RunAsync(["lag", "emptied", "--cursor", "c", .. data]);
        BftResult reading = await running.Cluster.RunAsync(["subscribe", "emptied", "--cursor", "c", "--until-end", .. data]);

        Assert.Contains("is damaged", lag.Error, StringComparison.Ordinal);
        Assert.Contains("is damaged", reading.Error, StringComparison.Ordinal);
    }
}
