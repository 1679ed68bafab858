using Bft.Cluster.Tests.Hostile;
using Xunit.Runner.InProc.SystemConsole;

if (args is not [TestParty.Option, string root, string kind])
{
    return await ConsoleRunner.Run(args);
}

// The attacker of FullFloodTests, in a process of its own: floods again and again, and prints a line whenever the witness has dropped all of one.
ProcessCluster cluster = new(Timeout.InfiniteTimeSpan, root: root);
cluster.Read();
if (kind == GreedyOrganisation.Name)
{
    await new GreedyOrganisation(cluster).RunAsync();
    return 0;
}

Floods floods = new(cluster);
while (true)
{
    using CancellationTokenSource deadline = new(5 * ProcessCluster.Patience);
    try
    {
        await floods.RunAsync(kind, deadline.Token);
    }
    catch (IOException)
    {
        await Task.Delay(100); // its key is banned for longer and longer: dropped, too
    }

    Console.WriteLine("dropped");
}
