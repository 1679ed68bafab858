using System.Buffers.Binary;
using System.Diagnostics;
using System.Globalization;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Crypto;
using Bft.Node;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;
using Bft.Protocol.Witnessing;
using Bft.Storage;

namespace Bft.Cluster.Tests;

/// <summary>What years of a trickle cost a witness. BFT_HISTORY_PERCENT makes the histories shorter.</summary>
[Trait("Category", "Long")]
public sealed class LongHistoryTests(ITestOutputHelper output)
{
    private static readonly WitnessIndex First = new(0);

    private static int Percent => int.TryParse(Environment.GetEnvironmentVariable("BFT_HISTORY_PERCENT"), null, out int percent) ? percent : 100;

    [Theory]
    [InlineData(1)]
    [InlineData(20_000)]
    public async Task A_witness_with_ten_million_batches_starts_and_scrubs_within_a_heap_of_200_MiB(int streams)
    {
        await using ProcessCluster cluster = new(Timeout.InfiniteTimeSpan);
        await cluster.InitAsync(Programs.Bft, "client");
        cluster.Read();
        WriteHistory(cluster, streams, 100_000 * Percent / streams);

        Stopwatch time = Stopwatch.StartNew();
        ChildProcess witness = cluster.Launch(0, "DOTNET_GCHeapHardLimit=0xC800000");
        await witness.Ready;
        output.WriteLine($"It was ready after {time.Elapsed.TotalSeconds:0.0} s.");

        // The scrub reads the whole index before it has finished its first segment.
        await Wait.UntilAsync(() => File.Exists(Path.Combine(cluster.DataOf(0), "scrub")) || witness.HasExited, "the scrub has begun");
        Assert.False(witness.HasExited);
        using Process process = Process.GetProcessById(witness.Id);
        output.WriteLine($"The process took at most {process.PeakWorkingSet64 >> 20} MiB.");
    }

    [Fact]
    public async Task Lone_messages_take_less_than_1500_bytes_each_and_a_kill_during_a_compaction_loses_none()
    {
        int count = 1000 * Percent;
        await using ProcessCluster cluster = new(Timeout.InfiniteTimeSpan);
        await cluster.InitAsync(Programs.Bft, "client");
        cluster.Read();
        await cluster.StartWitnessesAsync();
        await using BftClient client = cluster.Connect("client");
        Topic topic = new("trickle");
        await using Publisher publisher = await client.OpenPublisherAsync(topic);
        Task publishing = Task.Run(async () =>
        {
            for (int number = 0; number < count; number++)
            {
                await publisher.PublishAsync(new Message(Payload(number)));
            }
        });

        int kills = await KillInCompactionsAsync(cluster, 3, publishing);
        await publishing;

        await using Subscription all = await client.SubscribeAsync(topic, new() { FirstServing = new WitnessIndex(3), Until = await client.GetHeadAsync(topic) });
        int read = 0;
        await foreach (Delivery delivery in all)
        {
            Assert.Equal(Payload(read++), delivery.Message.Payload.ToArray());
        }

        Assert.Equal(count, read);
        Assert.InRange(kills, count / 20_000, int.MaxValue);
        Assert.All(await cluster.StartWitnessesAsync(), status => Assert.Equal(0, status.DamagedCount));
        foreach (int index in ClusterFolder.Witnesses)
        {
            string[] du = await cluster.RunAsync("du", ["-sk", cluster.DataOf(index)]);
            long bytes = 1024 * long.Parse(du[0].Split('\t')[0], CultureInfo.InvariantCulture);
            output.WriteLine($"Witness {index} takes {bytes / 1e6:0} MB for {count} messages. Witness 3 was killed {kills} times.");
            Assert.InRange(bytes, 700L * count, (1100L * count) + 40_000_000);
        }
    }

    private static byte[] Payload(int number) => System.Text.Encoding.ASCII.GetBytes(number.ToString("D100", CultureInfo.InvariantCulture));

    /// <summary>A compaction begins with a new segment, and the kill comes up to 30 ms later.</summary>
    private static async Task<int> KillInCompactionsAsync(ProcessCluster cluster, int index, Task publishing)
    {
        int kills = 0;
        while (true)
        {
            string last = DataFolder.LastSegment(cluster.DataOf(index));
            while (DataFolder.LastSegment(cluster.DataOf(index)) == last && !publishing.IsCompleted)
            {
                await Wait.PassAsync(TimeSpan.FromMilliseconds(2));
            }

            if (publishing.IsCompleted)
            {
                return kills;
            }

            await Wait.PassAsync(TimeSpan.FromMilliseconds(1 + (7 * kills++ % 30)));
            await cluster.KillAsync(index);
            await cluster.StartWitnessesAsync();
            await Wait.PassAsync(TimeSpan.FromSeconds(2));
        }
    }

