using System.Diagnostics;
using System.Text.RegularExpressions;
using Bft.Cli.Processes;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;

namespace Bft.Cli.Tests.Commands;

/// <summary>Runs the commands of the four-organisation tutorial, as docs/getting-started.md has them.</summary>
/// <remarks>Each party has its own folder. When the tests run as root, each also has its own user.</remarks>
public sealed class TutorialTests : IDisposable
{
    private const int FirstUser = 61_001;
    private static readonly string[] Parties = ["a", "b", "c", "d", "alice"];

    private static readonly bool HasUsers = Environment.IsPrivilegedProcess && OutsideProgram.IsOnPath("setpriv")
        && OutsideProgram.ErrorOf("setpriv", [.. AsUser(FirstUser), "test", "-x", BftProcess.Program]) is null;

    private readonly TemporaryDirectory _directory = new();

    [Fact]
    public async Task Four_organisations_form_a_cluster_and_no_private_key_leaves_its_folder()
    {
        string tutorial = Tutorial();
        CreateFolders();
        List<string> output = [];

        foreach (Match block in Regex.Matches(tutorial, "```sh\n(?<script>.*?)```", RegexOptions.Singleline))
        {
            string script = block.Groups["script"].Value;
            string[] parties = script[..script.IndexOf('\n', StringComparison.Ordinal)] switch
            {
                "# Each operator" => Parties[..4],
                "# Operator a" => ["a"],
                "# Alice" => ["alice"],
                "# Everybody" => Parties,
                string other => throw new InvalidDataException($"'{other}' does not say who runs the block."),
            };
            output.AddRange(await Task.WhenAll(parties.Select(party => RunAsync(party, $"{VariablesOf(party, tutorial)}\n{script}"))));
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

    private static string[] AsUser(int user) => [$"--reuid={user}", $"--regid={user}", "--clear-groups"];

    private static string VariablesOf(string party, string tutorial) => Regex.Match(tutorial, $"`(ORG={party} [^`]*)`").Groups[1].Value;

    /// <summary>Returns the section, with ports and an exchange folder that no other test uses.</summary>
    private string Tutorial()
    {
        string page = File.ReadAllText(Path.Combine(Repository.Root, "docs", "getting-started.md"));
        string section = page.Split("\n## ").Single(part => part.StartsWith("Four organisations", StringComparison.Ordinal));
        int[] ports = FreePorts.Take(4);
        return Regex.Replace(section, "(?<=127.0.0.1:)750([0-3])", port => $"{ports[port.Value[^1] - '0']}")
            .Replace("/tmp/bft-public", _directory["public"], StringComparison.Ordinal);
    }

    private void CreateFolders()
    {
        Assert.Null(OutsideProgram.ErrorOf("chmod", "1777", _directory.Root));
        foreach ((int index, string party) in Parties.Index())
        {
            string[] owner = HasUsers ? ["-o", $"{FirstUser + index}"] : [];
            Assert.Null(OutsideProgram.ErrorOf("install", ["-d", "-m", "700", .. owner, _directory[party]]));
        }
    }

    private async Task<string> RunAsync(string party, string script)
    {
        string[] shell = ["bash", "-e", "-c", script];
        ProcessStartInfo start = BftProcess.StartInfo(
            HasUsers ? ["setpriv", .. AsUser(FirstUser + Array.IndexOf(Parties, party)), .. shell] : shell,
            ("HOME", _directory[party]),
            ("PATH", $"{AppContext.BaseDirectory}:{Environment.GetEnvironmentVariable("PATH")}"));
        start.FileName = "env";
        start.WorkingDirectory = _directory[party];
        using BftProcess process = BftProcess.Start(start);
        BftResult result = await process.EndAsync();
        Assert.True(result.ExitCode == 0, $"{party}: {script}\n{result}");
        return result.Output;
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
