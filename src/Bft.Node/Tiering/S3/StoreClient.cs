using Amazon;
using Amazon.Runtime;
using Amazon.S3;

namespace Bft.Node;

/// <summary>The SDK's client for one version of the settings and secrets. It outlives a reload until its calls have ended.</summary>
internal sealed class StoreClient : IDisposable
{
    private readonly StoreConnections _connections;
    private int _users = 1;

    /// <summary>Sends no request yet.</summary>
    public StoreClient(TieringFile settings, AWSCredentials? credentials)
    {
        _connections = new StoreConnections(settings.CaFile);
        Role = credentials as WebIdentityRole;
        AmazonS3Config config = new()
        {
            ForcePathStyle = settings.IsPathStyle,

            // The default adds a CRC trailer that several compatible stores refuse. Uploads carry Content-MD5 instead.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,

            // This mode repeats throttled requests (503 SlowDown) and transient failures, with back-off and jitter.
            RetryMode = RequestRetryMode.Standard,
            MaxErrorRetry = 2,
            HttpClientFactory = _connections,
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

        S3 = credentials is null ? new AmazonS3Client(config) : new AmazonS3Client(credentials, config);
    }

    public AmazonS3Client S3 { get; }

    /// <summary>Null if the credentials are of another kind.</summary>
    public WebIdentityRole? Role { get; }

    /// <summary>Adds a user, who disposes the client once.</summary>
    public StoreClient Share()
    {
        Interlocked.Increment(ref _users);
        return this;
    }

    public void Dispose()
    {
        if (Interlocked.Decrement(ref _users) == 0)
        {
            S3.Dispose();
            _connections.Dispose();
        }
    }
}