    /// <summary>Stores lone messages of 100 B as a witness does. Signing would take an hour, so the signatures are zeros.</summary>
    private static void WriteHistory(ProcessCluster cluster, int streams, int batches)
    {
        Committee committee = cluster.File.Committee;
        using Ed25519Signer signer = cluster.SignerOf("client");
        using SecretBytes seed = KeyFile.Load(cluster.Folder.PathOf("witness-0/witness.key"));
        using Ed25519Signer own = new(seed.Span);
        BatchStore store = new();
        WitnessRole role = new(committee, First, own, NodeLimits.Default);
        using WitnessJournal journal = WitnessJournal.Open(
            FileDisk.At(cluster.DataOf(0)), new() { NewId = new JournalId(7) }, committee, First, Ed25519.Instance, role, store);
        BodyBuilder builder = new(committee.Limits);
        builder.TryAdd(new Message(Payload(0)));
        byte[] body = new byte[builder.BodyLength];
        BodyDescription description = builder.Build(body);
        BatchVerifier verifier = new(committee.Cluster, committee.Limits, Ed25519.Instance);
        StreamHeader[] headers = [.. Enumerable.Range(0, streams).Select(number =>
            new StreamHeader(committee.Cluster, signer.PublicKey, new Topic($"topic-{number}"), new Incarnation(1, 7)))];
        Ancestor[] ancestors = [.. headers.Select(_ => Ancestor.None)];
        for (long number = 0; number < (long)streams * batches; number++)
        {
            // A stream gets some batches in a row, as if its publisher came and went.
            int stream = (int)(number / Math.Min(batches, 100) % streams);
            Sequence sequence = store.TryFind(headers[stream].Id, out StreamLog? log) ? log.End : Sequence.Zero;
            BatchStatement statement = BatchStatement.Create(headers[stream], sequence, ancestors[stream], description);
            Assert.True(verifier.TryVerifyCovered(statement.Bytes.Span, default, statement.Reference.Digest, out VerifiedStatement? covered, out _));
            Assert.True(verifier.TryVerifyBody(covered, body.AsMemory(0, description.Length), null, out VerifiedBatch? batch, out _));
            VerifiedCertificate certificate = Unsigned(batch.Reference);
            journal.Append(new BatchRecord(batch, null));
            journal.Append(new CertificateRecord(certificate));
            store.OnStoredTip(new StoredTip(headers[stream], sequence, certificate));
            ancestors[stream] = Ancestor.Previous(batch.Digest);
            if (journal.Journal.PendingBytes > 4 << 20)
            {
                Commit(journal, journal.Journal.Seal());
                Commit(journal, journal.IsCheckpointDue ? journal.SealCheckpoint(role) : null);
            }
        }

        Commit(journal, journal.Journal.SealProof());
    }

    private static void Commit(WitnessJournal journal, JournalCommit? commit)
    {
        if (commit is not null)
        {
            commit.Perform();
            journal.OnDurable(commit);
        }
    }

    /// <summary>Returns a certificate as docs/design/wire.md describes it, read as a witness reads its own journal.</summary>
    private static VerifiedCertificate Unsigned(BatchRef batch)
    {
        const int HeadBytes = 78, EntryBytes = 98, Quorum = 3;
        byte[] record = new byte[sizeof(ulong) + HeadBytes + (Quorum * EntryBytes)];
        Span<byte> bytes = record.AsSpan(sizeof(ulong));
        bytes[0] = 1;
        batch.Stream.Digest.CopyTo(bytes[1..]);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[33..], batch.Sequence.Value);
        batch.Digest.CopyTo(bytes[41..]);
        bytes[HeadBytes - 1] = Quorum;
        for (byte witness = 0; witness < Quorum; witness++)
        {
            Span<byte> entry = bytes[(HeadBytes + (witness * EntryBytes))..];
            entry[0] = (byte)(witness + 1);
            BinaryPrimitives.WriteUInt64LittleEndian(entry[1..], batch.Sequence.Value);
            BinaryPrimitives.WriteUInt32LittleEndian(entry[13..], 1);
        }

        Assert.True(WitnessRecords.TryMendedCertificate(record, out _, out VerifiedCertificate certificate));
        return certificate;
    }
}
