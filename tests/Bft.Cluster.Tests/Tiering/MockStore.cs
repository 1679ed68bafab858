using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Amazon.Runtime;
using Bft.Node;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Headers;

namespace Bft.Cluster.Tests.Tiering;

/// <summary>A bucket in memory and a token service on loopback, for the answers that MinIO cannot be made to give.</summary>
internal sealed class MockStore : IAsyncDisposable
{
    private const string Bucket = "/history/";

    private readonly WebApplication _server;

    private MockStore(X509Certificate2? certificate)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseKestrelHttpsConfiguration().ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, port => _ = certificate is null ? port : port.UseHttps(certificate)));
        _server = builder.Build();
        _server.Run(AnswerAsync);
    }

    public Uri Endpoint => new(_server.Urls.Single());

    public string Folder { get; } = Directory.CreateTempSubdirectory("bft-mock-store-").FullName;

    public ConcurrentDictionary<string, byte[]> Objects { get; } = new();

    /// <summary>The access key that it accepts. The token service makes it from the last token that it got.</summary>
    public string Key { get; set; } = "first";

    /// <summary>Sees each request first, with its object's key. It returns an error such as "403 AccessDenied", or null.</summary>
    public Func<HttpRequest, string, Task<string?>> Intercept { get; set; } = (_, _) => Task.FromResult<string?>(null);

    public static async Task<MockStore> StartedAsync(X509Certificate2? certificate = null)
    {
        // The processes that a test starts inherit it.
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        MockStore store = new(certificate);
        store.WriteCredentials(store.Key);
        await store._server.StartAsync();
        return store;
    }

    public void Refuse(Func<HttpRequest, string, string?> error) => Intercept = (request, key) => Task.FromResult(error(request, key));

    public string Write(string name, string text)
    {
        File.WriteAllText(Path.Combine(Folder, name), text);
        return Path.Combine(Folder, name);
    }

    public void WriteCredentials(string key) =>
        Write("credentials", $"[default]\naws_access_key_id = {key}\naws_secret_access_key = hunter2\n");

    public string WriteSettings(string more = "credentialsFile: credentials", string prefix = "w0", string localBytes = "64MiB") =>
        Write("tiering.yaml", $"endpoint: {Endpoint}\nbucket: history\nprefix: {prefix}\nlocalBytes: {localBytes}\n{more}");

    public S3ObjectStore Connect(AWSCredentials? credentials = null) =>
        new(TieringFile.Load(WriteSettings()), credentials ?? new BasicAWSCredentials(Key, "secret"), CancellationToken.None);

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        Directory.Delete(Folder, recursive: true);
    }

    private static string ETagOf(byte[] bytes) => Convert.ToHexStringLower(CryptographicOperations.HashData(HashAlgorithmName.MD5, bytes));

    private static Task FailAsync(HttpResponse response, string error)
    {
        response.StatusCode = int.Parse(error[..3], provider: null);
        return response.WriteAsync($"<Error><Code>{error[4..]}</Code><Message>No.</Message></Error>");
    }

    private async Task AnswerAsync(HttpContext context)
    {
        (HttpRequest request, HttpResponse response) = (context.Request, context.Response);
        string key = request.Path.Value!.Length > Bucket.Length ? request.Path.Value[Bucket.Length..] : "";
        if (await Intercept(request, key) is { } error)
        {
            await FailAsync(response, error);
        }
        else if (request.Method == "POST")
        {
            Key = $"key-of-{(await request.ReadFormAsync())["WebIdentityToken"]}";
            await response.WriteAsync($"""
                <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
                <AccessKeyId>{Key}</AccessKeyId><SecretAccessKey>hunter2</SecretAccessKey><SessionToken>session</SessionToken>
                <Expiration>{DateTime.UtcNow.AddDays(1):O}</Expiration>
                </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
                """);
        }
        else if (!$"{request.Headers.Authorization}".Contains($"Credential={Key}/", StringComparison.Ordinal))
        {
            await FailAsync(response, "403 InvalidAccessKeyId");
        }
        else if (key.Length == 0)
        {
            IEnumerable<string> found = Objects.Where(each => each.Key.StartsWith($"{request.Query["prefix"]}", StringComparison.Ordinal))
                .OrderBy(each => each.Key, StringComparer.Ordinal)
                .Select(each => $"<Contents><Key>{each.Key}</Key><Size>{each.Value.Length}</Size><ETag>{ETagOf(each.Value)}</ETag></Contents>");
            await response.WriteAsync($"<ListBucketResult>{string.Concat(found)}</ListBucketResult>");
        }
        else
        {
            await AnswerForObjectAsync(request, response, key);
        }
    }

    private async Task AnswerForObjectAsync(HttpRequest request, HttpResponse response, string key)
    {
        if (request.Method == "PUT")
        {
            byte[] content = new byte[request.ContentLength!.Value];
            await request.Body.ReadExactlyAsync(content);
            Objects[key] = content;
        }
        else if (request.Method == "DELETE")
        {
            Objects.TryRemove(key, out _);
        }
        else if (!Objects.TryGetValue(key, out byte[]? bytes))
        {
            await FailAsync(response, "404 NoSuchKey");
        }
        else if (new RequestHeaders(request.Headers).Range?.Ranges.Single() is { From: { } from, To: { } to })
        {
            response.StatusCode = 206;
            await response.Body.WriteAsync(bytes.AsMemory((int)from..(int)Math.Min(to + 1, bytes.Length)));
        }
        else
        {
            (response.ContentLength, response.Headers.ETag) = (bytes.Length, ETagOf(bytes));
        }
    }
}
