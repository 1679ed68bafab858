using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Client.Tests;

public sealed class DirectoryTests : DirectoryCluster
{
    private static readonly Topic Orders = new("acme/orders");

    [Fact]
    public async Task D9_a_running_reader_of_another_organisation_names_a_client_that_is_added_and_rotated()
    {
        BftClient bob = await AddAsync("bob@globex");
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Orders.Name, ["*@acme"], ["bob@globex"])));
        await using Subscription subscription = await bob.SubscribeAsync(Orders, null, Token);
        await using IAsyncEnumerator<Delivery> reading = subscription.GetAsyncEnumerator(Token);

        (BftClient first, BftClient second) = (await AddAsync("alice@acme"), Connect());
        await PublishAsync(first, Orders.Name, "one");
        Assert.True(await reading.MoveNextAsync());
        Assert.Equal("alice@acme", bob.Cluster.NameOf(reading.Current.Publisher));

        await ChangeAsync(edit => edit.RotateClient(EntryOf(second, "alice@acme")));
        await PublishAsync(second, Orders.Name, "two");
        Assert.True(await reading.MoveNextAsync());
        Assert.Equal("alice@acme", bob.Cluster.NameOf(second.Identity));
        Assert.Equal("alice@acme", bob.Cluster.NameOf(first.Identity));
        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishAsync(first, Orders.Name, "three"));
    }

    [Fact]
    public async Task D6_a_removal_ends_the_open_calls_of_that_client_and_no_others()
    {
        (BftClient alice, BftClient bob) = (await AddAsync("alice@acme"), await AddAsync("bob@acme"));
        await OpenAsync(Orders.Name);
        await using Publisher removed = await alice.OpenPublisherAsync(Orders, null, Token);
        await using Publisher other = await bob.OpenPublisherAsync(Orders, null, Token);
        await removed.PublishAsync(new Message("a"u8.ToArray()), Token);
        await other.PublishAsync(new Message("b"u8.ToArray()), Token);
        Task reading = ReadAsync(alice, Orders.Name, new());

        await ChangeAsync(edit => edit.RemoveClient("alice"));

        await Assert.ThrowsAsync<PublishRefusedException>(
            async () => await removed.PublishAsync(new Message("c"u8.ToArray()), Token));
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => reading);
        await other.PublishAsync(new Message("d"u8.ToArray()), Token);
        Assert.Empty(NoticesOf<WitnessLost>(bob));
    }

    [Fact]
    public async Task D6_a_reader_that_loses_one_topic_is_told_so()
    {
        BftClient alice = await AddAsync("alice@acme");
        await OpenAsync(Orders.Name);
        Task reading = ReadAsync(alice, Orders.Name, new());
        await UntilAsync(() => Task.FromResult(NoticesOf<WitnessReached>(alice).Count() >= 4));

        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Orders.Name, ["alice"], [])));

        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => reading);
        await PublishAsync(alice, Orders.Name, "still allowed");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task D6_a_witness_that_was_down_catches_up_and_a_restart_keeps_the_rules()
    {
        await Cluster.StopWitnessAsync(3);
        BftClient alice = await AddAsync("alice@acme");
        Assert.Equal([new WitnessIndex(3)], (await OpenAsync(Orders.Name)).Pending);
        await Cluster.StartWitnessAsync(3, Token);
        await UntilAsync(async () => (await OpenAsync(Orders.Name)).Pending.Count == 0);
        int changes = Log.Count(line => line.Contains("has changed the directory", StringComparison.Ordinal));

        await RestartAsync();
        await Cluster.StopWitnessAsync(0);
        await PublishAsync(alice, Orders.Name, "one");

        Assert.Equal(["one"], await ReadAsync(alice, Orders.Name));
        Assert.InRange(Log.Count(line => line.Contains("has changed the directory", StringComparison.Ordinal)), changes, 8);
    }

    [Fact]
    public async Task D3_records_that_bypass_the_checks_change_nothing_and_are_reported()
    {
        (BftClient alice, BftClient mallory) = (await AddAsync("alice@acme"), await AddAsync("mallory@globex"));
        DirectoryEntry[] closing =
        [
            new DirectoryTopic(Orders.Name, ["*"], ["*"]), new DirectoryTopic("*", ["*"], ["*"]),
            new DirectoryTopic("inbox/alice@acme", [], ["*"]),
            new Removal(EntryKind.Client, "alice@acme"), new Confirmation("acme"),
        ];

        // D7: such a record would close another's entry, so it gets no certificate.
        foreach (DirectoryEntry entry in closing)
        {
            await Assert.ThrowsAsync<PublishRefusedException>(() => PublishRawAsync(Globex, "globex", entry));
        }

        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishRawAsync(Globex, "acme", closing[0]));
        await PublishRawAsync(Globex, "globex", new TopicPurge(Orders.Name), EntryOf(alice, "alice@acme") with { Name = "alice@globex" });
        await PublishAsync(Globex, ClusterDirectory.Topic.Name, "junk");

        Assert.Equal(3, (await Globex.Directory.ReadLogAsync(Token)).Count(one => one.Problem is not null));
        Assert.Equal("alice@acme", (await alice.Directory.RefreshAsync(Token)).ClientOf(alice.Identity)?.Name);
        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishAsync(mallory, Orders.Name, "x"));
        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishAsync(mallory, ClusterDirectory.Topic.Name, "x"));
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => ReadAsync(mallory, "inbox/alice@acme"));
        await UntilAsync(() => Task.FromResult(Log.Count(line => line.Contains("are ignored", StringComparison.Ordinal)) == 8));
    }

    [Fact]
    public async Task D7_nobody_publishes_to_the_directory_of_a_cluster_without_organisations()
    {
        await RestartAsync(text => ClusterFile.Parse(text, "x").WithOrganisations([]).ToYaml());

        await Assert.ThrowsAsync<PublishRefusedException>(
            () => PublishRawAsync(Cluster.Connect("listed"), "acme", new DirectoryTopic("acme/*", ["*"], ["*"])));
    }

    [Fact]
    public async Task D2_a_former_admins_topic_is_closed_also_at_a_witness_without_its_disk_until_a_present_admin_decides()
    {
        BftClient listed = Cluster.Connect("listed"), next = Connect();
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Orders.Name, ["listed"], [])));
        await PublishAsync(listed, Orders.Name, "secret");
        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal));
        await Cluster.StopWitnessAsync(3);
        Directory.Delete(Cluster.DataDirectoryOf(3), recursive: true);
        await Cluster.StartWitnessAsync(3, Token);

        // This client takes the wider entry of its cluster.yaml for granted, so the refusal is the witnesses' own.
        await using BftClient stranger = BftClient.Connect(
            listed.Options with { Cluster = ClusterFile.Load(Cluster.ClusterFilePath), DataDirectory = null });
        await Assert.ThrowsAsync<SubscriptionRefusedException>(() => ReadAsync(stranger, Orders.Name, new()));
        await UntilAsync(async () =>
        {
            // A witness names the closed entries when it starts.
            await Cluster.StopWitnessAsync(3);
            Log.Clear();
            await Cluster.StartWitnessAsync(3, Token);
            await Task.Delay(500, Token);
            return Log.Any(line => line.Contains("entries of the directory are closed", StringComparison.Ordinal));
        });

        await next.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Orders.Name, [], ["listed"])), Token);
        Assert.Equal(["secret"], await ReadAsync(stranger, Orders.Name));
    }

    [Fact]
    public async Task D2_a_full_share_deletes_nothing_of_a_closed_topic()
    {
        BftClient next = Connect();
        string[] large = [.. Enumerable.Repeat(new string('x', 15_000), 8)];
        await OpenAsync(Orders.Name);
        await PublishAsync(Acme, Orders.Name, large[..6]);
        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal)
            .Replace("{name: \"acme\",", "{name: acme, retainBytes: 100KB,", StringComparison.Ordinal));

        await next.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/new", ["*"], ["*"])), Token);
        await PublishAsync(next, "acme/new", large);

        await UntilAsync(async () => (await ReadAsync(next, "acme/new")).Length < large.Length);
        Assert.Equal(6, (await next.GetTopicsAsync(Orders.Name, cancellationToken: Token)).Topics.Single().Messages);
    }

    [Fact]
    public async Task D2_a_new_admin_keeps_what_it_has_adopted_and_clients_follow_with_their_first_file()
    {
        (BftClient alice, BftClient next) = (await AddAsync("alice@acme"), Connect());
        await OpenAsync(Orders.Name);
        await RestartAsync(text =>
            text.Replace($"\"{Acme.Identity}\"", $"\"{Acme.Identity}\", \"{next.Identity}\"", StringComparison.Ordinal));
        await next.Directory.ChangeAsync(edit => edit.Adopt(), Token);
        BftClient thief = await AddAsync("thief@acme");

        await RestartAsync(text => text.Replace($"\"{Acme.Identity}\", ", "", StringComparison.Ordinal));

        await PublishAsync(alice, Orders.Name, "one");
        Assert.Equal(["alice@acme"], alice.Cluster.Directory.Clients.Select(client => client.Name));
        await Assert.ThrowsAsync<PublishRefusedException>(() => PublishAsync(thief, Orders.Name, "x"));
        Assert.Equal(2, (await next.Directory.ReadTrustingAsync(Acme.Identity, "acme", Token)).Clients.Count());
    }

    [Fact]
    public async Task D9_a_client_starts_with_its_saved_copy_and_does_without_a_damaged_one()
    {
        BftClient alice = await AddAsync("alice@acme");
        await alice.Directory.RefreshAsync(Token);
        Assert.Equal("alice@acme", Connect(alice).Cluster.NameOf(alice.Identity));

        string copy = Assert.Single(Directory.GetFiles(alice.DataDirectory!, "directory-*"));
        await File.WriteAllBytesAsync(copy, (await File.ReadAllBytesAsync(copy, Token))[..^1], Token);

        BftClient again = Connect(alice);
        Assert.Null(again.Cluster.NameOf(alice.Identity));
        Assert.Empty(await ReadAsync(again, "inbox/alice@acme"));
    }

    [Theory]
    [InlineData(null, 20_000L, 7, "acme/ledger")]
    [InlineData(null, null, 7, "acme/in/ledger")]
    [InlineData(1_000_000L, null, 4, "acme/ledger")]
    public async Task D8_a_guest_with_many_small_topics_pushes_out_only_its_own_messages(
        long? ledgerKeeps, long? guestKeeps, int entries, string ledger)
    {
        await RestartAsync(
            text => text.Replace("{name: \"acme\",", "{name: acme, retainBytes: 100KB,", StringComparison.Ordinal));
        await ChangeAsync(edit =>
        {
            edit.SetTopic(new DirectoryTopic("acme/ledger", ["*@acme"], ["*@acme"]) { RetainBytes = ledgerKeeps });
            edit.SetTopic(new DirectoryTopic("acme/in/*", ["*"], ["*"]) { RetainBytes = guestKeeps });
        });
        await PublishAsync(Acme, ledger, [.. Enumerable.Repeat(new string('x', 10_000), entries)]);
        await PublishAsync(Acme, "acme/in/0", "own");

        await Task.WhenAll(Enumerable.Range(0, 8).Select(i => PublishAsync(Globex, $"acme/in/{i}", new string('x', 15_000))));

        await UntilAsync(async () => (await Acme.GetTopicsAsync("acme/", cancellationToken: Token)).Topics is { Count: 9 } all
            && all.Sum(one => one.Bytes) <= 100_000);
        Assert.Equal(entries, (await ReadAsync(Acme, ledger)).Length);
        Assert.Contains("own", await ReadAsync(Acme, "acme/in/0"));
    }

    [Fact]
    public async Task D8_a_key_that_the_witnesses_do_not_know_pushes_out_only_its_own_messages()
    {
        using Crypto.Ed25519Signer other = new(new byte[32]);
        DirectoryTopic open = new("acme/in", ["*"], ["*"]);
        await ChangeAsync(edit => edit.SetTopic(open));
        await PublishAsync(Acme, "acme/in", "own");
        await PublishAsync(Globex, "acme/in", [.. Enumerable.Repeat(new string('x', 15_000), 8)]);
        await RestartAsync(text => text.Replace($"{Globex.Identity}", $"{other.PublicKey}", StringComparison.Ordinal));

        await ChangeAsync(edit => edit.SetTopic(open with { RetainBytes = 50_000 }));

        await UntilAsync(async () => (await ReadAsync(Acme, "acme/in")).Length <= 4);
        Assert.Null(Acme.Cluster.NameOf(Globex.Identity));
        Assert.Contains("own", await ReadAsync(Acme, "acme/in"));
    }

    [Fact]
    public async Task D8_a_guest_that_fills_a_topic_pushes_out_only_its_own_messages()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/in", ["*"], ["*"]) { RetainBytes = 50_000 }));
        await PublishAsync(Acme, "acme/in", "own");

        await PublishAsync(Globex, "acme/in", [.. Enumerable.Repeat(new string('x', 15_000), 8)]);

        await UntilAsync(async () => (await ReadAsync(Acme, "acme/in")).Length <= 4);
        Assert.Contains("own", await ReadAsync(Acme, "acme/in"));
    }

    [Fact]
    public async Task D1_a_command_without_changes_opens_no_publisher_that_could_finish_a_failed_one()
    {
        int reached = 0;
        await OpenAsync("acme/*");
        await using BftClient admin = BftClient.Connect(
            Acme.Options with { OnNotice = notice => Interlocked.Add(ref reached, notice is WitnessReached ? 1 : 0) });

        await admin.Directory.ChangeAsync(_ => { }, Token);
        Assert.Equal(0, reached);

        await admin.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/new", [], [])), Token);
        Assert.NotEqual(0, reached);
    }

    [Fact]
    public async Task D6_a_command_reads_the_changes_of_others_only_for_a_name_that_it_does_not_know()
    {
        using Crypto.Ed25519Signer key = new(new byte[32]);
        DirectoryClient gus = DirectoryClient.Sign("gus@globex", key, Globex.Cluster.Committee.Cluster);
        await Globex.Directory.ChangeAsync(edit => edit.AddClient(gus), Token);
        Acme.Committees.Directory!.OthersWaitMax = TimeSpan.Zero;

        await ChangeAsync(edit =>
        {
            Assert.Null(Acme.Cluster.NameOf(key.PublicKey));
            edit.SetTopic(new DirectoryTopic("acme/in", ["gus@globex"], []));
        });

        Assert.True(Acme.Cluster.MayPublish(new Topic("acme/in"), key.PublicKey));
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.SetTopic(new("acme/in", ["gos@globex"], []))));
    }

    [Fact]
    public async Task D6_an_admin_that_has_passed_over_another_organisation_can_keep_a_topic_for_its_group()
    {
        await OpenAsync("acme/jobs");
        await Globex.Directory.ChangeAsync(edit => edit.SetGroup(new DirectoryGroup("mill", ["*@globex"])), Token);
        Acme.Committees.Directory!.OthersWaitMax = TimeSpan.Zero;

        await ChangeAsync(edit => edit.KeepUntilDone("acme/jobs", ["group/mill@globex"]));

        Assert.Equal(["group/mill@globex"], Acme.Cluster.PolicyFor(new Topic("acme/jobs"))!.UntilDone);
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.KeepUntilDone("acme/jobs", ["group/mall@globex"])));
    }

    [Fact]
    public async Task D3_a_new_entry_may_copy_the_name_of_a_client_that_another_organisation_has_removed()
    {
        using Crypto.Ed25519Signer key = new(new byte[32]);
        DirectoryClient gus = DirectoryClient.Sign("gus@globex", key, Globex.Cluster.Committee.Cluster);
        await Globex.Directory.ChangeAsync(edit => edit.AddClient(gus), Token);
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/*", ["gus@globex"], [])));
        await Globex.Directory.ChangeAsync(edit => edit.RemoveClient("gus"), Token);
        await Acme.Directory.RefreshAsync(Token);

        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("acme/in", ["gus@globex"], [])));

        Assert.False(Acme.Cluster.MayPublish(new Topic("acme/in"), key.PublicKey));
    }

    [Fact]
    public async Task D6_a_command_that_has_passed_over_other_changes_refuses_a_key_that_has_a_name_there()
    {
        using Crypto.Ed25519Signer key = new(new byte[32]);
        DirectoryClient Named(string name) => DirectoryClient.Sign(name, key, Globex.Cluster.Committee.Cluster);
        await Globex.Directory.ChangeAsync(edit => edit.AddClient(Named("gus@globex")), Token);
        Acme.Committees.Directory!.OthersWaitMax = TimeSpan.Zero;

        DirectoryException refusal =
            await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.AddClient(Named("gus@acme"))));

        Assert.Contains("belongs to gus@globex", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task D9_witnesses_repeat_an_admins_own_digest_until_its_organisation_changes()
    {
        await OpenAsync("acme/*");
        Crypto.Digest own = Acme.Cluster.Directory.OwnDigestOf(Acme.Identity);
        async Task<int> CountRepeatsAsync() =>
            (await DirectoryCalls.AskAsync(Acme.Committees, new([], []), TimeSpan.Zero, Token, own: own))
            .Count(answer => answer.Value!.Digest == own);

        await Globex.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic("globex/*", [], [])), Token);
        Assert.InRange(await CountRepeatsAsync(), 2, 4);

        await OpenAsync("acme/more");
        Assert.InRange(await CountRepeatsAsync(), 0, 1);
    }

    [Fact]
    public async Task D8_what_others_can_cause_costs_a_nearly_full_ledger_nothing_and_stays_within_a_tenth()
    {
        await RestartAsync(
            text => text.Replace("{name: \"acme\",", "{name: acme, retainBytes: 100KB,", StringComparison.Ordinal));
        await ChangeAsync(edit =>
        {
            edit.SetTopic(new DirectoryTopic("acme/*", ["*"], ["*"]) { RetainAge = TimeSpan.FromDays(30) });
            edit.SetGroup(new DirectoryGroup("mill", ["*@acme"]));
        });
        await PublishAsync(Acme, "acme/ledger", new string('x', 99_000));
        string[] flood = [.. Enumerable.Repeat(new string('x', 4000), 4)];
        string unowned = $"inbox/{Acme.Cluster.Clients[0].Name}";
        await using BftClient listed = Cluster.Connect(Acme.Cluster.Clients[0].Name);

        await Task.WhenAll(
            PublishAsync(Globex, "inbox/admin@acme", flood), PublishAsync(Globex, "acme/in", flood),
            PublishAsync(Acme, "dead/mill@acme", flood), PublishAsync(Acme, unowned, flood));

        // M1: a share takes mail and dead letters only once they are handled.
        foreach ((string topic, string reader) in ((string, string)[])[("inbox/admin@acme", "admin@acme"), ("dead/mill@acme", "group/mill@acme")])
        {
            Assert.Equal(flood, await ReadAsync(Acme, topic));
            IEnumerable<Slot> ends = (await Acme.GetHeadAsync(new Topic(topic), Token)).Positions.Select(end => new Slot(end.Key, end.Value.Next));
            await UntilAsync(async () =>
            {
                await Acme.ReportDoneAsync(new Topic(topic), reader, 0, ends, () => { }, Token);
                return await ReadAsync(Acme, topic) is { Length: < 4 };
            });
        }

        await UntilAsync(async () => await Task.WhenAll(
            ReadAsync(Acme, "inbox/admin@acme"), ReadAsync(Acme, "acme/in"), ReadAsync(Acme, "dead/mill@acme"),
            ReadAsync(listed, unowned)) is [[_], [_, _], [_, _], [_]]);
        Assert.Single(await ReadAsync(Acme, "acme/ledger"));
    }

    [Fact]
    public async Task D8_an_organisation_loses_no_more_messages_than_it_needs_to_fit()
    {
        await RestartAsync(
            text => text.Replace("{name: \"acme\",", "{name: acme, retainBytes: 100KB,", StringComparison.Ordinal));
        await OpenAsync("acme/*");
        await Task.WhenAll(Enumerable.Range(0, 5).Select(i => PublishAsync(Acme, $"acme/{i}", new string('x', 19_000 + i))));

        await PublishAsync(Acme, "reply/admin@acme", new string('x', 6000));

        await UntilAsync(async () => await ReadAsync(Acme, "acme/4") is []);
        Assert.All(await Task.WhenAll(Enumerable.Range(0, 4).Select(i => ReadAsync(Acme, $"acme/{i}"))), read => Assert.Single(read));
    }

    [Fact]
    public async Task D8_an_organisation_above_its_bytes_loses_the_oldest_messages_of_its_largest_topic()
    {
        await RestartAsync(
            text => text.Replace("{name: \"acme\",", "{name: acme, retainBytes: 100KB,", StringComparison.Ordinal));
        await OpenAsync("acme/*");
        await PublishAsync(Acme, "acme/small", "kept");
        await PublishAsync(Acme, "acme/large", [.. Enumerable.Repeat(new string('x', 30_000), 10)]);
        await PublishAsync(Acme, "reply/admin@acme", "older mail");
        await PublishAsync(Globex, "reply/admin@acme", new string('x', 500_000));

        await UntilAsync(async () => (await Acme.GetTopicsAsync(cancellationToken: Token)).Topics is { Count: 3 } all
            && all.Sum(one => one.Bytes) <= 100_000);
        Assert.Equal(["kept"], await ReadAsync(Acme, "acme/small"));

        // The listing follows most witnesses, and the reading may come from the one that deletes last.
        await UntilAsync(async () => await ReadAsync(Acme, "reply/admin@acme") is ["older mail"]);
    }
}
