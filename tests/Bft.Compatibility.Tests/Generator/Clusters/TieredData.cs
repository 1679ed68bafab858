using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Writes data folders whose oldest segments are only in an object store, and saves those objects.</summary>
internal static class TieredData
{
    public static async Task WriteAsync(ReleasedCluster cluster)
    {
        using ClusterFolder folder = cluster.Folder;
        await using ObjectStoreServer server = await ObjectStoreServer.StartedAsync();
        using Bucket bucket = new(server);
        cluster.TieringFileOf = index => server.SettingsFor($"w{index}");
        cluster.Create("");
        cluster.Start(0, 1, 2, 3);
        await folder.WhenServingAsync(cluster.Timeout);
        await SendAsync(cluster, Tiered, Enumerable.Range(0, ClusterContents.TieredMessages).Select(number => Create(Tiered, number)), 10);

        // A witness keeps at least 64 MiB on its disk. The filler pushes the messages out, and retention then deletes it.
        await SendAsync(cluster, new Topic("filler"), Enumerable.Repeat(new Message(new byte[15_000]), 6000), 100);
        await cluster.UntilAsync(() => Task.FromResult(!LocalFiles().Any(HasTieredBody)));
        await cluster.StopAsync(0, 1, 2, 3);
        cluster.Append("""  "filler": { publish: ["*"], read: ["*"], retainAge: 1s, retainHistoryAge: 1s }""" + "\n");
        cluster.Start(0, 1, 2, 3);
        await cluster.UntilAsync(async () => (await bucket.ListAsync(cluster.Timeout)).Sum(stored => stored.Size) < 4 << 20);
        await cluster.WhenSettledAsync();

        await cluster.StopAsync(0, 1, 2, 3);
        await bucket.DownloadAsync(folder.PathOf("bucket"), cluster.Timeout);
        await cluster.SaveAsync("tiered");

        IEnumerable<string> LocalFiles() => Directory.GetFiles(folder.Root, "*.journal", SearchOption.AllDirectories);
    }

    private static bool HasTieredBody(string segment)
    {
        try
        {
            return File.ReadAllBytes(segment).AsSpan().IndexOf(Create(Tiered, 0).Payload.Span) >= 0;
        }
        catch (FileNotFoundException)
        {
            return false;
        }
    }

    private static async Task SendAsync(ReleasedCluster cluster, Topic topic, IEnumerable<Message> messages, int perFlush)
    {
        await using BftClient client = cluster.Folder.Connect();
        await using Publisher publisher = await client.OpenPublisherAsync(topic, new() { KeepJournal = false }, cluster.Timeout);
        foreach (Message[] chunk in messages.Chunk(perFlush))
        {
            foreach (Message message in chunk)
            {
                await publisher.SendAsync(message, cluster.Timeout);
            }

            await publisher.FlushAsync(cluster.Timeout);
        }
    }
}
