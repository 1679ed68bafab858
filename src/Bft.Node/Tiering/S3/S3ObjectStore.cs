using System.Net;
using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.S3.Model;
using Bft.Configuration;
using Bft.Storage;

namespace Bft.Node;

/// <summary>A bucket or prefix in Amazon S3 or a compatible store.</summary>
/// <remarks>
/// A segment is far below the 5 GiB that one PUT may have. No multipart upload is used, so none can be left behind.
/// </remarks>
internal sealed class S3ObjectStore : IObjectStore, IDisposable
{
    /// <summary>A call is given up when it has made no progress for this long.</summary>
    public const int StallSeconds = 10;

    /// <summary>A store answers an upload only when it has made the whole object durable.</summary>
    public const int UploadStallSeconds = 30;

    /// <summary>What the store may send in one call beside an object's bytes. A page of a listing has about 1 MiB.</summary>
    private const int AnswerBytesMax = 16 << 20;

    private const int SlowBytesPerSecond = 1 << 20;

    private const string ReadRights = "s3:GetObject, and s3:ListBucket to learn that an object is missing";

    private static readonly Operation Write = new("write", "s3:PutObject", UploadStallSeconds);
    private static readonly Operation Check = new("check", ReadRights);
    private static readonly Operation Read = new("read", ReadRights);
    private static readonly Operation Delete = new("delete", "s3:DeleteObject");
    private static readonly Operation List = new("list", "s3:ListBucket");

    private readonly TieringFile _settings;
    private readonly CancellationToken _stopping;
    private readonly Lock _lock = new();
    private StoreClient? _client;
    private long _bytesRead;
    private volatile bool _isSlow;

    /// <summary>Sends no request yet.</summary>
    /// <exception cref="ClusterFileException">The CA file is unreadable or invalid.</exception>
    public S3ObjectStore(TieringFile settings, AWSCredentials? credentials, CancellationToken stopping)
    {
        (_settings, _stopping) = (settings, stopping);
        _client = new StoreClient(settings, credentials);
    }

    public string Location => _settings.Location;

    /// <summary>The most keys in one page of a listing. S3 allows 1,000.</summary>
    public int PageSize { get; init; } = 1000;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    public bool IsSlow => _isSlow;

    /// <summary>Grows while any object is being downloaded.</summary>
    public long BytesRead => Volatile.Read(ref _bytesRead);

