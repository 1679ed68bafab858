using System.Net;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;

namespace Bft.Storage.S3;

/// <summary>A bucket or prefix in Amazon S3 or a compatible store.</summary>
/// <remarks>
/// A segment is far below the 5 GiB that one PUT may have. No multipart upload is used, so none can be left behind.
/// </remarks>
internal sealed class S3ObjectStore : IObjectStore, IDisposable
{
    /// <summary>An upload is given up if it is slower than this.</summary>
    private const int BytesPerSecondMin = 128 * 1024;

    private static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(10);

    private readonly TieringFile _settings;
    private readonly CancellationToken _stopping;
    private readonly AmazonS3Client _client;

    /// <summary>Sends no request yet.</summary>
    public S3ObjectStore(TieringFile settings, AWSCredentials? credentials, CancellationToken stopping)
    {
        (_settings, _stopping) = (settings, stopping);
        AmazonS3Config config = new()
        {
            ForcePathStyle = settings.IsPathStyle,

            // The default adds a CRC trailer that several compatible stores refuse. Uploads carry Content-MD5 instead.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,

            // This mode repeats throttled requests (503 SlowDown) and transient failures, with back-off and jitter.
            RetryMode = RequestRetryMode.Standard,
            MaxErrorRetry = 2,
            HttpClientFactory = new Connections(),
            BufferSize = 256 * 1024,
            IgnoreConfiguredEndpointUrls = true,
        };
        if (settings.Endpoint is { } endpoint)
        {
            config.ServiceURL = endpoint.AbsoluteUri;
            config.AuthenticationRegion = settings.Region;
        }
        else
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(settings.Region);
        }

        _client = credentials is null ? new AmazonS3Client(config) : new AmazonS3Client(credentials, config);
        Location = $"s3://{settings.Bucket}/{settings.Prefix}"
            + (settings.Endpoint is null ? "" : $" at {settings.Endpoint.GetLeftPart(UriPartial.Authority)}");
    }

    public string Location { get; }

    /// <summary>The most keys in one page of a listing. S3 allows 1,000.</summary>
    public int PageSize { get; init; } = 1000;

    public Task PutAsync(string key, Stream content, byte[] md5) => CallAsync("write", content.Length, timeout =>
        _client.PutObjectAsync(
            new PutObjectRequest
            {
                BucketName = _settings.Bucket,
                Key = _settings.Prefix + key,
                InputStream = content,
                AutoCloseStream = false,
                MD5Digest = Convert.ToBase64String(md5),
                ContentType = "application/octet-stream",

                // Several compatible stores lack the aws-chunked encoding. With TLS, a second hash would add nothing.
                UseChunkEncoding = false,
                DisablePayloadSigning = _settings.Endpoint?.Scheme != "http",
            },
            timeout));

    public Task<StoredObject?> FindAsync(string key) => CallAsync("check", 0, async timeout =>
    {
        try
        {
            GetObjectMetadataResponse found =
                await _client.GetObjectMetadataAsync(_settings.Bucket, _settings.Prefix + key, timeout).ConfigureAwait(false);
            return new StoredObject(key, found.ContentLength, Unquoted(found.ETag));
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.NotFound)
        {
            return null;
        }
    });

    public Task<int?> ReadAsync(string key, long offset, Memory<byte> destination) => CallAsync<int?>("read", destination.Length, async timeout =>
    {
        try
        {
            GetObjectRequest request = new()
            {
                BucketName = _settings.Bucket,
                Key = _settings.Prefix + key,
                ByteRange = new ByteRange(offset, offset + destination.Length - 1),
            };
            using GetObjectResponse response = await _client.GetObjectAsync(request, timeout).ConfigureAwait(false);
            return offset > 0 && response.HttpStatusCode != HttpStatusCode.PartialContent
                ? throw new IOException("The store ignores the Range header.")
                : await response.ResponseStream
                    .ReadAtLeastAsync(destination, destination.Length, throwOnEndOfStream: false, timeout).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
        {
            return null;
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable)
        {
            return 0;
        }
    });

    public Task DeleteAsync(string key) => CallAsync("delete", 0, async timeout =>
    {
        try
        {
            return await _client.DeleteObjectAsync(_settings.Bucket, _settings.Prefix + key, timeout).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
        {
            // S3 reports success, but some compatible stores do not.
            return null;
        }
    });

    public Task<(IReadOnlyList<StoredObject> Objects, string? Next)> ListAsync(string prefix, string? token) =>
        CallAsync<(IReadOnlyList<StoredObject>, string?)>("list", 1 << 20, async timeout =>
        {
            ListObjectsV2Request request = new()
            {
                BucketName = _settings.Bucket,
                Prefix = _settings.Prefix + prefix,
                ContinuationToken = token,
                MaxKeys = PageSize,
            };
            ListObjectsV2Response page = await _client.ListObjectsV2Async(request, timeout).ConfigureAwait(false);
            StoredObject[] objects =
            [
                .. (page.S3Objects ?? []).Select(found =>
                    new StoredObject(found.Key[_settings.Prefix.Length..], found.Size ?? 0, Unquoted(found.ETag))),
            ];

            // A page may be short or empty although more follow.
            return page.IsTruncated != true ? (objects, null)
                : page.NextContinuationToken is { Length: > 0 } next && next != token ? (objects, next)
                : throw new IOException("The store gave no token for the next page of its listing.");
        });

    public void Dispose() => _client.Dispose();

    private static string Unquoted(string? eTag) => (eTag ?? "").Trim('"');

    private static string Describe(Exception error) => error switch
    {
        AmazonServiceException { StatusCode: >= HttpStatusCode.Continue } refusal =>
            $"it answered {(int)refusal.StatusCode} {refusal.ErrorCode}: {refusal.Message.TrimEnd('.')}",
        _ => error.GetBaseException().Message.TrimEnd('.'),
    };

    private async Task<T> CallAsync<T>(string action, long bytes, Func<CancellationToken, Task<T>> call)
    {
        if (!StoreWaiting.IsAllowed || action == "read")
        {
            // The caller may be the core's thread, or hold the cache's lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        TimeSpan limit = RequestTimeout + TimeSpan.FromSeconds(bytes / BytesPerSecondMin);
        using CancellationTokenSource timeout = CancellationTokenSource.CreateLinkedTokenSource(_stopping);
        timeout.CancelAfter(limit);
        try
        {
            return await call(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The SDK has no common base class for what a store's malformed answer makes it throw.
            string reason = timeout.IsCancellationRequested ? $"it did not answer within {limit.TotalSeconds:0} s" : Describe(error);
            throw new ObjectStoreException($"Cannot {action} {Location}: {reason}.", error);
        }
    }

    private sealed class Connections : HttpClientFactory
    {
        public override HttpClient CreateHttpClient(IClientConfig clientConfig) => new(new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            ActivityHeadersPropagator = null,
            ConnectTimeout = TimeSpan.FromSeconds(5),

            // A store's addresses change, and only a new connection looks its name up again.
            PooledConnectionLifetime = TimeSpan.FromMinutes(5),
        })
        {
            Timeout = Timeout.InfiniteTimeSpan,
        };

        public override bool UseSDKHttpClientCaching(IClientConfig clientConfig) => true;

        public override bool DisposeHttpClientsAfterUse(IClientConfig clientConfig) => false;
    }
}
