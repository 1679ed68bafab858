using Bft.Client;
using Bft.Protocol;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Wire.Frames;
using static Bft.Compatibility.Tests.FixtureMessages;

namespace Bft.Compatibility.Tests;

/// <summary>Uses a released cluster and saves what it stores: journals, a cursor, receipts and evidence.</summary>
internal sealed class StoredData(string program, string output, CancellationToken cancellationToken)
{
    private const int TrimmedCount = 40;

    private const string Retention = """
          "trimmed": { publish: ["*"], read: ["*"], retainBytes: 16000 }
          "expired": { publish: ["*"], read: ["*"], retainAge: 1s, retainHistoryAge: 1s }

        """;

    private readonly ClusterFolder _folder = new();
    private readonly string _proofs = Directory.CreateDirectory(Path.Combine(output, "proofs")).FullName;
    private int _orders;

    public async Task WriteAsync()
    {
        // The saved cluster.yaml has no retention, so a floor that a test sees can only come from the journal.
        string saved = Directory.CreateDirectory(Path.Combine(output, "cluster")).FullName;
        string yaml = FixtureClusterFile.Create(ClusterLimits.Default).ToYaml();
        File.WriteAllText(Path.Combine(saved, "cluster.yaml"), yaml);
        File.WriteAllText(_folder.Yaml, yaml + Retention);
        _folder.UseFreePorts();
        FixtureKeys.WriteTo(_folder);

        await RunWithSmallSegmentsAsync();
        foreach (int index in ClusterFolder.Witnesses)
        {
            StoppedWitness.WriteCheckpointWithPages(_folder, index);
        }

        (await RunAfterCheckpointAsync()).Save(output);
        MachineTraces.Remove(_folder);
        IEnumerable<string> witnesses = ClusterFolder.Witnesses.Select(index => $"witness-{index}/data");
        string[] kept = [.. witnesses, "clients/client/journal", "clients/client/cursors"];
        Array.ForEach(kept, part => Folders.Copy(_folder.PathOf(part), Path.Combine(saved, part)));
        _folder.Dispose();
    }

    /// <summary>Small segments make the witnesses write checkpoints, move records and delete segments.</summary>
    private async Task RunWithSmallSegmentsAsync()
    {
        await using Witnesses witnesses = new(_folder, segmentBytes: 64 * 1024);
        await _folder.WhenServingAsync(cancellationToken);
        await using BftClient client = _folder.Connect();
        await PublishOrdersAsync(client, BatchCompression.None);
        await PublishOrdersAsync(client, BatchCompression.Lz4);
        await Faults.PublishTwiceAsync(_folder, cancellationToken);
        await PublishSinglyAsync(client, Expired, 3, new PublisherOptions());
        await PublishSinglyAsync(client, Trimmed, TrimmedCount, new PublisherOptions { KeepJournal = false });

        string lines = $"{_proofs}/lines";
        File.WriteAllLines($"{lines}.txt", Enumerable.Range(0, 50).Select(number => $"line {number}"));
        await BftAsync(0, "publish", "lines", "--compress", "--lines", $"{lines}.txt", "--receipt", $"{lines}.receipt");
        await WhenSettledAsync();
    }

