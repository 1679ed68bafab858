using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Threading.RateLimiting;
using Bft.Configuration;
using YamlDotNet.RepresentationModel;

namespace Bft.Gateway;

/// <summary>The users of a gateway, with their password hashes. Thread-safe.</summary>
internal sealed class UserFile
{
    /// <summary>A hash is slow on purpose, so wrong passwords get one processor at most.</summary>
    private static readonly ConcurrencyLimiter Hashing = new(new() { PermitLimit = 1, QueueLimit = int.MaxValue }); // bound: the connections

    private readonly Dictionary<string, (User User, PasswordHash Hash)> _users = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, byte[]> _proven = new(StringComparer.Ordinal); // bound: the users
    private readonly byte[] _key = RandomNumberGenerator.GetBytes(32);

    public IEnumerable<User> All => _users.Values.Select(entry => entry.User);

    /// <exception cref="ClusterFileException">The file is missing or invalid.</exception>
    public static UserFile Load(string path) => Parse(SettingsFile.Read(path, "docs/gateway.md shows how to write a users file."), path);

    /// <inheritdoc cref="Load"/>
    public static UserFile Parse(string text, string path)
    {
        StrictYaml yaml = new(path);
        YamlNode root = yaml.Root(text) ?? throw new ClusterFileException(path, 0, "the file is empty, but must have a list 'users'.");
        UserFile file = new();
        foreach (YamlNode node in yaml.Sequence(yaml.Fields(root, ["users"], "the users file").Required("users"), "users"))
        {
            YamlFields fields = yaml.Fields(node, ["name", "password", "publish", "read"], "a user");
            User user = new(yaml.Text(fields.Required("name")), Patterns(fields["publish"], "publish"), Patterns(fields["read"], "read"));
            PasswordHash hash = PasswordHash.Parse(yaml.Text(fields.Required("password")))
                ?? throw yaml.Fault(fields.Required("password"), "the password must be a hash. Make one with `bft gateway password`.");
            if (user.Name.Contains(':', StringComparison.Ordinal) || !file._users.TryAdd(user.Name, (user, hash)))
            {
                throw yaml.Fault(node, $"the name '{user.Name}' appears twice, or contains a colon.");
            }
        }

        return file;

        string[] Patterns(YamlNode? list, string key) => list is null ? [] : [.. yaml.Sequence(list, key).Select(item =>
            yaml.Text(item) is var pattern && pattern.AsSpan(..^1).Contains('*') || pattern.AsSpan().ContainsAny('#', '+')
                ? throw yaml.Fault(item, $"'{pattern}' is not a topic. Write a Bft topic's name, which may end in *, and not an MQTT filter.")
                : pattern)];
    }

    /// <summary>Returns null if the name or the password is wrong.</summary>
    public async Task<User?> AuthenticateAsync(string? name, byte[]? password, CancellationToken cancellationToken)
    {
        if (name is null || password is null)
        {
            return null;
        }

        (User? user, PasswordHash hash) = _users.TryGetValue(name, out (User, PasswordHash) found) ? found : (null!, PasswordHash.Decoy);
        byte[] quick = HMACSHA256.HashData(_key, password);
        if (IsProven())
        {
            return user;
        }

        using RateLimitLease permit = await Hashing.AcquireAsync(1, cancellationToken);
        if (!IsProven() && !await Task.Run(() => hash.Matches(password), CancellationToken.None))
        {
            return null;
        }

        _proven[name] = quick;
        return user;

        bool IsProven() => _proven.TryGetValue(name, out byte[]? known) && CryptographicOperations.FixedTimeEquals(known, quick);
    }
}
