using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Compatibility.Tests;

/// <summary>Runs the runbooks of docs/committee.md and docs/operations.md one after another on one cluster.</summary>
/// <remarks>After each one, all members must serve, reach one another, and agree with `bft check` on the addresses and pins.</remarks>
public sealed class RunbookTests : IAsyncLifetime
{
    private readonly ProcessCluster _cluster = new(TimeSpan.FromMinutes(20));
    private int _published;

    private Operators Operators => field ??= new Operators(_cluster);

    private ClusterFolder Folder => _cluster.Folder;

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_witness_with_a_rotated_key_replaces_its_TLS_key_and_moves()
    {
        await RotateKeyAsync(3);
        await ReplaceTlsKeyAsync(3);
        await MoveAsync(3);
        await AllIsWellAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task All_runbooks_work_one_after_another()
    {
        Func<Task>[] runbooks =
        [
            () => StolenKeyAsync(3),
            () => RotateKeyAsync(3),
            () => ReplaceTlsKeyAsync(3),
            () => MoveAsync(3),
            () => UseSocketAsync(3),
            () => RenewCertificateAsync(3),
            () => OverrideAsInTheReleaseAsync(3),
            () => JoinAsync(4),
            () => StolenKeyAsync(4),
            () => MoveAsync(4),
            () => LeaveAsync(0),
            () => SplitVoteAsync(1, 2),
            AddAndRemoveClientAsync,
            ChangeEdgeAsync,
            () => LoseDiskAndKeyAsync(2, newcomer: 5),
            () => ReplaceTlsKeyAsync(5),
            RestartAllAsync,
        ];
        foreach (Func<Task> runbook in runbooks)
        {
            await runbook();
            await AllIsWellAsync();
        }

        string[] read = await Operators.BftAsync("subscribe", "log", "--identity", "client", "--until-end", "--json");
        Assert.Equal(_published, read.Events("message").Count());
        Assert.Contains("Witness 0 has left, so its entry under 'witnesses' is not used.", await NotesAsync());
    }

    public async ValueTask InitializeAsync()
    {
        await _cluster.InitAsync(Programs.Bft, "client");
        ClusterFolder.Witnesses.ToList().ForEach(index => Operators.Start(index));
        await _cluster.WhenServingAsync(Operators.Witnesses.Values);
    }

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    private static int Count(ChildProcess witness, string text) => witness.Output.Count(line => line.Contains(text, StringComparison.Ordinal));

    private WitnessEntry EntryOf(int witness) => ClusterFile.Load(Folder.Yaml).EntryOf(new WitnessIndex(witness))!;

    private void Edit(string from, string to)
    {
        string text = File.ReadAllText(Folder.Yaml);
        Assert.Contains(from, text, StringComparison.Ordinal);
        File.WriteAllText(Folder.Yaml, text.Replace(from, to, StringComparison.Ordinal));
    }

    private async Task<string[]> NotesAsync() =>
        [.. (await Operators.BftAsync("check", "--json")).Events("check").Single().GetProperty("notes").EnumerateArray().Select(note => note.GetString()!)];

    private async Task ReloadAndExpectAsync(int witness, string line)
    {
        int before = Count(Operators.Witnesses[witness], line);
        await Operators.ReloadAsync();
        Assert.True(Count(Operators.Witnesses[witness], line) > before, $"'{line}' is not in the log: {Operators.Witnesses[witness]}");
    }

    private async Task<JsonElement[]> WhenAllServeAsync()
    {
        while (true)
        {
            await using ChildProcess status = new(Programs.Bft, Folder.Root, ["status", "--identity", "client", "--json"]);
            await _cluster.UntilAsync("the status is there", () => status.HasExited, Operators.Witnesses.Values);
            JsonElement[] members = [.. status.Output.Events("witness")];
            if (members.Length == Operators.Witnesses.Count && Array.TrueForAll(members, member =>
                member.TryGetProperty("state", out JsonElement state) && state.GetString() == "serving"
                && member.GetProperty("peers").EnumerateArray().Count(peer => peer.GetProperty("connected").GetBoolean()) >= members.Length - 1))
            {
                return members;
            }

            await Task.Delay(200, CancellationToken.None);
        }
    }

    private async Task AllIsWellAsync()
    {
        JsonElement[] members = await WhenAllServeAsync();
        JsonElement[] entries = [.. (await Operators.BftAsync("check", "--json")).Events("check").Single().GetProperty("entries").EnumerateArray()];
        Assert.Equal(entries.Select(entry => entry.Text("address")), members.Select(member => $"https://{member.Text("address")}"));
        Assert.Equal(entries.Select(entry => entry.Text("pin")), Operators.Witnesses.Keys.Select(PinOnDisk));
        Assert.All(entries, entry => Assert.Null(entry.Text("nextPin")));
        Assert.All(Operators.Witnesses.Values, witness => Assert.Equal(0, Count(witness, "Reload failed")));
        await Operators.BftAsync("publish", "log", "--identity", "client", "--message", $"{_published++}");
    }

    private string PinOnDisk(int witness)
    {
        using X509Certificate2 certificate = X509Certificate2.CreateFromPem(File.ReadAllText(Folder.PathOf($"witness-{witness}/tls.pem")));
        return Convert.ToHexStringLower(SHA256.HashData(certificate.PublicKey.ExportSubjectPublicKeyInfo()));
    }

    private void Install(int witness, ECDsa key)
    {
        using X509Certificate2 certificate = new CertificateRequest("CN=witness", key, HashAlgorithmName.SHA256)
            .CreateSelfSigned(DateTimeOffset.UnixEpoch, DateTimeOffset.UnixEpoch.AddYears(200));
        File.WriteAllText(Folder.PathOf($"witness-{witness}/tls.key"), key.ExportPkcs8PrivateKeyPem());
        File.WriteAllText(Folder.PathOf($"witness-{witness}/tls.pem"), certificate.ExportCertificatePem());
    }

    private async Task ChangeAsync(string[] options, int? without = null)
    {
        await Operators.ChangeAsync([.. Operators.Witnesses.Keys.Where(witness => witness != without).Take(Operators.Witnesses.Count > 4 ? 4 : 3)], options);
        await Operators.BftAsync("committee", "export", "--identity", "client");
    }

    private async Task RotateKeyAsync(int witness)
    {
        await ChangeAsync(await Operators.RotateAsync(witness));
        File.Move(Folder.PathOf($"witness-{witness}/witness.key.next"), Folder.PathOf($"witness-{witness}/witness.key"), overwrite: true);
    }

    private async Task ReplaceTlsKeyAsync(int witness)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        (string old, string next) = (PinOnDisk(witness), Convert.ToHexStringLower(SHA256.HashData(key.ExportSubjectPublicKeyInfo())));
        string both = $"pin: \"{old}\"\n    nextPin: \"{next}\"";
        Edit($"pin: \"{old}\"", both);
        await Operators.ReloadAsync();
        Install(witness, key);
        await Operators.ReloadAsync();
        await WhenAllServeAsync();
        Edit(both, $"pin: \"{next}\"");
        await Operators.ReloadAsync();
    }

