using System.Security.Cryptography;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Node;
using Bft.Wire.Frames;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>Four witness processes and a real object store.</summary>
internal sealed class TieredCluster(ProcessCluster cluster, ObjectStoreServer server) : IAsyncDisposable
{
    /// <summary>These tests move much data, so they run one at a time.</summary>
    public const string Collection = "object store";


    public ProcessCluster Cluster => cluster;

    public ObjectStoreServer Server => server;

    /// <summary>The prefix of witness 0.</summary>
    public S3ObjectStore Store { get; } = StoreAt(server, "w0");

    /// <summary>No witness runs yet.</summary>
    /// <param name="tiered">The first so many witnesses use the store.</param>
    /// <param name="localBytes">As in the tiering file.</param>
    /// <param name="program">Either minio or weed.</param>
    public static async Task<TieredCluster> MadeAsync(int tiered = 1, string localBytes = "64MiB", string program = "minio")
    {
        TieredCluster made = new(await ProcessCluster.MadeAsync(), await ObjectStoreServer.StartedAsync(program));
        for (int index = 0; index < tiered; index++)
        {
            made.Cluster.PutOptions(index, "--tiering", made.Server.SettingsFor($"w{index}", localBytes));
        }

        if (program != "minio")
        {
            using Amazon.S3.AmazonS3Client admin = new(
                ObjectStoreServer.AccessKey,
                ObjectStoreServer.SecretKey,
                new Amazon.S3.AmazonS3Config { ServiceURL = made.Server.Endpoint.AbsoluteUri, ForcePathStyle = true });
            await admin.PutBucketAsync(ObjectStoreServer.Bucket);

            // The first writes to a new SeaweedFS bucket wait for its volumes, for longer than a witness does.
            for (int i = 0; i < 3; i++)
            {
                await admin.PutObjectAsync(new() { BucketName = ObjectStoreServer.Bucket, Key = $"first-{i}", ContentBody = "first" });
            }
        }

        return made;
    }

    public static S3ObjectStore StoreAt(ObjectStoreServer server, string prefix)
    {
        TieringFile settings = TieringFile.Load(server.SettingsFor($"test-{prefix}")) with { Prefix = $"{prefix}/" };
        return new S3ObjectStore(settings, StoreCredentials.Of(settings), CancellationToken.None) { PageSize = 3 };
    }

    /// <summary>The objects of witness 0's segments, oldest first.</summary>
    public async Task<List<StoredObject>> ObjectsAsync()
    {
        List<StoredObject> all = [];
        string? token = null;
        do
        {
            (IReadOnlyList<StoredObject> page, token) = await Store.ListAsync("", token);
            all.AddRange(page.Where(stored => stored.Key.EndsWith(".journal", StringComparison.Ordinal)));
        }
        while (token is not null);
        return all;
    }

    public async Task PutAsync(string key, byte[] bytes)
    {
        using MemoryStream content = new(bytes);
        await Store.PutAsync(key, content, CryptographicOperations.HashData(HashAlgorithmName.MD5, bytes));
    }

    public long LocalMiB(int witness = 0) =>
        new DirectoryInfo(cluster.DataOf(witness)).EnumerateFiles().Sum(file => file.Exists ? file.Length : 0) >> 20;

    /// <summary>The segments since the last checkpoint cannot leave, and a burst may have made them large.</summary>
    public Task EvictedAsync(int witness = 0, int localMiB = 64) => Wait.UntilAsync(
        () => LocalMiB(witness) <= localMiB + 8, "the disk holds about localBytes", () => $"{LocalMiB(witness)} MiB. {cluster[witness].Log}");

    public async Task StatusAsync(Predicate<StatusFrame> isSo, string words)
    {
        await using BftClient client = cluster.Connect("reader");
        await Wait.UntilAsync(
            async () => (await client.GetStatusAsync(ProcessCluster.Deadline))[0].Status is { } status && isSo(status),
            () => $"{words}: {cluster[0].Log}");
    }

    /// <summary>Starts witness 0, which must refuse to run.</summary>
    public async Task AssertRefusedAsync(int exitCode, string words)
    {
        ChildProcess witness = cluster.Launch(0);
        Assert.Equal(exitCode, await witness.EndedAsync());
        await witness.SaysAsync(words);
        await cluster.KillAsync(0);
    }

    public async ValueTask DisposeAsync()
    {
        await cluster.DisposeAsync();
        Store.Dispose();
        await server.DisposeAsync();
    }
}
