using Amazon;
using Amazon.Runtime;
using Amazon.SecurityToken;
using Amazon.SecurityToken.Model;
using Bft.Configuration;
using Bft.Storage;

namespace Bft.Node;

/// <summary>Exchanges the token of a Kubernetes service account for a role's temporary credentials, and renews them.</summary>
/// <remarks>The SDK's own provider would use neither the store's timeouts nor its certificate authorities.</remarks>
internal sealed class WebIdentityRole(TieringFile settings, string roleArn, string tokenFile, Uri? service) : AWSCredentials
{
    private const int AnswerBytesMax = 1 << 20;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    /// <summary>Credentials are not used for longer than this, even if a wrong clock makes them look valid.</summary>
    private static readonly TimeSpan LifetimeMax = TimeSpan.FromHours(1);

    /// <summary>Credentials must still be valid when a request arrives.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private volatile ImmutableCredentials? _current;
    private volatile string? _failure;
    private Task _renewal = Task.CompletedTask;
    private DateTimeOffset _askedAt;
    private DateTimeOffset _renewAt;
    private DateTimeOffset _usableUntil;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Why the last renewal failed, or null. Calls do not see that while the old credentials look valid.</summary>
    public string? Failure => _failure;

    /// <summary>Returns the role that the standard variables name, or null.</summary>
    /// <exception cref="ClusterFileException">The address of the token service is invalid.</exception>
    public static WebIdentityRole? FromEnvironment(TieringFile settings)
    {
        if (StoreCredentials.Variable("AWS_ROLE_ARN") is not { } role
            || StoreCredentials.Variable("AWS_WEB_IDENTITY_TOKEN_FILE") is not { } token)
        {
            return null;
        }

        Uri? service = null;
        return StoreCredentials.Variable("AWS_ENDPOINT_URL_STS") is not { } address
            || (Uri.TryCreate(address, UriKind.Absolute, out service) && service is { Scheme: "https" or "http", UserInfo: "" })
                ? new WebIdentityRole(settings, role, token, service)
                : throw new ClusterFileException(
                    settings.Path, 0, "the variable AWS_ENDPOINT_URL_STS must be an address such as https://sts.example.");
    }

    /// <summary>Call <see cref="EnsureValidAsync"/> first.</summary>
    public override ImmutableCredentials GetCredentials() => _current!;

    /// <summary>Renews the credentials in the background after half their life, and waits only if they have expired.</summary>
    /// <exception cref="ObjectStoreException">There are no valid credentials.</exception>
    public Task EnsureValidAsync(CancellationToken stopping)
    {
        lock (_lock)
        {
            DateTimeOffset now = Time.GetUtcNow();
            if (_renewal.IsCompleted && (now >= _renewAt || now >= _usableUntil))
            {
                (_askedAt, _renewAt) = (now, now + RetryInterval);
                _renewal = Task.Run(() => RenewAsync(stopping), CancellationToken.None);
            }

            return now < _usableUntil ? Task.CompletedTask : _renewal;
        }
    }

    /// <summary>Takes the credentials of the role before a reload, so that the token service need not answer just then.</summary>
    /// <exception cref="ClusterFileException">The token is unreadable, so the next renewal would fail.</exception>
    public void Continue(WebIdentityRole earlier)
    {
        ReadToken();
        lock (earlier._lock)
        {
            (_current, _renewAt, _usableUntil, _askedAt) = (earlier._current, earlier._renewAt, earlier._usableUntil, earlier._askedAt);
        }
    }

    /// <summary>Renews the credentials soon, because the store no longer takes them.</summary>
    public void OnRejected()
    {
        lock (_lock)
        {
            _renewAt = _askedAt + RetryInterval;
        }
    }

    private string ReadToken() => SettingsFile.Read(tokenFile, "Check AWS_WEB_IDENTITY_TOKEN_FILE.").Trim();

    private async Task RenewAsync(CancellationToken stopping)
    {
        using StallTimeout timeout = new(S3ObjectStore.StallSeconds, AnswerBytesMax, TimeProvider.System, stopping);
        try
        {
            Credentials granted = await AssumeAsync(timeout.Token).ConfigureAwait(false);
            lock (_lock)
            {
                DateTimeOffset now = Time.GetUtcNow();
                TimeSpan left = granted.Expiration!.Value.ToUniversalTime() - now.UtcDateTime;
                left = left < LifetimeMax ? left : LifetimeMax;
                _current = new ImmutableCredentials(granted.AccessKeyId, granted.SecretAccessKey, granted.SessionToken);
                (_renewAt, _usableUntil) = (now + (left / 2), now + left - Margin);
                _failure = null;
            }
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            string reason = timeout.Reason ?? S3ObjectStore.Describe(error);
            _failure = $"Cannot assume the role {roleArn} at the token service: {reason}.";
            throw new ObjectStoreException(_failure, error);
        }
    }

    private async Task<Credentials> AssumeAsync(CancellationToken cancellationToken)
    {
        // The kubelet replaces the token before it expires, so it is read each time.
        AssumeRoleWithWebIdentityRequest request = new()
        {
            RoleArn = roleArn,
            RoleSessionName = StoreCredentials.Variable("AWS_ROLE_SESSION_NAME") ?? "bft-witness",
            WebIdentityToken = ReadToken(),
        };

        // Amazon's service has a public certificate, also if the store has not.
        using StoreConnections connections = new(service is null ? null : settings.CaFile);
        AmazonSecurityTokenServiceConfig config = new()
        {
            HttpClientFactory = connections,
            RetryMode = RequestRetryMode.Standard,
            MaxErrorRetry = 2,
            IgnoreConfiguredEndpointUrls = true,
        };
        string region = StoreCredentials.Variable("AWS_REGION") ?? settings.Region;
        if (service is null)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        }
        else
        {
            config.ServiceURL = service.AbsoluteUri;
            config.AuthenticationRegion = region;
        }

        using AmazonSecurityTokenServiceClient client = new(new AnonymousAWSCredentials(), config);
        return (await client.AssumeRoleWithWebIdentityAsync(request, cancellationToken).ConfigureAwait(false)).Credentials
            is { AccessKeyId: not null, SecretAccessKey: not null, Expiration: not null } granted
                ? granted
                : throw new InvalidDataException("its answer has no credentials");
    }
}