    /// <summary>The witness still shows the stolen TLS key at first, as the thief would. A peer must drop it on its own reload.</summary>
    private async Task StolenKeyAsync(int witness)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        ChildProcess peer = Operators.Witnesses[1];
        string refusal = $"eer {witness} at ";
        int refusals = Count(peer, refusal);
        Edit(PinOnDisk(witness), Convert.ToHexStringLower(SHA256.HashData(key.ExportSubjectPublicKeyInfo())));
        await Operators.ReloadAsync(only: 1);
        await _cluster.UntilAsync("a peer refuses the stolen TLS key", () => Count(peer, refusal) > refusals, Operators.Witnesses.Values);
        Install(witness, key);
        await Operators.ReloadAsync();
        await WhenAllServeAsync();
        await RotateKeyAsync(witness);
        await Operators.RestartAsync(witness);
    }

    private async Task RenewCertificateAsync(int witness)
    {
        using ECDsa key = ECDsa.Create();
        key.ImportFromPem(await File.ReadAllTextAsync(Folder.PathOf($"witness-{witness}/tls.key")));
        Install(witness, key);
        await Operators.ReloadAsync();
    }

    private async Task MoveAsync(int witness)
    {
        Edit($"{EntryOf(witness).Address.Authority}\n", $"127.0.0.1:{Operators.FreePort()}\n");
        await ReloadAndExpectAsync(witness, "this witness's address");
        await ReloadAndExpectAsync(witness, "this witness's address");
        await Operators.RestartAsync(witness);
    }

    private async Task UseSocketAsync(int witness)
    {
        string pin = $"pin: \"{PinOnDisk(witness)}\"";
        string both = $"{pin}\n    unix: {Folder.PathOf("w.sock")}";
        Edit(pin, both);
        await ReloadAndExpectAsync(witness, "this witness's socket");
        await Operators.RestartAsync(witness);
        await _cluster.UntilAsync("a peer uses the socket", () => Count(Operators.Witnesses[1], $"peer {witness} through") > 0, Operators.Witnesses.Values);
        Edit(both, pin);
        await Operators.ReloadAsync();
        await Operators.RestartAsync(witness);
    }

    /// <summary>Version 0.2.0 took the address of a rotated first witness only from an entry under followers.</summary>
    private async Task OverrideAsInTheReleaseAsync(int witness)
    {
        (WitnessEntry first, string moved) = (EntryOf(witness), $"127.0.0.1:{Operators.FreePort()}");
        string entry = $"\nfollowers:\n  - {{index: {witness}, address: \"{moved}\", key: \"{first.Key}\", pin: \"{first.Pin}\"}}\n";
        await File.AppendAllTextAsync(Folder.Yaml, entry);
        await ReloadAndExpectAsync(1, $"warning[203]: The entry of witness {witness} under 'witnesses' is not used");
        await Operators.RestartAsync(witness);
        await AllIsWellAsync();
        Assert.Equal(moved, EntryOf(witness).Address.Authority);
        Edit(entry, "");
        Edit(first.Address.Authority, moved);
        await Operators.ReloadAsync();
    }

    private async Task JoinAsync(int witness) => await ChangeAsync(await Operators.CreateAsync(witness));

    private async Task LeaveAsync(int witness)
    {
        await ChangeAsync(["--remove", $"{witness}"], without: witness);
        Edit($"{EntryOf(witness).Address.Authority}\n", $"127.0.0.1:{Operators.FreePort()}\n");
        await ReloadAndExpectAsync(1, $"warning[203]: Witness {witness} has left");
    }

    private async Task SplitVoteAsync(int one, int other)
    {
        await Operators.ProposeAsync("a.bft", await Operators.RotateAsync(one));
        await Operators.ProposeAsync("b.bft", await Operators.RotateAsync(other));
        await Task.WhenAll(Operators.Witnesses.Keys.Select((witness, place) => Operators.ApproveAsync(place < 2 ? "a.bft" : "b.bft", witness)));
        await RotateKeyAsync(one);
        File.Delete(Folder.PathOf($"witness-{other}/witness.key.next"));
        await ReloadAndExpectAsync(other, "witness.key.next");
        await Operators.RestartAsync(other);
    }

    private async Task AddAndRemoveClientAsync()
    {
        string key = (await Operators.BftAsync("identity", "guest", "--json")).Events("identity").Single().Text("key")!;
        string listed = $"\nclients:\n  - {{name: guest, key: \"{key}\"}}\n";
        Edit("\nclients:\n", listed);
        await Operators.ReloadAsync();
        await Operators.BftAsync("status", "--identity", "guest");
        File.Copy(Folder.Yaml, Folder.PathOf("guest.yaml"));
        Edit(listed, "\nclients:\n");
        await Operators.ReloadAsync();
        await Assert.ThrowsAsync<InvalidOperationException>(() => Operators.BftAsync("status", "--identity", "guest", "--cluster", "guest.yaml"));
    }

    private async Task ChangeEdgeAsync()
    {
        await File.WriteAllTextAsync(Folder.Yaml, "edge: {perKeyMax: 64}\n" + await File.ReadAllTextAsync(Folder.Yaml));
        await ReloadAndExpectAsync(1, "the edge section");
        await ReloadAndExpectAsync(1, "the edge section");
        await Operators.RestartAsync(1);
        await Operators.ReloadAsync();
        Assert.Equal(0, Count(Operators.Witnesses[1], "Restart the witness"));
    }

    /// <summary>The witness comes back without its data, and is then replaced at the same address to end the wait of two days.</summary>
    private async Task LoseDiskAndKeyAsync(int witness, int newcomer)
    {
        await Operators.KillAsync(witness);
        Directory.Delete(Folder.WitnessData(witness), recursive: true);
        Operators.Witnesses[witness] = _cluster.StartWitness(Programs.Bft, witness, "--data-lost");
        await Operators.WhenReadyAsync();
        await Operators.BftAsync("publish", "log", "--identity", "client", "--message", $"{_published++}");
        await Operators.KillAsync(witness);
        await Operators.BftAsync("witness", "init", "--address", EntryOf(witness).Address.Authority, "--out", $"witness-{newcomer}");
        await ChangeAsync(["--remove", $"{witness}", "--add", $"witness-{newcomer}/witness.yaml"]);
    }

    private async Task RestartAllAsync()
    {
        foreach (int witness in Operators.Witnesses.Keys.ToArray())
        {
            await Operators.RestartAsync(witness);
            await WhenAllServeAsync();
        }
    }
}
