using System.Security.Cryptography;
using System.Text;
using System.Threading.RateLimiting;
using Bft.Configuration;
using YamlDotNet.RepresentationModel;

namespace Bft.Gateway;

/// <summary>The users of a gateway, with their password hashes. Thread-safe.</summary>
internal sealed class UserFile
{
    private const int RefutedMax = 16;

    /// <summary>A hash is slow on purpose, so passwords get half of the processors at most.</summary>
    private static readonly ConcurrencyLimiter Hashing =
        new(new() { PermitLimit = Math.Max(1, Environment.ProcessorCount / 2), QueueLimit = int.MaxValue }); // bound: the users

    private static readonly byte[] Key = RandomNumberGenerator.GetBytes(32);

    private readonly Dictionary<string, Account> _users = new(StringComparer.Ordinal);
    private readonly Account _unknown = new(null, PasswordHash.Decoy);

    public IEnumerable<User> All => _users.Values.Select(account => account.User!);

    public User? Find(string name) => _users.GetValueOrDefault(name)?.User;

    /// <summary>Keeps what an earlier file has proven, so that a reload does not cost a slow hash for each user.</summary>
    public UserFile After(UserFile earlier)
    {
        foreach ((string name, Account account) in _users)
        {
            account.Proven = earlier.Find(name)?.Password == account.User!.Password ? earlier._users[name].Proven : null;
        }

        return this;
    }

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
            YamlFields fields = yaml.Fields(node, ["name", "password", "publish", "read", "impersonator", "operator"], "a user");
            User user = new(yaml.Text(fields.Required("name")), Patterns(fields["publish"], "publish"), Patterns(fields["read"], "read"))
            {
                IsImpersonator = Flag(fields["impersonator"], "impersonator"),
                IsOperator = Flag(fields["operator"], "operator"),
            };
            PasswordHash hash = PasswordHash.Parse(yaml.Text(fields.Required("password")))
                ?? throw yaml.Fault(fields.Required("password"), "the password must be a hash. Make one with `bft gateway password`.");
            if (user.Name.Contains(':', StringComparison.Ordinal) || !file._users.TryAdd(user.Name, new(user with { Password = hash.ToString() }, hash)))
            {
                throw yaml.Fault(node, $"the name '{user.Name}' appears twice, or contains a colon.");
            }
        }

        return file;

        bool Flag(YamlNode? flag, string key) => flag is not null && yaml.Text(flag) switch
        {
            "true" or "True" or "TRUE" => true,
            "false" or "False" or "FALSE" => false,
            _ => throw yaml.Fault(flag, $"{key} must be true or false."),
        };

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

        Account account = _users.GetValueOrDefault(name) ?? _unknown;
        byte[] quick = HMACSHA256.HashData(Key, (byte[])[.. Encoding.UTF8.GetBytes(name), 0, .. password]);
        if (IsProven())
        {
            return account.User;
        }

        // Each name has one place in the queue, so that devices with a wrong password do not keep other users waiting.
        await account.Checking.WaitAsync(cancellationToken);
        try
        {
            if (!IsProven() && !account.Refuted.Any(wrong => wrong.AsSpan().SequenceEqual(quick)))
            {
                using RateLimitLease permit = await Hashing.AcquireAsync(1, cancellationToken);
                account.OnChecked(quick, await Task.Run(() => account.Hash.Matches(password), CancellationToken.None));
            }

            return IsProven() ? account.User : null;
        }
        finally
        {
            account.Checking.Release();
        }

        bool IsProven() => account.Proven is { } known && CryptographicOperations.FixedTimeEquals(known, quick);
    }

    private sealed record Account(User? User, PasswordHash Hash)
    {
        public SemaphoreSlim Checking { get; } = new(1);

        /// <summary>A quick hash of the password, once the slow one has matched.</summary>
        public byte[]? Proven { get; set; }

        /// <summary>Those of the last wrong passwords, which a fleet with an old one would have checked again and again.</summary>
        public Queue<byte[]> Refuted { get; } = new(); // bound: RefutedMax

        public void OnChecked(byte[] quick, bool isRight)
        {
            if (isRight)
            {
                Proven = quick;
                return;
            }

            Refuted.Enqueue(quick);
            _ = Refuted.Count > RefutedMax && Refuted.TryDequeue(out _);
        }
    }
}
