using System.Diagnostics;
using System.Text;
using Bft.Bench.Load;
using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

public sealed class NatsContenderTests
{
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(5));

    [Theory]
    [InlineData("""{"stream":"bench","seq":1}""", true)]
    [InlineData("""{"stream":"bench", "seq":1}""", true)]
    [InlineData("""{"stream":"bench","seq":2}""", false)]
    [InlineData("""{"error":{"code":503},"stream":"bench","seq":1}""", false)]
    [InlineData("", false)]
    public void Only_an_acknowledgement_of_the_next_message_counts(string ack, bool isCounted)
    {
        Tally tally = new(new Payloads(1, 100));
        tally.OnSending();
        tally.OnSending();

        NatsContender.OnAck(tally, Encoding.UTF8.GetBytes(ack));

        Assert.Equal((isCounted ? 1 : 0, !isCounted), (tally.Acked, tally.Failed.IsFaulted));
    }

    /// <summary>The server stops delivering after some megabytes unless its flow control requests are answered.</summary>
    [PeerFact("nats-server")]
    public async Task Large_messages_arrive_whole_beyond_the_flow_control_window()
    {
        await using IContender nats = await NatsContender.StartAsync(isFlushed: false, new Payloads(1, 500_000), _deadline.Token);

        while (nats.Sent < 150)
        {
            await ContenderRun.RateAsync(nats, 4, TimeSpan.Zero, TimeSpan.FromMilliseconds(200), _deadline.Token);
        }

        Assert.Equal((nats.Sent, nats.Sent), (nats.Acked, nats.Delivered));
    }

    [PeerFact("nats-server")]
    public async Task Servers_that_die_fail_the_measurement()
    {
        await using IContender nats = await NatsContender.StartAsync(isFlushed: false, new Payloads(1, 100), _deadline.Token);

        foreach (Process server in nats.Servers.Select(Process.GetProcessById).ToArray())
        {
            using (server)
            {
                server.Kill();
            }
        }

        await Assert.ThrowsAsync<PeerFailedException>(() => nats.Failed.WaitAsync(_deadline.Token));
    }
}
