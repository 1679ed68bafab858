using System.Diagnostics;

namespace Bft.Messaging.Tests;

[Trait("Category", "Long")]
public sealed class SampleTests
{
    [Theory]
    [InlineData("price-feed", "Bob reads eur/usd = 1.09 from alice.\nCarol's table has 2 rows.")]
    [InlineData("release-feed", "The real download is accepted.\nA changed download is refused.")]
    [InlineData("request-reply", "Two responders agree on PING.")]
    [InlineData("work-queue", "broken.png is a dead letter.")]
    [InlineData("documents", "Bob decrypts a document from alice: The price is 7 million.\nAlice has a receipt")]
    public async Task The_sample_runs(string name, string expected)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(3));
        using Process sample = Process.Start(new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, "Bft.Samples"), [name]) { RedirectStandardOutput = true })!;
        await using CancellationTokenRegistration kill = limit.Token.Register(sample.Kill);

        string output = await sample.StandardOutput.ReadToEndAsync(limit.Token);
        await sample.WaitForExitAsync(limit.Token);

        Assert.Contains(expected, output, StringComparison.Ordinal);
        Assert.Equal(0, sample.ExitCode);
    }
}
