using System.Collections.Concurrent;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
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
    [Trait("Category", "Long")]
    public async Task Four_organisations_form_a_cluster_and_no_private_key_leaves_its_folder()
    {
        List<string> output = await RunAllAsync(_page.Blocks.Where(Runs));
        string[] ids = [.. Regex.Matches(string.Concat(output), "Cluster id: [0-9a-f]{64}").Select(match => match.Value)];
        Assert.Equal(Enumerable.Repeat(ids[0], 1 + Parties.Length), ids);
        Assert.Contains(output, text => text.Contains("hello from alice", StringComparison.Ordinal));
        Assert.Contains(output, text => Regex.IsMatch(text, "order 0:0 .* came before order 1:0 .*witness-orderer@d"));
        AssertEachKeyIsInOneFile();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Organisations_add_rotate_and_remove_clients_under_load_with_a_witness_down_and_across_a_change_of_committee()
    {
        await RunAllAsync(_page.Blocks.Where(Runs).SkipLast(1));
        await AsAsync("b", "bft client add bob");
        using Ed25519Signer key = new(new byte[Ed25519Signer.SeedLength]);
        byte[] proof = new byte[Signature.Length];
        DirectoryClient.Sign("load@c", key, null).Proof.CopyTo(proof);
        await AsAsync("c", $$"""
            echo '{name: load, key: "{{key.PublicKey}}", proof: "c:{{Convert.ToBase64String(proof)}}"}' | bft client add --from -
            bft topic add c/load --publish load --read load
            """);
        ConcurrentQueue<ClientNotice> notices = new();
        await using BftClient unrelated = BftClient.Connect(
            new() { Cluster = ClusterFile.Load(_directory["public/cluster.yaml"]), Identity = key, OnNotice = notices.Enqueue });
        using CancellationTokenSource stop = new();
        Task load = PublishAsync(unrelated, stop.Token);

        await LifeOfAClientAsync("first");
        Assert.Empty(notices.OfType<WitnessLost>());

        await AsAsync("d", "kill -9 $(cat witness.pid)");
        await LifeOfAClientAsync("second");
        await AsAsync("d", """
            bft witness rotate --key witness --quiet > /tmp/bft-public/next
            bft node --key witness >> witness.log 2>&1 &
            echo $! > witness.pid
            until grep -q 'second@a' witness.log; do sleep 0.2; done
            bft committee propose --rotate 3=$(cat /tmp/bft-public/next) --key witness --out change.bft
            install -m 644 change.bft /tmp/bft-public/
            """);
        Assert.All(notices.OfType<WitnessLost>(), lost => Assert.Equal(3, lost.Witness.Value));

        await LifeOfAClientAsync("third", async () =>
        {
            await Task.WhenAll(
                Parties[..3].Select(
                    party => AsAsync(party, "bft committee approve /tmp/bft-public/change.bft --key witness --yes")));
            await AsAsync("c", "bft committee status --wait 60s --key witness; kill -9 $(cat witness.pid)");
        });
        Assert.Single(notices.OfType<CommitteeChanged>());
        await stop.CancelAsync();
        await load.WaitAsync(TimeSpan.FromMinutes(1));
    }

    public void Dispose()
    {
        // The tutorial stops its processes and removes these files, unless it failed before that.
        foreach (string file in Directory.GetFiles(_directory.Root, "*.pid", SearchOption.AllDirectories))
        {
            _ = OutsideProgram.ErrorOf("bash", "-c", $"kill -9 $(cat {file})");
        }

        _directory.Dispose();
    }

    internal static bool Runs(Block block) =>
        block is { IsRun: true, Page: "docs/getting-started.md", Section: "Four organisations" };

    private static string[] AsUser(int user) => [$"--reuid={user}", $"--regid={user}", "--clear-groups"];

    private async Task<List<string>> RunAllAsync(IEnumerable<Block> blocks)
    {
        CreateFolders();
        List<string> output = [];

        foreach (Block block in blocks)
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

        return output;
    }

    private static async Task PublishAsync(BftClient client, CancellationToken stop)
    {
        await using Publisher publisher = await client.OpenPublisherAsync("c/load", cancellationToken: CancellationToken.None);
        while (!stop.IsCancellationRequested)
        {
            await Task.WhenAll(
                Enumerable.Range(0, 100).Select(_ => publisher.PublishAsync("load", CancellationToken.None).AsTask()));
            await Task.Delay(50, CancellationToken.None);
        }
    }

    private async Task LifeOfAClientAsync(string name, Func<Task>? afterRotation = null)
    {
        string Refused(string key) => $"bft publish a/{name} -i {key} -m late && exit 1 || [ $? = 10 ]";
        await AsAsync(
            "alice", $"for i in 1 2; do bft identity {name}@a --out {name}$i > entry; install -m 644 entry /tmp/bft-public/{name}$i; done");
        await AsAsync(
            "a", $"bft client add --from /tmp/bft-public/{name}1; bft topic add a/{name} --publish {name} --read bob@b");
        await AsAsync("alice", $"bft publish a/{name} -i {name}1 -m one");
        await AsAsync("a", $"bft client rotate --from /tmp/bft-public/{name}2");
        await (afterRotation?.Invoke() ?? Task.CompletedTask);
        await AsAsync("alice", $"{Refused($"{name}1")}\nbft publish a/{name} -i {name}2 -m two");
        await AsAsync("a", $"bft client remove {name} --yes");
        await AsAsync("alice", Refused($"{name}2"));
        string read = await AsAsync("b", $"bft subscribe a/{name} -i bob --until-end");
        Assert.Equal([$"{name}@a 0:0  one", $"{name}@a 0:0  two"],
            read.Split('\n').Where(line => line.Contains('@', StringComparison.Ordinal)).Order());
    }

    private Task<string> AsAsync(string party, string commands) => RunAsync(
        party, new Block(nameof(FourOrganisationsTests), 0, "", "sh", "",
            $"export BFT_CLUSTER=cluster.yaml BFT_IDENTITY=witness/admin\n{commands}\n"));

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
        Assert.Equal((4 * 4) + 1, keys.Length);
        foreach (string key in keys)
        {
            string secret = Regex.Match(texts[key], "[0-9A-Za-z+/]{64}").Value;
            Assert.Equal([key], texts.Keys.Where(path => texts[path].Contains(secret, StringComparison.Ordinal)));
        }
    }
}