    /// <summary>Adds records after the checkpoint, and stops the witnesses while a publisher still sends.</summary>
    private async Task<Manifest> RunAfterCheckpointAsync()
    {
        Witnesses witnesses = new(_folder, segmentBytes: 64 * 1024 * 1024);
        await _folder.WhenServingAsync(cancellationToken);
        await using BftClient client = _folder.Connect();
        await PublishOrdersAsync(client, BatchCompression.None);
        StoredCursor cursor = await ReadIntoCompressedBatchAsync(client);
        await BftAsync(13, "evidence", "--export", "exported");
        File.Copy(Directory.GetFiles(_folder.PathOf("exported")).Single(), Path.Combine(_proofs, "publisher.evidence"));

        PublisherOptions options = new() { DisposeTimeout = TimeSpan.FromSeconds(1) };
        Publisher publisher = await client.OpenPublisherAsync(Orders, options, cancellationToken);
        StoredStream[] streams = await WhenSettledAsync();
        await witnesses.DisposeAsync();

        int certified = _orders;
        List<Task> pending = [];
        while (pending.Count < 3)
        {
            pending.Add((await publisher.SendAsync(Create(Orders, _orders++), cancellationToken)).Certified);
            await Task.Delay(300, cancellationToken); // The pause puts each message into a batch of its own.
        }

        await publisher.DisposeAsync();
        await Task.WhenAll(pending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return pending.TrueForAll(task => task.Exception?.InnerException is PublisherClosedException { IsKept: true })
            ? new Manifest(streams, certified, _orders, cursor, TrimmedCount, ProvenOrder: cursor.Next)
            : throw new InvalidOperationException("The publisher's journal does not hold all uncertified batches.");
    }

    /// <summary>Publishes twenty orders in a few batches and appends each batch's receipt to orders.receipt.</summary>
    private async Task PublishOrdersAsync(BftClient client, BatchCompression compression)
    {
        PublisherOptions options = new() { Compression = compression, KeepReceipts = true };
        await using Publisher publisher = await client.OpenPublisherAsync(Orders, options, cancellationToken);
        for (int round = 0; round < 2; round++)
        {
            List<Task<CertifiedBatch>> batches = [];
            for (int i = 0; i < 10; i++)
            {
                batches.Add((await publisher.SendAsync(Create(Orders, _orders++), cancellationToken)).Certified);
            }

            IEnumerable<Receipt> receipts = (await Task.WhenAll(batches.Distinct())).Select(batch => batch.ToReceipt());
            await ReceiptFile.AppendAsync($"{_proofs}/orders.receipt", receipts, cancellationToken);
        }
    }

    private async Task PublishSinglyAsync(BftClient client, Topic topic, int count, PublisherOptions options)
    {
        await using Publisher publisher = await client.OpenPublisherAsync(topic, options, cancellationToken);
        for (int number = 0; number < count; number++)
        {
            await publisher.PublishAsync(Create(topic, number), cancellationToken);
        }
    }

    /// <summary>Commits orders up to the middle of a compressed batch, and saves proofs about the next order.</summary>
    private async Task<StoredCursor> ReadIntoCompressedBatchAsync(BftClient client)
    {
        SubscriptionOptions options = new() { CursorName = "ledger" };
        await using Subscription orders = await client.SubscribeAsync(Orders, options, cancellationToken);
        int number = 0;
        await foreach (Delivery delivery in orders.WithCancellation(cancellationToken))
        {
            if (number >= 20 && delivery.Position == 3)
            {
                DeliveredBatch batch = delivery.Batch;
                await ReceiptFile.AppendAsync($"{_proofs}/one-order.receipt", [batch.ToReceipt(3)], cancellationToken);
                byte[] evidence = Faults.AcknowledgeTwice(client.Cluster.Committee, batch.Certificate.Batch).Encode();
                File.WriteAllBytes($"{_proofs}/witness.evidence", evidence);
                return new StoredCursor("ledger", number, number - delivery.Position + batch.Count);
            }

            if (delivery.Position == 2 || delivery.Position == delivery.Batch.Count - 1)
            {
                await orders.CommitAsync(delivery, cancellationToken);
            }

            number++;
        }

        throw new InvalidOperationException("The subscription ended.");
    }

    /// <summary>Waits until retention has run, and until all witnesses hold the evidence and the same streams.</summary>
    private async Task<StoredStream[]> WhenSettledAsync()
    {
        while (true)
        {
            await Task.Delay(3000, cancellationToken);
            StatusFrame[] statuses = await _folder.WhenServingAsync(cancellationToken);
            StoredStream[] streams = StoredStream.ListedIn(statuses[0]);
            if (statuses.All(status => status.EvidenceCount == 1 && StoredStream.ListedIn(status).SequenceEqual(streams)))
            {
                return streams;
            }
        }
    }

    private Task<string[]> BftAsync(int exitCode, params string[] arguments) =>
        ChildProcess.RunAsync(program, _folder.Root, [.. arguments, "--identity", "client"], cancellationToken, exitCode);
}
