using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Manual.Tests.Support;

namespace Bft.Manual.Tests;

/// <summary>Runs the commands of the four-organisation tutorial, as docs/getting-started.md has them.</summary>
/// <remarks>Each party has its own folder. When the tests run as root, each also has its own user.</remarks>
public sealed class FourOrganisationsTests : IDisposable
{
    private const int FirstUser = 61_001;
    private static readonly string[] Parties = ["a", "b", "c", "d", "alice"];

    private static readonly bool HasUsers = Environment.IsPrivilegedProcess && OutsideProgram.IsOnPath("setpriv")
        && OutsideProgram.ErrorOf("setpriv", [.. AsUser(FirstUser), "test", "-x", BftProcess.Program]) is null;

    private readonly TemporaryDirectory _directory = new();
    private readonly Terminal _terminal = new();
    private readonly Page _page = new("docs/getting-started.md");

    [Fact]
    public async Task Four_organisations_form_a_cluster_and_no_private_key_leaves_its_folder()
    {
        CreateFolders();
        List<string> output = [];

        foreach (Block block in _page.Blocks.Where(Runs))
        {
            string[] parties = block.Code.Split('\n')[0] switch
            {
                "# Each operator" => Parties[..4],
                "# Operator a" => ["a"],
                "# Alice" => ["alice"],
                "# Everybody" => Parties,
                string other => throw new InvalidDataException($"'{other}' does not say who runs the block."),
            };
            output.AddRange(await Task.WhenAll(parties.Select(party => RunAsync(party, block))));
        }

        string[] ids = [.. Regex.Matches(string.Concat(output), "Cluster id: [0-9a-f]{64}").Select(match => match.Value)];
        Assert.Equal(Enumerable.Repeat(ids[0], 1 + Parties.Length), ids);
        Assert.Contains(output, text => text.Contains("hello from alice", StringComparison.Ordinal));
        AssertEachKeyIsInOneFile();
    }

    public void Dispose()
    {
        // The tutorial stops its witnesses and removes these files, unless it failed before that.
        foreach (string file in Directory.GetFiles(_directory.Root, "witness.pid", SearchOption.AllDirectories))
        {
            _ = OutsideProgram.ErrorOf("bash", "-c", $"kill -9 $(cat {file})");
        }

        _directory.Dispose();
    }

    internal static bool Runs(Block block) => block is { IsRun: true, Page: "docs/getting-started.md", Section: "Four organisations" };

    private static string[] AsUser(int user) => [$"--reuid={user}", $"--regid={user}", "--clear-groups"];

    private void CreateFolders()
    {
        Assert.Null(OutsideProgram.ErrorOf("chmod", "1777", _directory.Root));
        foreach ((int index, string party) in Parties.Index())
        {
            string[] owner = HasUsers ? ["-o", $"{FirstUser + index}"] : [];
            Assert.Null(OutsideProgram.ErrorOf("install", ["-d", "-m", "700", .. owner, _directory[party]]));
        }
    }

    private Task<string> RunAsync(string party, Block block)
    {
        string? variables = _page.InlineCode.FirstOrDefault(code => code.StartsWith($"ORG={party} ", StringComparison.Ordinal));
        string code = block.Code.Replace("/tmp/bft-public", _directory["public"], StringComparison.Ordinal);
        string[] user = HasUsers ? ["setpriv", .. AsUser(FirstUser + Array.IndexOf(Parties, party))] : [];
        return _terminal.RunAsync(_directory[party], [block with { Code = $"{variables}\n{code}" }], user);
    }

    private void AssertEachKeyIsInOneFile()
    {
        // Lock files are empty, and cannot be opened while their process is still stopping.
        Dictionary<string, string> texts = Directory.GetFiles(_directory.Root, "*", SearchOption.AllDirectories)
            .Where(path => new FileInfo(path).Length > 0)
            .ToDictionary(path => path, File.ReadAllText);
        string[] keys = [.. texts.Keys.Where(path => path.EndsWith(".key", StringComparison.Ordinal))];
        Assert.Equal((4 * 2) + 1, keys.Length);
        foreach (string key in keys)
        {
            string secret = Regex.Match(texts[key], "[0-9A-Za-z+/]{64}").Value;
            Assert.Equal([key], texts.Keys.Where(path => texts[path].Contains(secret, StringComparison.Ordinal)));
        }
    }
}
