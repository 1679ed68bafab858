using Bft.Cli.Demo;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Cli.Tests.Demo;

[Trait("Category", "CI")]
public sealed class DoubleSigningTests
{
    /// <summary>A second stream in a topic would show that the publisher had to try again.</summary>
    [Fact]
    public async Task The_demo_provokes_its_conflict_at_the_first_attempt_every_time()
    {
        await using DemoCluster demo = new(isKept: false, TimeProvider.System);
        demo.Make();
        BftProcess[] witnesses = [.. Enumerable.Range(0, DemoCluster.Count)
            .Select(index => BftProcess.Start(WitnessProcess.Arguments(demo.Folder.ClusterFilePath, index)))];
        try
        {
            await Task.WhenAll(witnesses.Select(witness => witness.SeenAsync(" ready ")));
            BftClient reader = demo.Connect(DemoCluster.FirstReceiver);
            List<int> streams = [];
            for (int round = 0; round < TestRun.Size(10, 50); round++)
            {
                Topic topic = new($"payments{round}");
                await DoubleSigning.CommitAsync(demo, topic, CancellationToken.None);
                streams.Add((await reader.GetStreamsAsync(topic)).Count);
            }

            Assert.True(streams.TrueForAll(count => count == 1), $"The topics have {string.Join(", ", streams)} streams.");
        }
        finally
        {
            Array.ForEach(witnesses, witness => witness.Dispose());
        }
    }
}
