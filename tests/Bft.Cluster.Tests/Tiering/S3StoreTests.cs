using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using Amazon.Runtime;
using Bft.Node;
using Bft.Storage;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>What the witness relies on in the S3 API.</summary>
public sealed class S3StoreTests
{
    [ProgramFact("minio")]
    public async Task MinIO_keeps_the_contract_and_a_wrong_bucket_or_key_is_no_missing_object()
    {
        await using TieredCluster tiered = await TieredCluster.MadeAsync();
        await AssertContractAsync(tiered);

        TieringFile settings = TieringFile.Load(tiered.Server.SettingsFor("w0"));
        using S3ObjectStore noBucket = new(settings with { Bucket = "absent" }, StoreCredentials.Of(settings), CancellationToken.None);
        using S3ObjectStore wrongKey = new(settings, new BasicAWSCredentials(ObjectStoreServer.AccessKey, "wrong"), CancellationToken.None);
        Assert.Contains("404 NoSuchBucket", (await Assert.ThrowsAnyAsync<ObjectStoreException>(() => noBucket.ReadAsync("a", 0, new byte[1]))).Message, StringComparison.Ordinal);
        Assert.Contains("403 SignatureDoesNotMatch", (await Assert.ThrowsAnyAsync<ObjectStoreException>(() => wrongKey.ReadAsync("a", 0, new byte[1]))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_throttled_upload_is_sent_again_in_path_style_and_without_the_new_checksums()
    {
        ConcurrentQueue<(string Path, string[] Headers, long Length)> requests = [];
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Loopback, 0));
        await using WebApplication throttling = builder.Build();
        throttling.Run(async context =>
        {
            using MemoryStream body = new();
            await context.Request.Body.CopyToAsync(body);
            requests.Enqueue((context.Request.Path, [.. context.Request.Headers.Keys.Select(name => name.ToUpperInvariant())], body.Length));
            if (requests.Count < 3)
            {
                context.Response.StatusCode = 503;
                await context.Response.WriteAsync("<Error><Code>SlowDown</Code><Message>Reduce your request rate.</Message></Error>");
            }
        });
        await throttling.StartAsync();
        TieringFile settings = new("history", 0) { Endpoint = new Uri(throttling.Urls.Single()), IsPathStyle = true, Prefix = "w0/" };
        using S3ObjectStore store = new(settings, new BasicAWSCredentials("id", "secret"), CancellationToken.None);
        using MemoryStream content = new(new byte[100_000]);

        await store.PutAsync("a", content, Md5Of(content.ToArray()));

        Assert.Equal(3, requests.Count);
        Assert.All(requests, request =>
        {
            Assert.Equal(("/history/w0/a", 100_000), (request.Path, request.Length));
            Assert.Contains("CONTENT-MD5", request.Headers);
            Assert.DoesNotContain(request.Headers, name => name.Contains("CHECKSUM", StringComparison.Ordinal) || name is "X-AMZ-TRAILER" or "CONTENT-ENCODING");
        });
    }

    internal static async Task AssertContractAsync(TieredCluster tiered)
    {
        S3ObjectStore store = tiered.Store;
        byte[] bytes = RandomNumberGenerator.GetBytes(1000);
        string[] keys = [.. Enumerable.Range(0, 8).Select(number => $"contract/{number}.journal")];
        foreach (string key in keys)
        {
            await tiered.PutAsync(key, bytes);
        }

        // The pages have three keys each.
        StoredObject found = (await store.FindAsync(keys[0]))!;
        Assert.Equal(keys.Select(key => found with { Key = key }), await tiered.ObjectsAsync());
        Assert.Equal((1000, Convert.ToHexStringLower(Md5Of(bytes))), (found.Length, found.ETag));
        byte[] part = new byte[300];
        Assert.Equal(200, await store.ReadAsync(keys[0], 800, part));
        Assert.Equal(bytes[800..], part[..200]);
        Assert.Equal(0, await store.ReadAsync(keys[0], 2000, part));
        using MemoryStream content = new(bytes);
        await Assert.ThrowsAnyAsync<ObjectStoreException>(() => store.PutAsync("contract/wrong", content, Md5Of([1])));

        foreach (string key in keys.Append(keys[0]))
        {
            await store.DeleteAsync(key);
        }

        Assert.Null(await store.FindAsync(keys[0]));
        Assert.Null(await store.ReadAsync(keys[0], 0, part));
        Assert.Empty(await tiered.ObjectsAsync());
    }

    private static byte[] Md5Of(byte[] bytes) => CryptographicOperations.HashData(HashAlgorithmName.MD5, bytes);
}
