using Bft.Cluster.Tests.Hostile;

// The attacker of FullFloodTests, in a process of its own: floods again and again, and prints a line whenever the witness has dropped all of one.
ProcessCluster cluster = new(Timeout.InfiniteTimeSpan, root: args[0]);
cluster.Read();
if (args[1] == GreedyOrganisation.Name)
{
    await new GreedyOrganisation(cluster).RunAsync();
    return;
}

Floods floods = new(cluster);
while (true)
{
    using CancellationTokenSource deadline = new(5 * ProcessCluster.Patience);
    try
    {
        await floods.RunAsync(args[1], deadline.Token);
    }
    catch (IOException)
    {
        await Task.Delay(100); // its key is banned for longer and longer: dropped, too
    }

    Console.WriteLine("dropped");
}
