using System.Text.Json;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Demo;

[Trait("Category", "CI")]
public sealed class KeptDemoTests(KeptDemo demo) : IClassFixture<KeptDemo>
{
    [Fact]
    public void Its_own_input_is_published_and_kept_on_request()
    {
        Assert.Equal(4, demo.End.GetProperty("messages").GetInt64());
        Assert.True(File.Exists(Path.Combine(demo.Folder, "cluster.yaml")));
        Assert.True(File.Exists(Path.Combine(demo.Folder, "mallory.evidence")));
    }

    [Fact]
    public async Task W10_a_publisher_that_the_demo_caught_is_listed_by_witnesses_started_again_and_the_exported_file_verifies()
    {
        using TemporaryDirectory temporary = new();
        string yaml = Path.Combine(demo.Folder, "cluster.yaml");

        // The demo has replaced witness 3.
        BftProcess[] witnesses = [.. Enumerable.Range(0, 5).Except([3]).Select(index => BftProcess.Start("node", "--cluster", yaml, "--index", $"{index}", "--stop-with-input"))];
        try
        {
            await Task.WhenAll(witnesses.Select(witness => witness.SeenAsync(" ready ")));

            BftResult result = await BftProcess.RunAsync("evidence", "--cluster", yaml, "--identity", "alice", "--timeout", "30s", "--json", "--out", temporary["proofs"]);
            BftResult text = await BftProcess.RunAsync("evidence", "--cluster", yaml, "--identity", "alice", "--timeout", "30s");
            BftResult quiet = await BftProcess.RunAsync("evidence", "--cluster", yaml, "--identity", "alice", "--timeout", "30s", "--quiet");

            Assert.Equal((int)ExitCode.Evidence, result.ExitCode);
            JsonElement piece = Assert.Single(result.Events, one => one.GetProperty("event").GetString() == "evidence");
            Assert.Equal("publisher", piece.GetProperty("role").GetString());
            Assert.Equal("mallory", piece.GetProperty("name").GetString());
            Assert.NotEqual(0, piece.GetProperty("heldBy").GetArrayLength());
            Assert.Equal(4, result.Events[^1].GetProperty("answering").GetInt32());
            BftResult verified = await BftProcess.RunAsync("verify", piece.GetProperty("file").GetString()!, "--cluster", yaml);
            Assert.True(verified.ExitCode == 0, verified.ToString());
            Assert.Contains("mallory", text.Output, StringComparison.Ordinal);
            Assert.Contains("1 proven fault; 4 of 4", text.Output, StringComparison.Ordinal);
            Assert.Contains("mallory", quiet.Output, StringComparison.Ordinal);

            // The doctor names the publisher until it is removed.
            string[] doctor = ["doctor", "--cluster", yaml, "--identity", "alice"];
            Assert.Matches(@"mallory.*\[evidence\]", (await BftProcess.RunAsync(doctor)).Output);
            string without = Regex.Replace(await File.ReadAllTextAsync(yaml), @"  - name: ""mallory""\n.*\n|, ""mallory""", "");
            await File.WriteAllTextAsync(yaml, without);
            Assert.DoesNotContain("[evidence]", (await BftProcess.RunAsync(doctor)).Output, StringComparison.Ordinal);
        }
        finally
        {
            Array.ForEach(witnesses, witness => witness.Dispose());
        }
    }
}

/// <summary>One run of <c>bft demo --keep</c> with four lines of input.</summary>
public sealed class KeptDemo : IAsyncLifetime
{
    private readonly string _root = Directory.CreateTempSubdirectory("bft-kept-").FullName;

    /// <summary>The demo's last event.</summary>
    public JsonElement End { get; private set; }

    public string Folder => End.GetProperty("folder").GetString()!;

    public async ValueTask InitializeAsync()
    {
        string input = Path.Combine(_root, "input");
        await File.WriteAllTextAsync(input, "one\n\ntwo\r\nthree");
        BftResult result = await BftProcess.RunAsync(default, ["demo", "--input", input, "--keep", "--json"], ("TMPDIR", _root));
        Assert.True(result.ExitCode == 0, result.ToString());
        End = result.Events[^1];
    }

    public ValueTask DisposeAsync()
    {
        Directory.Delete(_root, recursive: true);
        return ValueTask.CompletedTask;
    }
}