    public Task PutAsync(string key, Stream content, byte[] md5) => CallAsync(Write, key, 0, (s3, timeout) =>
        s3.PutObjectAsync(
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

    public Task<StoredObject?> FindAsync(string key) => CallAsync(Check, key, 0, async (s3, timeout) =>
    {
        try
        {
            GetObjectMetadataResponse found =
                await s3.GetObjectMetadataAsync(_settings.Bucket, _settings.Prefix + key, timeout).ConfigureAwait(false);
            return new StoredObject(key, found.ContentLength, Unquoted(found.ETag));
        }
        catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.NotFound)
        {
            return null;
        }
        catch (AmazonS3Exception error) when (IsDenied(error))
        {
            await ThrowUnlessMissingAsync(s3, key, error, timeout).ConfigureAwait(false);
            return null;
        }
    });

    public Task<int?> ReadAsync(string key, long offset, Memory<byte> destination) => ReadPieces(key, offset, [destination])[0];

    public Task<int?>[] ReadPieces(string key, long offset, Memory<byte>[] pieces)
    {
        TaskCompletionSource<int?>[] arrivals =
            [.. pieces.Select(_ => new TaskCompletionSource<int?>(TaskCreationOptions.RunContinuationsAsynchronously))];
        int length = pieces.Sum(piece => piece.Length);
        _ = CallAsync(Read, key, length, ReadAllAsync).ContinueWith(
            call => Array.ForEach(arrivals, arrival => arrival.TrySetFromTask(call)), TaskScheduler.Default);
        return [.. arrivals.Select(arrival => arrival.Task)];

        // It returns the result of the pieces that have none of their own.
        async Task<int?> ReadAllAsync(AmazonS3Client s3, CancellationToken timeout)
        {
            try
            {
                GetObjectRequest request = new()
                {
                    BucketName = _settings.Bucket,
                    Key = _settings.Prefix + key,
                    ByteRange = new ByteRange(offset, offset + length - 1),
                };
                using GetObjectResponse response = await s3.GetObjectAsync(request, timeout).ConfigureAwait(false);
                if (response.Headers.ContentType?.StartsWith("text/html", StringComparison.OrdinalIgnoreCase) == true)
                {
                    // Its bytes would count as damage.
                    throw new IOException("It answered with a web page. A proxy may be answering in place of the store.");
                }

                if (offset > 0 && response.HttpStatusCode != HttpStatusCode.PartialContent)
                {
                    throw new IOException("The store ignores the Range header.");
                }

                for (int i = 0; i < pieces.Length - 1; i++)
                {
                    arrivals[i].SetResult(await FillAsync(pieces[i], response.ResponseStream, timeout).ConfigureAwait(false));
                }

                return await FillAsync(pieces[^1], response.ResponseStream, timeout).ConfigureAwait(false);
            }
            catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
            {
                return null;
            }
            catch (AmazonS3Exception error) when (error.StatusCode == HttpStatusCode.RequestedRangeNotSatisfiable)
            {
                return 0;
            }
            catch (AmazonS3Exception error) when (IsDenied(error))
            {
                await ThrowUnlessMissingAsync(s3, key, error, timeout).ConfigureAwait(false);
                return null;
            }
        }
    }

    public Task DeleteAsync(string key) => CallAsync(Delete, key, 0, async (s3, timeout) =>
    {
        try
        {
            return await s3.DeleteObjectAsync(_settings.Bucket, _settings.Prefix + key, timeout).ConfigureAwait(false);
        }
        catch (AmazonS3Exception error) when (error.ErrorCode == "NoSuchKey")
        {
            // S3 reports success, but some compatible stores do not.
            return null;
        }
    });

    public Task<(IReadOnlyList<StoredObject> Objects, string? Next)> ListAsync(string prefix, string? token) =>
        CallAsync<(IReadOnlyList<StoredObject>, string?)>(List, prefix, 0, async (s3, timeout) =>
        {
            ListObjectsV2Request request = new()
            {
                BucketName = _settings.Bucket,
                Prefix = _settings.Prefix + prefix,
                ContinuationToken = token,
                MaxKeys = PageSize,
            };
            ListObjectsV2Response page = await s3.ListObjectsV2Async(request, timeout).ConfigureAwait(false);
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

    /// <summary>Makes later calls with new settings and secrets for the same <see cref="Location"/>.</summary>
    /// <exception cref="ClusterFileException">The CA file is unreadable or invalid. Nothing has changed.</exception>
    public void Reload(TieringFile settings, AWSCredentials? credentials)
    {
        lock (_lock)
        {
            if (_client is { } before)
            {
                if (before.Role is { } earlier)
                {
                    (credentials as WebIdentityRole)?.Continue(earlier);
                }

                _client = new StoreClient(settings, credentials);
                before.Dispose();
            }
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _client?.Dispose();
            _client = null;
        }
    }

    public static string Describe(Exception error) => Shortened(error switch
    {
        AmazonServiceException { StatusCode: >= HttpStatusCode.Continue, ErrorCode: null or "" } bare =>
            $"it answered {(int)bare.StatusCode} {bare.StatusCode}",
        AmazonServiceException { StatusCode: >= HttpStatusCode.Continue } refusal =>
            $"it answered {(int)refusal.StatusCode} {refusal.ErrorCode}: {refusal.Message}",
        _ when error.GetBaseException() is SocketException { SocketErrorCode: SocketError.Shutdown or SocketError.ConnectionReset } cut =>
            $"it closed the connection during the request ({cut.Message}). A store or proxy may do that to refuse an "
            + "upload, so check its log, its quota and its limit on the size of a request",
        _ => error.GetBaseException().Message,
    });

    /// <summary>The store chooses the words, which go into one line of the log.</summary>
    private static string Shortened(string text) => text[..Math.Min(text.Length, 1000)].ReplaceLineEndings(" ").TrimEnd('.');

    private static string Unquoted(string? eTag) => (eTag ?? "").Trim('"');

    /// <summary>The answer to HEAD has no body, so the SDK makes its code from the status.</summary>
    private static bool IsDenied(Exception error) =>
        error is AmazonS3Exception { StatusCode: HttpStatusCode.Forbidden, ErrorCode: "AccessDenied" or "Forbidden" };

    /// <summary>Stores differ in the status with which they protect a locked object.</summary>
    private static bool IsRefusal(Exception error) => error is AmazonS3Exception
    {
        StatusCode: HttpStatusCode.BadRequest or HttpStatusCode.Forbidden or HttpStatusCode.MethodNotAllowed
            or HttpStatusCode.Conflict or HttpStatusCode.Locked,
    };

    /// <summary>Some stores deny a missing object to credentials that may list only their prefix. A listing tells.</summary>
    private async Task ThrowUnlessMissingAsync(
        AmazonS3Client s3, string key, AmazonS3Exception denial, CancellationToken timeout)
    {
        ListObjectsV2Request request = new() { BucketName = _settings.Bucket, Prefix = _settings.Prefix + key, MaxKeys = 1 };
        try
        {
            if (await s3.ListObjectsV2Async(request, timeout).ConfigureAwait(false) is
                { IsTruncated: not true, S3Objects: null or [] })
            {
                return;
            }
        }
        catch (AmazonS3Exception)
        {
            // The first answer is the one to report.
        }

        ExceptionDispatchInfo.Throw(denial);
    }

    private async Task<int> FillAsync(Memory<byte> destination, Stream body, CancellationToken timeout)
    {
        (int total, long begun) = (0, Time.GetTimestamp());
        while (total < destination.Length
            && await body.ReadAsync(destination[total..], timeout).ConfigureAwait(false) is > 0 and int count)
        {
            total += count;
            Interlocked.Add(ref _bytesRead, count);
        }

        _isSlow = Time.GetElapsedTime(begun).TotalSeconds > Math.Max(1, (double)total / SlowBytesPerSecond);
        return total;
    }

    private StoreClient ShareClient()
    {
        lock (_lock)
        {
            return _client?.Share() ?? throw new ObjectStoreException($"Cannot use {Location}: the witness is stopping.");
        }
    }

    private async Task<T> CallAsync<T>(
        Operation operation, string key, long readBytes, Func<AmazonS3Client, CancellationToken, Task<T>> call)
    {
        if (!StoreWaiting.IsAllowed || operation == Read)
        {
            // The caller may be the core's thread, or hold the cache's lock.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }

        using StoreClient client = ShareClient();
        if (client.Role is { } role)
        {
            await role.EnsureValidAsync(_stopping).ConfigureAwait(false);
        }

        using StallTimeout timeout = new(operation.StallSeconds, readBytes + AnswerBytesMax, Time, _stopping);
        try
        {
            return await call(client.S3, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            if (error is AmazonS3Exception { StatusCode: HttpStatusCode.BadRequest or HttpStatusCode.Forbidden })
            {
                client.Role?.OnRejected();
            }

            // The SDK has no common base class for what a store's malformed answer makes it throw.
            string message = $"Cannot {operation.Verb} {Location}: {timeout.Reason ?? Describe(error)}."
                + (IsDenied(error) ? $" For {_settings.Prefix}{key}, the credentials need {operation.Rights}." : "")
                + (client.Role?.Failure is { } renewal ? $" {renewal}" : "");
            throw IsRefusal(error) ? new StoreRefusedException(message, error) : new ObjectStoreException(message, error);
        }
    }

    private sealed record Operation(string Verb, string Rights, int StallSeconds = StallSeconds);
}
