using Bft.Cli.Clusters;
using Bft.Cli.Tests.Support;
using Bft.Configuration;

namespace Bft.Cli.Tests.Setup;

/// <summary>`bft witness init`, `bft init --from` and `bft check`.</summary>
[Trait("Category", "CI")]
public sealed class AssemblyTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly WitnessEntry[] _witnesses;

    public AssemblyTests() => _witnesses = [.. "abcd".Select(name => NewFiles.Create(_directory.Root, files =>
    {
        WitnessEntry witness = NewKeys.AddWitness(files, _directory[$"{name}"], name - 'a', new Uri($"https://127.0.0.1:{7000 + name}"));
        files.AddText(_directory[$"{name}/witness.yaml"], EntryFile.ToYaml(witness));
        return witness;
    }))];

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Assembling_writes_only_cluster_yaml_and_check_prints_its_id()
    {
        BftResult result = await RunAsync("""
            $BFT identity alice --out alice > alice.yaml
            bob=$($BFT identity bob --out bob | grep -o '[0-9a-f]\{64\}')
            $BFT init --from a --from b/witness.yaml --from c d --client-from alice.yaml --client bob=${bob^^} --out all --json
            $BFT check all --json
            """);

        Assert.True(result.ExitCode == 0, result.ToString());
        ClusterFile cluster = ClusterFile.Load(Assert.Single(Directory.GetFileSystemEntries(_directory["all"])));
        Assert.Equal(_witnesses, cluster.Witnesses);
        Assert.Equal([Client("bob"), Client("alice")], cluster.Clients);
        Assert.Equal(["cluster", "check"], result.Events.Select(line => line.GetProperty("event").GetString()));
        Assert.All(result.Events, line => Assert.Equal(cluster.Genesis.Cluster.ToString(), line.GetProperty("cluster").GetString()));

        ClientEntry Client(string name) =>
            new(name, NewKeys.PublicKeyIn(_directory[$"{name}/identity.key"], Storage.KeyPermissions.Strict));
    }

    [Theory]
    [InlineData("a b c", "needs 4 to 64 witnesses, but --from names 3")]
    [InlineData("a b c a", "a/witness.yaml gives the key")]
    [InlineData("a b c same-key", "same-key have the same key")]
    [InlineData("a b c same-pin", "same-pin have the same TLS pin")]
    [InlineData("a b c same-address", "same-address have the same address")]
    [InlineData("a b c d/witness.key", "contains a private key")]
    [InlineData("a b c d/tls.key", "contains a private key")]
    [InlineData("a b c with-key", "contains a private key")]
    [InlineData("a b c d/tls.pem", "has no 'key: value' lines")]
    [InlineData("a b c no-pin", "the required key 'pin' is missing")]
    [InlineData("a b c client", "--client-from")]
    [InlineData("a b c nowhere", "no such file")]
    public void Wrong_witness_files_are_refused_without_quoting_a_private_key(string names, string problem)
    {
        (WitnessEntry a, WitnessEntry d) = (_witnesses[0], _witnesses[3]);
        string seed = File.ReadAllText(_directory["d/witness.key"]);
        File.WriteAllText(_directory["same-key"], EntryFile.ToYaml(d with { Key = a.Key }));
        File.WriteAllText(_directory["same-pin"], EntryFile.ToYaml(d with { Pin = a.Pin }));
        File.WriteAllText(_directory["same-address"], EntryFile.ToYaml(d with { Address = a.Address }));
        File.WriteAllText(_directory["with-key"], $"{EntryFile.ToYaml(d)}# {seed}");
        File.WriteAllText(_directory["no-pin"], $"address: {d.Address}\nkey: {d.Key}");
        File.WriteAllText(_directory["client"], $"- name: alice\n  key: {d.Key}");

        (ExitCode code, string message) = Failures.Of(Assert.ThrowsAny<Exception>(
            () => new Members().AddWitnesses([.. names.Split(' ').Select(name => _directory[name])])));

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains(problem, message, StringComparison.Ordinal);
        Assert.DoesNotContain(seed.Trim()[^64..], message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("alice=1234", "not an Ed25519 public key")]
    [InlineData("alice=bft-ed25519-seed-v1 00", "was given a private key")]
    [InlineData("alice=WITNESS", "have the same key")]
    [InlineData("al\u001bice", @"'al\x1bice' is not a valid client name")]
    public void Wrong_clients_are_refused(string value, string problem)
    {
        Members members = new();
        members.AddWitnesses([.. "abcd".Select(name => _directory[$"{name}"])]);

        CommandException error = Assert.Throws<CommandException>(
            () => members.AddClient(value.Replace("WITNESS", _witnesses[0].Key.ToString(), StringComparison.Ordinal)));

        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("init --from a b c d --port 1", "--port cannot be used with --from")]
    [InlineData("init --from a b c d --witnesses 7", "--witnesses is 7, but --from names 4")]
    [InlineData("witness init --address 0.0.0.0:7400", "nobody can connect")]
    [InlineData("witness init --address 127.0.0.1:7400 --out a", "will not be overwritten")]
    [InlineData("check a/witness.yaml", "one witness's entry")]
    public async Task A_wrong_command_changes_nothing(string arguments, string problem)
    {
        string[] before = Entries();

        BftResult result = await RunAsync($"$BFT {arguments}");

        Assert.Equal((int)ExitCode.Usage, result.ExitCode);
        Assert.Contains(problem, result.Error, StringComparison.Ordinal);
        Assert.Equal(before, Entries());

        string[] Entries() => [.. Directory.GetFileSystemEntries(_directory.Root, "*", SearchOption.AllDirectories).Order()];
    }

    [Theory]
    [InlineData("news: {retainAge: 0d}", 0, "means no limit")]
    [InlineData("news.>: {}", 1, "is not a wildcard")]
    public async Task Check_prints_a_warning_and_fails_for_a_pattern_that_can_hardly_be_meant(string topic, int exitCode, string text)
    {
        ClusterMaker.Assemble(new ClusterFolder(_directory["cluster.yaml"]), "test", _witnesses, [], []);
        await File.AppendAllTextAsync(_directory["cluster.yaml"], $"  {topic}\n");

        BftResult result = await RunAsync("$BFT check --json --quiet");

        Assert.Equal(exitCode, result.ExitCode);
        Assert.Equal(exitCode == 0 ? "check" : "error", result.Events[0].GetProperty("event").GetString());
        Assert.Contains(text, result.Output, StringComparison.Ordinal);
        Assert.Contains(text, result.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Keys_can_be_created_below_a_setgid_directory_and_in_an_empty_open_one()
    {
        BftResult result = await RunAsync("""
            mkdir -m 2775 shared && cd shared && mkdir -m 755 mine
            $BFT init --quiet
            $BFT witness init --address 127.0.0.1:7400 --out mine --quiet
            stat -c %a mine; ls -A mine
            """);

        Assert.True(result is { ExitCode: 0, Output: "2700\ntls.key\ntls.pem\nwitness.key\nwitness.yaml\n" }, result.ToString());
    }

    [Fact]
    public async Task A_key_is_created_in_an_open_directory_only_with_relaxed_permissions()
    {
        BftResult result = await RunAsync("""
            mkdir -m 775 volume
            $BFT identity alice --out volume || echo "refused: $? $(ls -A volume)"
            BFT_KEY_PERMISSIONS=relaxed $BFT identity alice --out volume > /dev/null
            stat -c %a volume volume/identity.key
            """);

        Assert.True(result is { ExitCode: 0, Output: "refused: 1 \n775\n600\n" }, result.ToString());
    }

    private Task<BftResult> RunAsync(string script) => BftProcess.ShellAsync($"set -e; cd {_directory.Root}\n{script}");
}
