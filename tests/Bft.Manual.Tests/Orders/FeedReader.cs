using Bft.Style.Tests;

namespace Bft.Manual.Tests.Orders;

/// <summary>A program in JavaScript that follows a topic's feed with the package bft-verifier.</summary>
internal static class FeedReader
{
    private const string Program = """
        import { readFileSync } from 'node:fs';
        import { Cluster, subscribe, textOf } from './src/js/dist/bft-verifier.js';

        const [topic, ...relays] = process.argv.slice(2);
        const cluster = await Cluster.parse(readFileSync('cluster.yaml', 'utf8'));
        for await (const { batch } of subscribe(cluster, topic, { relays })) {
          for (const message of batch?.messages ?? []) {
            console.log(`${batch.orderPosition}:${message.position} ${textOf(message.payload)}`);
          }
        }
        """;

    /// <summary>Builds a copy of the package, because other tests build it in the checkout meanwhile.</summary>
    public static async Task PrepareAsync(ProcessCluster cluster)
    {
        const string Build = """
            tar -C "$0" --exclude node_modules --exclude dist -c LICENSE src/js | tar -x &&
              cd src/js && npm ci --ignore-scripts --no-audit --no-fund && npm run build
            """;
        await cluster.RunAsync("bash", ["-c", Build, Repository.Root]);
        await File.WriteAllTextAsync(cluster.Folder.PathOf("feed.mjs"), Program);
    }

    public static ChildProcess Start(ProcessCluster cluster, string topic, GatewayPorts[] gateways, Received received) =>
        cluster.Start("node", ["feed.mjs", topic, .. gateways.Select(ports => $"http://127.0.0.1:{ports.Http}")], line =>
        {
            string[] parts = line.Split(' ', 2);
            received.Add(parts[0], parts[1]);
        });
}
