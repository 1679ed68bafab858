using System.Net;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Bft.Configuration;
using Bft.ServiceDefaults;
using Bft.Wire.Dialing;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway;

/// <summary>The present users and TLS certificate, which a reload replaces. Thread-safe.</summary>
internal sealed class Access
{
    private readonly GatewayOptions _options;
    private readonly ILogger _log;
    private volatile UserFile? _users;
    private volatile SslStreamCertificateContext? _certificate;
    private X509Certificate2? _outOfDate;

    public Access(GatewayOptions options, ILogger log) =>
        (_options, _log, _users, _certificate) = (options, log, options.Users, ContextOf(options.Certificates));

    /// <summary>Is called after the users were replaced.</summary>
    public Action Changed { get; set; } = () => { };

    public UserFile? Users => _users;

    public SslStreamCertificateContext? Certificate => _certificate;

    public DateTimeOffset? CertificateExpiry => _certificate?.TargetCertificate.NotAfter.ToUniversalTime();

    /// <summary>Reads a certificate with its key, followed by its chain.</summary>
    /// <exception cref="FormatException">The files cannot be used.</exception>
    public static X509Certificate2Collection LoadCertificates(string certificate, string key)
    {
        try
        {
            X509Certificate2Collection chain = [];
            chain.ImportFromPemFile(certificate);
            chain = [X509Certificate2.CreateFromPemFile(certificate, key), .. chain.Skip(1)];
            TrialHandshake.Run(new() { ServerCertificateContext = ContextOf(chain) }, PinnedChannel.PinOf(chain[0]));
            return chain;
        }
        catch (Exception error) when (error is CryptographicException or AuthenticationException or NotSupportedException
            or IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new FormatException(
                $"cannot use the certificate {certificate} with the key {key}: {error.GetBaseException().Message}", error);
        }
    }

    /// <summary>Returns why a connection may not log in, or null. Without a users file, its local user decides.</summary>
    public string? WhyRefused(IPEndPoint server, IPEndPoint client) =>
        _users is null && !_options.AllowsAnyLocalUser && PeerLogin.WhyRefused(server, client) is { } reason
            ? $"{reason} Start the gateway with --users, or with {PeerLogin.Option} to let every local user act with its key."
            : null;

    /// <summary>Returns null if the name or the password is wrong.</summary>
    public async Task<User?> AuthenticateAsync(string? name, byte[]? password, CancellationToken cancellationToken) =>
        _users is { } users ? await users.AuthenticateAsync(name, password, cancellationToken) : User.Anonymous;

    /// <summary>Returns a user's present rights, or null if there is no such user.</summary>
    public User? Find(string name) => _users is { } users ? users.Find(name) : User.Anonymous;

    /// <summary>Returns the present rights of one who has logged in, or null if that login is no longer valid.</summary>
    public User? Renew(User user) => Find(user.Name) is { } now && now.Password == user.Password ? now : null;

    /// <summary>Reads the files again if one has changed, or after a SIGHUP. What cannot be used stays as it was.</summary>
    /// <remarks>Only one task at a time may call it.</remarks>
    public bool ReloadIfChanged()
    {
        if (!(_options.Secrets?.HasChanged() == true | _options.Reload.TryTake()))
        {
            return false;
        }

        if (_options.UsersPath is { } path && Try([path], () => _users = UserFile.Load(path).After(_users!)))
        {
            Changed();
        }

        if (_options.CertificatePaths is var (certificate, key))
        {
            Try([certificate, key], () => _certificate = ContextOf(LoadCertificates(certificate, key)));
        }

        return true;
    }

    /// <summary>Reads the files again before the gateway listens. A standby has not looked at them while it waited.</summary>
    public void ReloadBeforeServing()
    {
        // The watch reports a change only at its second look, and a removed user could log in until then.
        if (_options.Secrets?.Differs == true)
        {
            _options.Reload.Set();
        }

        ReloadIfChanged();
    }

    /// <summary>Warns once of each certificate that is out of date. Only the task that reloads may call it.</summary>
    public void CheckDates()
    {
        DateTime now = _options.Time.GetUtcNow().UtcDateTime;
        if (_certificate?.TargetCertificate is { } own && own != _outOfDate
            && (now < own.NotBefore.ToUniversalTime() || now > own.NotAfter.ToUniversalTime()))
        {
            _outOfDate = own;
            _log.CertificateOutOfDate(own.NotBefore.ToUniversalTime(), own.NotAfter.ToUniversalTime());
        }
    }

    private static SslStreamCertificateContext? ContextOf(X509Certificate2Collection? chain) =>
        chain is null ? null : SslStreamCertificateContext.Create(chain[0], chain, offline: true);

    private bool Try(string[] paths, Action load)
    {
        try
        {
            SettingsFile.ThrowIfPipe(paths);
            load();
            _log.Reloaded(paths[0]);
            return true;
        }
        catch (Exception error) when (error is ClusterFileException or FormatException or CryptographicException)
        {
            _log.ReloadFailed(paths[0], error.Message);
            return false;
        }
    }
}
