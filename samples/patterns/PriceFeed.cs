using Bft.Messaging;
using Bft.Testing;

namespace Bft.Samples;

/// <summary>Alice publishes prices. Bob reads those in dollars, and Carol wants only the latest of each.</summary>
internal static class PriceFeed
{
    public static async Task RunAsync(BftTestCluster cluster)
    {
        MessageBus alice = cluster.CreateBus("alice");
        foreach (Quote quote in (Quote[])[new("eur/usd", 1.08m), new("eur/chf", 0.94m), new("eur/usd", 1.09m)])
        {
            await alice.PublishAsync("rates", quote, new SendOptions { Subject = $"fx/{quote.Pair}", Key = quote.Pair });
        }

        await foreach (ReceivedMessage<Quote> quote in cluster.CreateBus("bob").ReadAsync<Quote>("rates", new ReadOptions { Subjects = ["fx/+/usd"] }).Take(2))
        {
            Console.WriteLine($"Bob reads {quote.Value!.Pair} = {quote.Value.Price} from {quote.SenderName}.");
        }

        await using LastValueTable table = await cluster.CreateBus("carol").OpenTableAsync("rates");

        // The newest write may arrive a moment after the table is opened.
        ReceivedMessage latest = await table.WatchAsync().FirstAsync(row => row.GetText().Contains("1.09", StringComparison.Ordinal));
        Console.WriteLine($"Carol's table has {table.Entries.Count} rows. The latest is {latest.GetText()}.");
    }

    private sealed record Quote(string Pair, decimal Price);
}
