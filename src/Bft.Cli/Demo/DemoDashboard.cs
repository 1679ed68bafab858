using System.Globalization;
using System.Text;
using Bft.Cli.Dashboard;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Cli.Demo;

/// <summary>`bft demo --dashboard`: a cluster with made-up traffic, two readers and one proven fault.</summary>
internal sealed class DemoDashboard(Session session, DemoCluster demo)
{
    private static readonly string[] Pairs = ["eur/usd", "gbp/usd", "usd/jpy", "eur/chf"];

    public async Task RunAsync(int? port)
    {
        session.Note("Starting four witnesses …");
        demo.Make();
        await demo.StartAsync(session.Interrupted);
        await DoubleSigning.CommitAsync(demo, new Topic("payments"), session.Interrupted);
        BftClient reader = demo.Connect(DemoCluster.FirstReceiver);
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        Task load = Task.WhenAll(
            PublishAsync(demo.Connect(DemoCluster.Publisher), "rates", TimeSpan.FromMilliseconds(100), Rates, stop.Token),
            PublishAsync(demo.Connect(DemoCluster.SecondReceiver), "orders", TimeSpan.FromMilliseconds(500), Order, stop.Token),
            ReadAsync(reader, "rates", "ticker", TimeSpan.Zero, stop.Token),
            ReadAsync(reader, "orders", "ledger", TimeSpan.FromMilliseconds(700), stop.Token));
        try
        {
            await using BftClient viewer = BftClient.Connect(reader.Options with { ConnectTimeout = StatusHistory.AnswerTime });
            await using DashboardServer server = await DashboardServer.StartAsync(viewer, session.Time, port);
            session.Say($"""
                Four witnesses certify made-up rates and orders, and mallory has signed two batches for one slot. Try in another terminal:
                  export BFT_CLUSTER={Screen.Quoted(demo.Folder.ClusterFilePath)} BFT_IDENTITY={DemoCluster.FirstReceiver}
                  {Screen.Program} publish news hello
                  kill {demo.Witnesses[DemoCluster.Count - 1]!.Id}    # stops witness {DemoCluster.Count - 1}
                """);
            await DashboardCommand.AnnounceAndWaitAsync(session, server);
        }
        finally
        {
            await stop.CancelAsync();
            await load.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>The rate rises and falls, so that the plots have something to show.</summary>
    private static IEnumerable<Message> Rates(int tick) => Enumerable.Range(0, (int)(12 + (8 * Math.Sin(tick / 40.0)))).Select(i =>
        Text(string.Create(CultureInfo.InvariantCulture, $"{{\"bid\": {1.08 + (0.01 * Math.Sin((tick + i) / 17.0)):0.0000}}}"), $"fx/{Pairs[(tick + i) % Pairs.Length]}"));

    private static IEnumerable<Message> Order(int tick) =>
        [Text(string.Create(CultureInfo.InvariantCulture, $"{{\"order\": {1000 + tick}, \"amount\": {(1 + (tick * 7 % 19)) * 250}}}"), "order/new")];

    private static Message Text(string text, string subject) => new(Encoding.UTF8.GetBytes(text)) { Subject = subject };

    private async Task PublishAsync(BftClient client, string topic, TimeSpan interval, Func<int, IEnumerable<Message>> next, CancellationToken stop)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(
            topic, new PublisherOptions { DisposeTimeout = TimeSpan.Zero, AllowLossOnDispose = true }, stop);
        using PeriodicTimer timer = new(interval, session.Time);
        for (int tick = 0; await timer.WaitForNextTickAsync(stop); tick++)
        {
            await publisher.SendManyAsync(next(tick).ToArray(), stop);
        }
    }

    private async Task ReadAsync(BftClient client, string topic, string cursor, TimeSpan work, CancellationToken stop)
    {
        await using Subscription subscription = await client.SubscribeAsync(topic, new() { CursorName = cursor, AllowGaps = true }, stop);
        await foreach (DeliveredBatch batch in subscription.ReadBatchesAsync(stop))
        {
            await Task.Delay(work, session.Time, stop);
            await subscription.CommitAsync(batch, stop);
        }
    }
}
