using Bft.Client.Tests.Support;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Bft.Style.Tests;

namespace Bft.Client.Tests;

/// <summary>The README's lines of client code compile and do what they say.</summary>
[Collection(SharedClusterTests.Name)]
public sealed class ReadmeTests(SharedCluster shared)
{
    [Fact]
    public async Task The_sample_publishes_proves_and_reads()
    {
        string folder = shared.Folder("readme");
        string receipt = Path.Combine(folder, "quote.receipt");
        string topic = Clients.NewTopic().Name;
        BftClientOptions options = new() { Cluster = shared.Cluster.File, Identity = shared.Cluster.Publisher, DataDirectory = folder };
        List<string> printed = [];

        await using BftClient client = BftClient.Connect(options);

        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        PublishedMessage published = await publisher.PublishAsync("EURUSD 1.0842");
        await ReceiptFile.AppendAsync(receipt, [published.ToReceipt()]);

        await using Subscription quotes = await client.SubscribeAsync(topic, new() { CursorName = "ledger" });
        await foreach (Delivery delivery in quotes)
        {
            printed.Add(delivery.GetText());
            await quotes.CommitAsync(delivery);
            break;
        }

        Assert.Equal(["EURUSD 1.0842"], printed);
        ReceiptVerifier verifier = new(client.Cluster.Committee, Ed25519.Instance);
        Assert.True(verifier.TryVerify(Assert.Single(await ReceiptFile.LoadAsync(receipt)), out VerifiedReceipt? proof, out _));
        Assert.Equal("EURUSD 1.0842"u8.ToArray(), Assert.Single(proof.Messages).Content.Message.Payload.ToArray());
    }

    [Fact]
    public void The_sample_stands_in_the_README()
    {
        string here = Repository.Text("tests/Bft.Client.Tests/ReadmeTests.cs");
        string sample = Repository.Text("README.md").Split("```csharp")[1].Split("```")[0];
        string[] lines =
        [
            .. sample.Replace("\"cluster.yaml\", \"clients/client/identity.key\"", "options", StringComparison.Ordinal)
                .Replace("\"quotes\"", "topic", StringComparison.Ordinal)
                .Replace("\"quote.receipt\"", "receipt", StringComparison.Ordinal)
                .Replace("Console.WriteLine", "printed.Add", StringComparison.Ordinal)
                .Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => line.Split("//")[0].Trim()),
        ];

        Assert.Equal("using Bft.Client;", lines[0]);
        Assert.True(lines.Length > 8);
        Assert.All(lines[1..], line => Assert.Contains(line, here, StringComparison.Ordinal));
    }
}
