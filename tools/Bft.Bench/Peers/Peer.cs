using Bft.Bench.Load;
using Bft.Bench.Results;

namespace Bft.Bench.Peers;

/// <summary>A system that can be measured here.</summary>
/// <param name="Name">For people, and in the names of cases.</param>
/// <param name="Id">In the names of figures.</param>
/// <param name="MayFail">The bench names a failure and goes on.</param>
/// <param name="StartAsync">Starts it anew.</param>
internal sealed record Peer(string Name, string Id, bool MayFail, Func<Payloads, CancellationToken, Task<IContender>> StartAsync)
{
    public static Peer Bft(int witnesses) => new("bft", "Bft", MayFail: false, (payloads, cancellationToken) => BftContender.StartAsync(witnesses, payloads, cancellationToken));

    /// <summary>Those that are installed. Says what each is, and names those that are not.</summary>
    public static async Task<IReadOnlyList<Peer>> FindAsync(SmartBuild? smart, IBenchOutput output, CancellationToken cancellationToken)
    {
        List<Peer> found = [];
        if (NatsServers.Program is null)
        {
            output.Noted("nats is left out: nats-server is not installed. Put a current release from nats.io on the PATH.");
        }
        else
        {
            bool canFlush = await NatsServers.CanFlushAsync(cancellationToken);
            string version = await NatsServers.VersionAsync(cancellationToken);
            output.Noted($"nats is {version}: JetStream, a stream of 3 replicas in files on 3 servers, no TLS. It acknowledges a message when a majority has it, and flushes later. "
                + "nats-tls is the same with TLS on all connections. "
                + (canFlush ? "nats-flushed is the same with sync_interval: always." : "This version cannot flush before it acknowledges, because it does not support sync_interval: always."));
            found.Add(new Peer("nats", "Nats", MayFail: true, (payloads, token) => NatsContender.StartAsync(isFlushed: false, payloads, token)));
            found.Add(new Peer("nats-tls", "NatsTls", MayFail: true, (payloads, token) => NatsContender.StartAsync(isFlushed: false, payloads, token, hasTls: true)));
            if (NatsServers.HasFastIngest(version))
            {
                output.Noted("nats-fast is nats with fast ingest, in which one acknowledgement counts for up to a quarter of the window.");
                found.Add(new Peer("nats-fast", "NatsFast", MayFail: true, (payloads, token) => NatsContender.StartAsync(isFlushed: false, payloads, token, isFast: true)));
            }

            if (canFlush)
            {
                found.Add(new Peer("nats-flushed", "NatsFlushed", MayFail: true, (payloads, token) => NatsContender.StartAsync(isFlushed: true, payloads, token)));
            }
            else
            {
                output.Noted("This nats-server is several times slower than a current one, so do not quote ratios against it. "
                    + "Put a current release from nats.io first on the PATH.");
            }
        }

        if (RabbitNodes.Program is null)
        {
            output.Noted(RabbitNodes.LeftOut);
        }
        else
        {
            output.Noted($"rabbitmq is {RabbitNodes.Version}: a quorum queue on 3 nodes, publisher confirms, no TLS. It acknowledges a message when a majority has flushed it.");
            found.Add(new Peer("rabbitmq", "Rabbitmq", MayFail: true, RabbitContender.StartAsync));
        }

        if (smart is null)
        {
            output.Noted("bft-smart is left out: --bft-smart DIR was not given.");
        }
        else
        {
            output.Noted("bft-smart is BFT-SMaRt: 4 replicas, TLS between them, an unsigned ordered request for each message, at most 2,048 in flight. It acknowledges a message when it is ordered and 2 replicas have it in memory. "
                + "bft-smart-flushed is the same with a log on disk, flushed before a reply.");
            found.Add(new Peer("bft-smart", "BftSmart", MayFail: true, (payloads, token) => SmartContender.StartAsync(smart, isFlushed: false, payloads, token)));
            found.Add(new Peer("bft-smart-flushed", "BftSmartFlushed", MayFail: true, (payloads, token) => SmartContender.StartAsync(smart, isFlushed: true, payloads, token)));
        }

        return found;
    }
}
