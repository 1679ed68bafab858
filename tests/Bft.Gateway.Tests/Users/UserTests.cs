using System.Security.Cryptography;
using System.Text;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Gateway.Tests;

public sealed class UserTests
{
    /// <summary>The hash of "secret", with the fewest iterations that a file may have.</summary>
    internal static PasswordHash Secret { get; } =
        new(10_000, new byte[16], Rfc2898DeriveBytes.Pbkdf2("secret"u8, new byte[16], 10_000, HashAlgorithmName.SHA256, 32));

    [Fact]
    public void A_hash_survives_as_text_and_matches_its_password()
    {
        string text = PasswordHash.Of("secret"u8).ToString();

        Assert.StartsWith("pbkdf2-sha256:600000:", text, StringComparison.Ordinal);
        Assert.True(PasswordHash.Parse(text)!.Matches("secret"u8));
    }

    [Fact]
    public void A_hash_that_is_weak_or_too_slow_is_refused() => Assert.All(
        [Secret with { Iterations = 9_999 }, Secret with { Iterations = 10_000_001 }, Secret with { Salt = new byte[8] }, Secret with { Hash = [1] }],
        hash => Assert.Null(PasswordHash.Parse(hash.ToString())));

    [Fact]
    public async Task Only_the_right_name_and_password_give_a_user_also_after_a_first_success()
    {
        UserFile file = UserFile.Parse($"users: [{{name: app, password: '{Secret}'}}]", "users.yaml");

        Assert.Equal("app", (await LogInAsync("app", "secret"))?.Name);
        Assert.Null(await LogInAsync("app", "wrong"));
        Assert.Null(await LogInAsync("nobody", "secret"));
        Assert.Null(await LogInAsync(null, "secret"));
        Assert.Equal("app", (await LogInAsync("app", "secret"))?.Name);

        Task<User?> LogInAsync(string? name, string password) => file.AuthenticateAsync(name, Encoding.UTF8.GetBytes(password), default);
    }

    [Theory]
    [InlineData("{name: a, password: secret}", "must be a hash")]
    [InlineData("{name: 'a:b', password: 'HASH'}", "contains a colon")]
    [InlineData("{name: a, password: 'HASH'}, {name: a, password: 'HASH'}", "appears twice")]
    [InlineData("{name: a, password: 'HASH', read: ['rates/#']}", "not an MQTT filter")]
    [InlineData("{name: a, password: 'HASH', publish: ['a*b']}", "is not a topic")]
    public void A_faulty_file_says_what_is_wrong(string users, string fault)
    {
        string text = $"users: [{users.Replace("HASH", Secret.ToString(), StringComparison.Ordinal)}]";

        Assert.Contains(fault, Assert.Throws<ClusterFileException>(() => UserFile.Parse(text, "users.yaml")).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("rates", true, false)]
    [InlineData("rates/eur", false, false)]
    [InlineData("inbox/bob", false, true)]
    [InlineData("inbox", false, false)]
    public void A_pattern_is_a_whole_topic_or_a_prefix(string topic, bool mayPublish, bool mayRead)
    {
        User user = new("app", Publish: ["rates"], Read: ["inbox/*"]);

        Assert.Equal((mayPublish, mayRead), (user.MayPublish(new Topic(topic)), user.MayRead(new Topic(topic))));
    }
}
