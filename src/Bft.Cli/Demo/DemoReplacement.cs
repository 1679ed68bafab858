using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Cli.Processes;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Demo;

/// <summary>The demo's change of committee, made with the commands that operators use.</summary>
internal sealed class DemoReplacement(DemoCluster demo, CancellationToken token)
{
    public const int Leaver = DemoCluster.Count - 1;
    private const int Newcomer = DemoCluster.Count;

    private string ClusterPath => demo.Folder.ClusterFilePath;

    /// <param name="publisher">A publisher that was opened before the change.</param>
    public async Task<string[]> RunAsync(Publisher publisher)
    {
        string proposal = Path.Combine(demo.Folder.Root, "change.bft");
        string entry = await StartFollowerAsync();
        await BftAsync("committee", "propose", "--remove", Text(Leaver), "--add", entry, "--out", proposal, "--index", "0");
        await Task.WhenAll(Enumerable.Range(0, Leaver).Select(index => BftAsync("committee", "approve", proposal, "--index", Text(index), "--yes")));

        PublishedMessage message;
        long begun = demo.Time.GetTimestamp();
        do
        {
            message = await publisher.PublishAsync(new Message("published during the change"u8.ToArray()), token);
        }
        while (message.Batch.Certificate.Epoch.Value == 0 && demo.Time.GetElapsedTime(begun).TotalSeconds < 30);

        await BftAsync("committee", "status", "--wait", "30s", "--index", "0");
        await demo.KillAsync(Leaver);
        return message.Batch.Certificate.Committee is { Epoch.Value: 1 } committee
            ?
            [
                $"witness {Newcomer} copied the history, and three operators ran `bft committee approve`",
                $"the same publisher goes on in epoch 1, with the witnesses {string.Join(", ", committee.Members)}",
                $"witness {Leaver} has handed over its data, and is switched off",
            ]
            : throw new InvalidOperationException("the publisher did not follow the change.");
    }

    private static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);

    private async Task<string> StartFollowerAsync()
    {
        string directory = demo.Folder.WitnessDirectory(Newcomer);
        string entry = Path.Combine(directory, ClusterFolder.WitnessFileName);
        Uri address = new UriBuilder(Uri.UriSchemeHttps, "127.0.0.1", FreePorts.Take(1)[0]).Uri;
        KeyDirectory.Create(directory);
        WitnessEntry follower = NewFiles.Create(directory, files => NewKeys.AddWitness(files, directory, Newcomer, address));
        await File.WriteAllTextAsync(entry, EntryFile.ToYaml(follower), token);
        await File.AppendAllTextAsync(ClusterPath, $"\nfollowers:\n{ClusterFileWriter.FollowerText(follower)}", token);
        foreach (WitnessProcess witness in demo.Witnesses.OfType<WitnessProcess>())
        {
            witness.Reload();
        }

        await demo.RestartAsync(Newcomer, token);
        return entry;
    }

    private Task<string> BftAsync(params string[] arguments) => BftProgram.RunAsync([.. arguments, "--cluster", ClusterPath], token);
}
