using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Configuration.Tests;

public sealed class DirectoryRulesTests
{
    private static readonly Ed25519Signer[] Keys =
        [.. Enumerable.Range(1, 16).Select(seed => new Ed25519Signer([.. Enumerable.Repeat((byte)seed, 32)]))];
    private static readonly PublicKey Acme = Keys[4].PublicKey, Second = Keys[5].PublicKey, Globex = Keys[6].PublicKey,
    Listed = Keys[7].PublicKey;

    private readonly List<(PublicKey Admin, DirectoryRecord Record)> _records = [];

    private string _yaml = NewCluster.Create(
        "c",
        new byte[32],
        [.. Enumerable.Range(0, 4).Select(
            i => new WitnessEntry(new WitnessIndex(i), new Uri($"https://w{i}.example:1"), Keys[i].PublicKey, default))],
        [new ClientEntry("listed", Listed)],
        ClusterLimits.Default)
        .WithOrganisations(
            [new("acme", [Acme, Second], ["acme/*"]) { ClientsMax = 2, TopicsMax = 3 },
                new("globex", [Globex], ["globex/*", "inbox/*"])])
        .ToYaml();

    private Committee? _restored;

    private ClusterFile Cluster
    {
        get
        {
            ClusterFile file = ClusterFile.Parse(_yaml, "cluster.yaml");
            DirectoryState state = new(file.Committee.Cluster, file.Limits, Ed25519.Instance);
            Assert.All(_records, one => Assert.True(
                state.TryRestore(
                    new AdminPart(one.Admin, one.Admin == Globex ? "globex" : "acme", 0, 0, [], [one.Record]).Encode())));
            state.Use(file.Ownership);
            return file.With(state.Evaluate()).With(_restored ?? file.Committee);
        }
    }

    [Fact]
    public void D1_any_order_of_the_same_records_gives_the_same_entries()
    {
        for (int seed = 0; seed < 100; seed++)
        {
            Random random = new(seed);
            _records.Clear();
            for (int i = 0; i < 15; i++)
            {
                DirectoryClient client = Client($"c{random.Next(4)}@acme", 8 + random.Next(8));
                DirectoryTopic topic = new($"acme/{random.Next(5)}", [client.Name], []);
                DirectoryEntry[] choices =
                    [client, topic, Retired(client), new Removal(EntryKind.Client, client.Name),
                        new Removal(EntryKind.Topic, topic.Name)];
                Raw(random.Next(2) == 0 ? Acme : Second, (ulong)random.Next(3), choices[random.Next(choices.Length)]);
            }

            string first = Shown();
            random.Shuffle(System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_records));
            Assert.Equal(first, Shown());
        }
    }

    [Fact]
    public void D1_a_removal_wins_a_tie_and_the_other_admin_is_told()
    {
        Change(edit => edit.SetTopic(new("acme/a", [], [])));
        DirectoryEdit other = new(Cluster, Second, Ed25519.Instance);
        other.SetTopic(new("acme/a", ["*"], []));
        Change(edit => edit.RemoveTopic("acme/a"));
        _records.AddRange(other.Records.ToRecords().Select(record => (Second, record)));

        Assert.Empty(Cluster.Directory.Topics);
        Assert.Contains("at the same time", other.Records.WhyLost(Cluster.Directory), StringComparison.Ordinal);
    }

    [Fact]
    public void D3_a_prefix_does_not_reach_the_mailbox_of_another_organisation_even_after_a_removal()
    {
        Topic inbox = new("inbox/alice@acme");
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Raw(Globex, 9, new DirectoryTopic("inbox/*", ["*"], ["*"]), new DirectoryTopic(inbox.Name, ["*"], ["*"]));
        Assert.Equal([Keys[8].PublicKey], Cluster.PolicyFor(inbox)!.Readers);

        Change(edit => edit.RemoveClient("alice"));
        Assert.Null(Cluster.PolicyFor(inbox));
    }

    [Fact]
    public void D3_a_client_beyond_the_limit_is_refused_and_displaces_nobody_if_it_is_published()
    {
        Change(edit => Array.ForEach([Client("x@acme", 8), Client("y@acme", 9)], edit.AddClient));
        Refused("may have 2", edit => edit.AddClient(Client("a@acme", 10)));
        Raw(Acme, 2, Client("a@acme", 10));

        Assert.Equal(["x@acme", "y@acme"], Cluster.Directory.Clients.Select(client => client.Name));
    }

    [Fact]
    public void D4_a_retired_key_keeps_its_name_and_never_returns()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Change(edit => edit.SetTopic(new("acme/a", ["alice"], [])));
        Change(edit => edit.RemoveClient("alice"));
        Refused("never counts again", edit => edit.AddClient(Client("alice@acme", 8)));
        Raw(Second, 99, Client("alice@acme", 8));

        Assert.Equal(("alice@acme", null), (Cluster.NameOf(Keys[8].PublicKey), Cluster.ClientOf(Keys[8].PublicKey)));
        Assert.Empty(Assert.Single(Cluster.Directory.Topics).Publishers);
        Raw(Globex, 1, Client("alice@globex", 8));
        Assert.Null(Cluster.ClientOf(Keys[8].PublicKey));
    }

    [Fact]
    public void D5_the_file_wins_except_for_the_lone_star_and_can_block_a_client()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Change(edit => edit.SetTopic(new("acme/a", ["alice"], [])));
        Assert.Equal([Keys[8].PublicKey], Cluster.PolicyFor(new("acme/a"))!.Publishers);

        _yaml += "  \"acme/*\": {read: [alice@acme], retainAge: 1h}\n";
        Assert.Equal((false, true),
            (Cluster.MayPublish(new("acme/a"), Keys[8].PublicKey), Cluster.MayRead(new("acme/a"), Keys[8].PublicKey)));

        _yaml += "blocked: [alice@acme]\n";
        Assert.Null(Cluster.ClientOf(Keys[8].PublicKey));
        Assert.Equal(Cluster.ToYaml(), ClusterFile.Parse(Cluster.ToYaml(), "again").ToYaml());
    }

    [Theory]
    [InlineData("inbox/listed")]
    [InlineData("reply/listed")]
    [InlineData("group/any")]
    [InlineData("dead/any")]
    [InlineData("keys")]
    public void A_built_in_topic_limits_its_messages_and_history_only_in_a_cluster_with_organisations(string name)
    {
        TopicPolicy policy = Cluster.PolicyFor(new(name))!;
        Assert.True(policy is { RetainHistoryAge: not null } and not { RetainAge: null, RetainBytes: null });
        Assert.True(policy.Readers.Contains(Listed) && policy.Publishers.Contains(Listed));
        Assert.Equal("*", Cluster.WithOrganisations([]).PolicyFor(new(name))!.Pattern);
    }

    [Fact]
    public void An_edit_says_why_it_refuses()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Refused("does not belong to acme", edit => edit.SetTopic(new("globex/a", [], [])));
        Refused("does not belong to acme", edit => edit.PurgeTopic("acme*"));
        Refused("does not belong to acme", edit => edit.SetGroup(new("mill@globex", [])));
        Refused("holds the directory", edit => edit.PurgeTopic(ClusterDirectory.Topic.Name));
        Refused("no client 'alcie@acme'", edit => edit.SetTopic(new("acme/a", ["alcie"], [])));
        Refused("exists already", edit => edit.AddClient(Client("alice@acme", 9)));
        Refused("belongs to alice@acme", edit => edit.AddClient(Client("bob@acme", 8)));
        Refused("already lists", edit => edit.AddClient(Client("listed@acme", 9)));
        Refused("has not signed", edit =>
            edit.AddClient(DirectoryClient.Sign("bob@acme", Keys[9], new ClusterId(Sha256.Hash("other"u8)))));
        Refused("only the witnesses' operators", edit => edit.RemoveClient("admin2"));
        Assert.Contains("last admin", Assert.Throws<DirectoryException>(
            () => new DirectoryEdit(Cluster, Globex, Ed25519.Instance).RemoveClient("admin")).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_shown_file_changes_nothing_and_restores_everything_under_another_admin()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8) with { Weight = 3 }));
        Change(edit => edit.RotateClient(Client("alice@acme", 9)));
        Change(edit => edit.SetTopic(new("acme/a: b", ["alice", "listed"], ["*@globex"]) { RetainAge = TimeSpan.FromHours(1) }));
        Change(edit => edit.SetGroup(new("mill", ["alice"])));
        string shown = Shown();
        Assert.Empty(Change(edit => edit.Apply(DirectoryFile.Parse(shown, "f"), prune: true)).Changes);

        _records.Clear();
        Change(edit => edit.Apply(DirectoryFile.Parse(shown, "f")));
        Assert.Equal(shown, Shown());
        Assert.Equal("mill@acme", Cluster.GroupNamed("mill", Keys[9].PublicKey));
    }

    [Theory]
    [InlineData("\"globex/*\"", "\"acme/x\"", "overlap")]
    [InlineData("\"globex/*\"", "\"*\"", "overlap")]
    [InlineData("\"globex/*\"", "\"globex.>\"", "not a valid topic pattern")]
    [InlineData("name: \"globex\"", "name: ACME", "appears twice")]
    [InlineData("name: \"globex\"", "name: \"a@b\"", "cannot be the name")]
    [InlineData("\ntopics:", "\nblocked: [alice]\ntopics:", "full names")]
    public void Organisations_that_contradict_each_other_are_refused(string before, string after, string message)
    {
        _yaml = _yaml.Replace(before, after, StringComparison.Ordinal);
        Assert.Contains(message, Assert.Throws<ClusterFileException>(() => Cluster).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("acme/*", 3UL)]
    [InlineData("acme/ledger", 3UL)]
    [InlineData("acme/ledger", Sequence.MaxValue)]
    public void D2_a_voided_entry_admits_nobody_and_keeps_everything_until_an_admin_sets_it(string fallback, ulong version)
    {
        Topic ledger = new("acme/ledger");
        DirectoryTopic open = new(fallback, ["*"], ["*"]) { RetainBytes = 10 };
        Raw(Acme, 2, open);
        Raw(Second, version, new DirectoryTopic(ledger.Name, ["listed"], ["listed"]));
        RemoveSecondAdmin();
        Change(edit => edit.Adopt());

        Assert.True(Cluster.PolicyFor(ledger) is { Readers.Count: 0, Publishers.Count: 0, RetainBytes: null });
        Assert.Equal(ledger.Name, Assert.Single(Cluster.Directory.ClosedIn("acme")).Name);
        Assert.True(Cluster.MayRead(new Topic("acme/other"), Listed));

        Change(edit => edit.SetTopic(open with { Name = ledger.Name }));
        Assert.True(Cluster.MayRead(ledger, Listed));
        Assert.Empty(Cluster.Directory.ClosedIn("acme"));
    }

    [Theory]
    [InlineData("pattern changed")]
    [InlineData("pattern handed over")]
    [InlineData("organisation removed")]
    [InlineData("all organisations removed")]
    [InlineData("limit lowered")]
    public void D2_no_edit_of_the_organisations_lets_messages_fall_under_a_wider_entry(string edit)
    {
        Raw(Acme, 1, new DirectoryTopic("acme/old", [], []), Client("alice@acme", 8));
        Raw(Acme, 2, new DirectoryTopic("acme/pay/*", [], []), new DirectoryGroup("mill@acme", []));
        ClusterFile file = ClusterFile.Parse(_yaml, "cluster.yaml");
        Organisation acme = file.Ownership.Named("acme")!, globex = file.Ownership.Named("globex")!;
        _yaml = file.WithOrganisations(edit switch
        {
            "pattern changed" => [acme with { Topics = ["acme/old"] }, globex],
            "pattern handed over" => [acme with { Topics = ["other"] }, globex with { Topics = ["acme/*"] }],
            "organisation removed" => [globex],
            "limit lowered" => [acme with { TopicsMax = 1 }, globex],
            _ => [],
        }).ToYaml();

        Assert.All(["acme/pay/june", "dead/mill@acme", "inbox/alice@acme"], name => Assert.False(Cluster.MayRead(new(name), Listed), name));
        Assert.True(Cluster.MayRead(new Topic("news"), Listed));
    }

    [Fact]
    public void D2_a_client_that_a_former_admin_has_removed_stays_so_and_its_name_brings_no_mail()
    {
        Raw(Acme, 1, Client("alice@acme", 8));
        Raw(Second, 2, new Removal(EntryKind.Client, "alice@acme"), Client("bob@acme", 9));
        RemoveSecondAdmin();

        Assert.Empty(Cluster.Directory.Clients);
        Assert.Empty(PurgesOfAdding(Client("bob@acme", 9)));
        Assert.Contains("inbox/bob@acme", PurgesOfAdding(Client("bob@acme", 10)));

        IEnumerable<string> PurgesOfAdding(DirectoryClient client)
        {
            DirectoryEdit edit = new(Cluster, Acme, Ed25519.Instance);
            edit.AddClient(client);
            return edit.Draft.Purges.Select(purge => purge.Pattern);
        }
    }

    [Fact]
    public void U1_a_topic_whose_consumers_are_void_keeps_everything_until_an_admin_names_them()
    {
        Topic jobs = new("acme/jobs");
        Raw(Second, 2, new TopicConsumers(jobs.Name, ["listed"]));
        Raw(Acme, 3, new DirectoryTopic(jobs.Name, ["*"], ["*"]) { RetainBytes = 10 });
        RemoveSecondAdmin();
        Assert.True(Cluster.PolicyFor(jobs) is { RetainBytes: null, UntilDone: [] });

        Change(edit => edit.KeepUntilDone(jobs.Name, []));
        Assert.Equal(10, Cluster.PolicyFor(jobs)!.RetainBytes);
    }

    [Fact]
    public void D2_a_stored_hold_lasts_until_an_admin_sets_another_retention()
    {
        Topic ledger = new("acme/ledger");
        DirectoryTopic small = new(ledger.Name, [], []) { RetainBytes = 10 };
        KeptRetentions holds = new();
        AdminPart stored = AdminPart.OfNote(AdminPart.KeptRetentionNote) with { Records = [new(small with { RetainBytes = 100 }, 0), new(small, 0)] };
        holds.Restore(RetentionNote.From(stored));
        Assert.Equal(stored.Encode(), Assert.Single(holds.Save()).ToPart().Encode());

        foreach ((DirectoryTopic entry, long kept) in new[] { (small with { Readers = ["*"] }, 100), (small with { RetainBytes = 20 }, 20), (small, 10) })
        {
            Change(edit => edit.SetTopic(entry));
            holds.OnChanged(Cluster);
            Assert.Equal(kept, holds.RetentionOf(Cluster.RulesOf(ledger))!.RetainBytes);
        }
    }

    [Fact]
    public void Messages_that_an_entry_leaves_behind_get_no_new_reader()
    {
        Change(edit => Array.ForEach(["acme/a", "acme/b"], name => edit.SetTopic(new(name, ["listed"], []))));
        Refused("would fall under", edit => edit.Apply(DirectoryFile.Parse("topics: {'acme/*': {read: ['*']}}", "f"), prune: true));

        Assert.Contains("admits nobody", Assert.Single(Change(edit => edit.RemoveTopic("acme/a", keepMessages: true)).Notes));
        Assert.True(Cluster.PolicyFor(new("acme/a")) is { Readers.Count: 0, Publishers.Count: 0 });

        Change(edit => edit.SetTopic(new("acme/b", [], ["*"])));
        Change(edit => edit.RemoveTopic("acme/b", keepMessages: true));
        Assert.Equal("*", Cluster.PolicyFor(new("acme/b"))!.Pattern);
    }

    [Theory]
    [InlineData("acme/a", false)]
    [InlineData("acme/*", false)]
    [InlineData("acme/a", true)]
    public void D2_a_removed_topic_stays_closed_while_the_wider_entry_has_other_readers(string pattern, bool prunes)
    {
        Topic topic = new("acme/a");
        Change(edit => edit.SetTopic(new(pattern, ["listed"], [])));

        DirectoryEdit removal = Change(edit =>
        {
            if (prunes)
            {
                edit.Apply(DirectoryFile.Parse("topics: {}", "f"), prune: true);
            }
            else
            {
                edit.RemoveTopic(pattern);
            }
        });

        Assert.Contains("`bft topic add`", Assert.Single(removal.Notes), StringComparison.Ordinal);
        Assert.Empty(Change(edit => edit.RemoveTopic(pattern)).Changes);
        Assert.Empty(Cluster.Directory.Topics);
        Assert.True(Cluster.PolicyFor(topic) is { Readers.Count: 0, Publishers.Count: 0 });

        Change(edit => edit.SetTopic(new(pattern, ["listed"], ["*"])));
        Change(edit => edit.RemoveTopic(pattern));
        Assert.Equal("*", Cluster.PolicyFor(topic)!.Pattern);
    }

    [Theory]
    [InlineData("reply/gone")]
    [InlineData("gateway/gone")]
    public void The_private_topics_of_a_client_that_left_cluster_yaml_fall_under_no_wider_entry(string name) =>
        Assert.Null(Cluster.PolicyFor(new(name)));

    [Fact]
    public void A_name_is_not_free_while_another_organisation_grants_its_former_client_a_right()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Raw(Globex, 1, new DirectoryTopic("globex/a", [], ["alice@acme"]));
        Change(edit => edit.RemoveClient("alice"));
        Refused("still names the former client", edit => edit.AddClient(Client("alice@acme", 9)));

        Raw(Globex, 2, new DirectoryTopic("globex/a", [], []));
        Change(edit => edit.AddClient(Client("alice@acme", 9)));
    }

    [Theory]
    [InlineData("acme/logs/a", true, "`bft topic add acme/logs/a --add-read listed`")]
    [InlineData("acme/own", false, "`bft topic edit acme/own --add-publish listed`")]
    [InlineData("group/mill@acme", true, "`bft group edit mill@acme --add-read listed`")]
    [InlineData("inbox/admin@acme", true, "private")]
    public void Advice_grants_one_right_in_one_topic(string topic, bool toRead, string advice)
    {
        Raw(Acme, 1, new DirectoryTopic("acme/logs/*", [], []), new DirectoryTopic("acme/own", [], []), new DirectoryGroup("mill@acme", []));

        Assert.Contains(advice, Cluster.HowToAllow(new(topic), Listed, toRead), StringComparison.Ordinal);
    }

    [Fact]
    public void B8_an_organisations_clients_and_topics_wait_for_its_own_confirmation()
    {
        PublicKey alice = Keys[8].PublicKey, gus = Keys[9].PublicKey;
        Topic ours = new("acme/a"), theirs = new("globex/a");
        Raw(Acme, 1, Client("alice@acme", 8), new DirectoryTopic(ours.Name, ["*"], ["*"]));
        Raw(Globex, 1, Client("gus@globex", 9), new DirectoryTopic(theirs.Name, ["*"], ["*"]), new Confirmation("globex"), new Confirmation("acme"));
        Restore();

        Assert.Equal(
            [false, false, false, true, true],
            new[] { (ours, alice), (theirs, alice), (ours, gus), (theirs, gus), (ours, Listed) }.Select(one => Cluster.MayRead(one.Item1, one.Item2)));
        Assert.Equal((true, false), (Cluster.MayRead(ours, Acme), Cluster.MayRead(ours, Globex)));
        Assert.Contains("`bft directory confirm`", Cluster.HowToAllow(ours, gus, toRead: true), StringComparison.Ordinal);

        Raw(Second, 1, new Confirmation("acme"));
        RemoveSecondAdmin();
        Assert.True(Cluster.MayRead(ours, alice) && Cluster.MayPublish(ours, gus));
        Restore();
        Assert.False(Cluster.MayRead(theirs, gus));
    }

    [Fact]
    public void O11_a_former_admins_refusal_stays_until_a_present_admin_accepts()
    {
        PublicKey orderer = Keys[8].PublicKey;
        Raw(Acme, 1, Client("orderer@acme", 8), new OwnerAcceptance("globex@acme", IsAccepted: true));
        Raw(Second, 2, new OwnerAcceptance("globex@acme", IsAccepted: false));

        RemoveSecondAdmin();
        Assert.False(Cluster.Rules.OrdersFor(orderer, "globex"));

        Change(edit => edit.AcceptOrdersOf("globex"));
        Assert.True(Cluster.Rules.OrdersFor(orderer, "globex"));
    }

    [Fact]
    public void B8_several_clients_of_the_file_wait_for_the_only_organisation()
    {
        Topic topic = new("acme/a");
        _yaml = _yaml.Replace("\nclients:\n", $"\nclients:\n  - name: other\n    key: \"{Keys[8].PublicKey}\"\n", StringComparison.Ordinal);
        Restore();
        Assert.Null(Cluster.Rules.WaitedFor(Listed));

        _yaml = string.Join('\n', _yaml.Split('\n').Where(line => !line.Contains("\"globex\"", StringComparison.Ordinal)));

        Assert.Equal("acme", Cluster.Rules.WaitedFor(Listed));
        Assert.False(Cluster.MayRead(topic, Listed) || Cluster.MayPublish(topic, Listed));
        Assert.Contains("`bft directory confirm`", Cluster.HowToAllow(topic, Listed, toRead: true), StringComparison.Ordinal);

        Raw(Acme, 1, new Confirmation("acme"));
        Assert.True(Cluster.MayRead(topic, Listed));
    }

    [Fact]
    public void B8_a_confirmation_repeats_lost_changes_and_neither_deletes_nor_exposes_restored_messages()
    {
        Raw(Acme, 1, Client("alice@acme", 8), Client("bob@acme", 9), new DirectoryTopic("acme/gone", [], []), new DirectoryTopic("acme/new", [], []));
        int restored = _records.Count;
        Raw(Acme, 2, new Removal(EntryKind.Client, "alice@acme"), new Removal(EntryKind.Topic, "acme/gone") { HasPurged = true });
        Raw(Acme, 3, Client("bob@acme", 10), new TopicPurge("inbox/bob@acme"), new TopicPurge("acme/new"), new DirectoryTopic("acme/new", [], ["*"]));
        Raw(Acme, 4, new DirectoryTopic("acme/kept", [], []) { RetainAge = TimeSpan.FromDays(9) });
        ClusterDirectory seen = Cluster.Directory;
        _records.RemoveRange(restored, _records.Count - restored);
        Restore();

        DirectoryEdit edit = Change(edit => edit.Confirm([seen]));

        Assert.Empty(edit.Draft.Purges);
        Assert.Equal(1UL, edit.Confirmed?.Version);
        Assert.Empty(Cluster.Directory.Clients);
        Assert.All(["acme/gone", "acme/new"], name => Assert.False(Cluster.MayRead(new(name), Listed), name));
        Assert.Equal(TimeSpan.FromDays(9), Cluster.PolicyFor(new("acme/kept"))!.RetainAge);
    }

    [Fact]
    public void A_member_that_leaves_a_group_loses_its_topic_that_has_an_entry_of_its_own()
    {
        Change(edit => Array.ForEach([Client("x@acme", 8), Client("y@acme", 9)], edit.AddClient));
        Change(edit => edit.SetGroup(new("mill", ["x"])));
        Change(edit => edit.SetTopic(new("dead/mill@acme", ["x"], ["x", "listed"])));
        Change(edit => edit.SetGroup(new("mill", ["y"])));

        Assert.Equal("Set the topic dead/mill@acme: publish y@acme; read listed, y@acme",
            Assert.Single(Cluster.Directory.Topics).Describe());
    }

    [Fact]
    public void Pruning_spares_a_topic_that_moves_under_a_new_entry_and_no_mailbox()
    {
        Raw(Globex, 1, Client("dan@globex", 8), new DirectoryTopic("globex/a", ["dan@globex"], []));
        DirectoryEdit edit = new(Cluster, Globex, Ed25519.Instance);
        edit.Apply(DirectoryFile.Parse("topics: {'inbox/*': {}, 'globex/*': {}}", "f"), prune: true);

        bool IsPurged(string name) =>
            edit.Draft.Purges.Any(purge => TopicPatterns.Covers(purge.Pattern, name) && purge.Includes(new(name)));
        Assert.Equal((true, false), (IsPurged("inbox/dan@globex"), IsPurged("globex/a")));
        Assert.All(edit.Records.ToSteps().Revoking, record => Assert.Equal("dan@globex", record.Entry.Name));
        Assert.Equal("globex/a", Assert.Single(edit.Records.ToSteps().Removing).Entry.Name);
    }

    [Fact]
    public void A_new_client_inherits_no_right_from_an_interrupted_removal_of_its_name()
    {
        Change(edit => edit.AddClient(Client("alice@acme", 8)));
        Change(edit => edit.SetTopic(new("acme/a", [], ["alice", "listed"])));
        DirectoryEdit interrupted = new(Cluster, Acme, Ed25519.Instance);
        interrupted.RemoveClient("alice");
        _records.AddRange(interrupted.Records.ToSteps().Revoking.Select(record => (Acme, record)));

        Change(edit => edit.AddClient(Client("alice@acme", 9)));

        Assert.Equal([Listed], Cluster.PolicyFor(new("acme/a"))!.Readers);
    }

    [Fact]
    public void D4_a_key_stays_with_its_organisation_through_any_later_record_and_a_checkpoint()
    {
        ClusterFile file = ClusterFile.Parse(_yaml, "cluster.yaml");
        DirectoryClient[] clients = [.. Enumerable.Range(0, 12).Select(i => Client($"c{i % 3}@acme", 8 + (i % 8)))];
        for (int seed = 0; seed < 100; seed++)
        {
            Random random = new(seed);
            DirectoryState state = new(file.Committee.Cluster, file.Limits, Ed25519.Instance);
            HashSet<(PublicKey Key, string Name)> given = [];
            foreach (DirectoryClient client in random.GetItems(clients, 8))
            {
                DirectoryEntry[] others =
                    [client, client with { Weight = 0 }, Retired(client), new Removal(EntryKind.Client, client.Name)];
                DirectoryRecord[] records =
                    [new(client, (ulong)random.Next(4)), new(others[random.Next(4)], (ulong)random.Next(4))];
                state.TryRestore(new AdminPart(random.Next(2) == 0 ? Acme : Second, "acme", 0, 0, [], records).Encode());
                given.Add((client.Key, client.Name));
            }

            DirectoryState restored = new(file.Committee.Cluster, file.Limits, Ed25519.Instance);
            Assert.All(state.Save(), part => Assert.True(restored.TryRestore(part)));
            state.Use(file.Ownership);
            restored.Use(file.Ownership);

            ClusterDirectory directory = restored.Evaluate();
            Assert.Equal(state.Evaluate().Clients, directory.Clients);
            Assert.Equal(given, directory.NamesEverGiven().ToHashSet());
            Assert.All(given, one => Assert.True(directory.HasNamed("acme", one.Key)));
        }
    }

    [Fact]
    public void D8_a_copy_of_the_entry_of_a_foreign_client_is_charged_to_nobody()
    {
        Raw(Globex, 1, Client("alice@acme", 8));

        Assert.Empty(Cluster.Directory.NamesEverGiven());
    }

    [Theory]
    [InlineData(0, 1, true)]
    [InlineData(1, 1, true)]
    [InlineData(1, DirectoryCodec.Format, false)]
    public void D6_what_an_older_release_has_read_is_read_again_and_its_records_stay(int ignored, byte format, bool readsAgain)
    {
        Slot tip = new(default, new Sequence(7));
        DirectoryRecord record = new(new Removal(EntryKind.Topic, "acme/a"), 1);
        AdminRecords saved = new("acme"), restored = new("acme");
        saved.Add(new AdminPart(Acme, "acme", 9000, ignored, [tip], [record]) { Format = format });

        foreach (AdminPart part in saved.Parts(Acme))
        {
            restored.Add(AdminPart.Parse(part.Encode())!);
        }

        Assert.Equal(readsAgain ? (0UL, 0L) : (8UL, 9000L), (restored.NextOf(tip.Stream).Value, restored.Bytes));
        Assert.Equal(readsAgain, restored.IsOutdated);
        Assert.Equal([tip], restored.Tips);
        Assert.Equal([record], restored.All);
        restored.Add(new AdminPart(Acme, "acme", 9000, ignored, [tip], []));
        Assert.False(restored.IsOutdated);
    }

    [Fact]
    public void D1_a_failed_removal_that_arrives_late_does_not_overrule_a_later_change()
    {
        Change(edit => edit.SetTopic(new("acme/a", [], ["*"])));
        DirectoryEdit failed = new(Cluster, Acme, Ed25519.Instance), later = new(Cluster, Acme, Ed25519.Instance);
        failed.RemoveTopic("acme/a", keepMessages: true);
        later.SetTopic(new("acme/a", ["*"], []));

        _records.AddRange(later.Records.ToSteps(2000).Setting.Concat(failed.Records.ToSteps(1000).Removing).Select(record => (Acme, record)));

        Assert.Equal(["*"], Assert.Single(Cluster.Directory.Topics).Publishers);
    }

    [Fact]
    public void D10_a_removal_that_has_waited_deletes_no_more_than_it_has_shown_and_purges_once()
    {
        Raw(Acme, 1, new DirectoryTopic("acme/*", [], []), new DirectoryTopic("acme/kept", [], []), Client("bob@acme", 8));
        DirectoryEdit prefix = new(Cluster, Second, Ed25519.Instance), client = new(Cluster, Second, Ed25519.Instance);
        prefix.RemoveTopic("acme/*");
        client.RemoveClient("bob");

        Change(edit => edit.RemoveTopic("acme/kept", keepMessages: true));
        Change(edit => edit.RotateClient(Client("bob@acme", 9)));

        PurgeRequest purge = Assert.Single(prefix.Rebase(Cluster, null).Draft.Purges);
        Assert.True(purge.Includes(new Topic("acme/other")));
        Assert.False(purge.Includes(new Topic("acme/kept")));
        Assert.Empty(prefix.Rebase(Cluster, prefix.Changes).Draft.Purges);
        Assert.Throws<DirectoryException>(() => client.Rebase(Cluster, null));
    }

    [Fact]
    public void Adopting_repeats_the_purges_of_another_admin_with_their_counters()
    {
        Raw(Second, 1234, new TopicPurge("acme/a"));

        Assert.Equal([new DirectoryRecord(new TopicPurge("acme/a"), 1234)], Change(edit => edit.Adopt()).AdoptedPurges);
    }

    [Fact]
    public void O11_the_orderer_of_cluster_yaml_belongs_to_its_organisation_and_works_for_all_until_it_refuses()
    {
        PublicKey orderer = Keys[14].PublicKey;
        AddOrderers();

        Assert.Equal(orderer, Cluster.ClientNamed("witness-orderer", Acme)?.Key);
        Assert.Equal("acme", Cluster.Directory.OrganisationOf(orderer));
        Assert.True(Cluster.Directory.HasNamed("acme", orderer));
        Assert.Null(Cluster.Directory.ManagedBy(orderer));
        Assert.True(Cluster.Rules.OrdersFor(orderer, "globex"));
        Refused("listed in cluster.yaml", edit => edit.RemoveClient("witness-orderer"));
        Refused("already lists", edit => edit.AddClient(Client("witness-orderer@acme", 8)));

        Change(edit => edit.RefuseOrdersOf("globex"));
        Assert.False(Cluster.Rules.OrdersFor(orderer, "globex"));
    }

    [Fact]
    public void O1_an_added_orderer_takes_the_place_of_the_one_in_cluster_yaml_in_new_orders()
    {
        AddOrderers();
        Assert.Equal(["witness-orderer@acme", "witness-orderer@globex"], OrderersOfNewTopic());

        Change(edit => edit.AddClient(Client("orderer@acme", 8)));
        Assert.Equal(["orderer@acme", "witness-orderer@globex"], OrderersOfNewTopic());

        IEnumerable<string> OrderersOfNewTopic()
        {
            DirectoryEdit edit = new(Cluster, Acme, Ed25519.Instance) { Signer = Keys[4] };
            edit.SetTopic(new("acme/bids", [], []));
            edit.Orders.SetOrderers("acme/bids", null);
            return edit.Orders.FindOrder("acme/bids")!.Orderers.Select(Cluster.LabelOf);
        }
    }

    [Fact]
    public void The_organisations_reach_a_client_with_their_orderers()
    {
        byte[] without = Cluster.Ownership.Bytes;
        AddOrderers();

        byte[] with = Cluster.Ownership.Bytes;
        Assert.Equal(without, with[..without.Length]);
        Assert.Equal([Keys[14].PublicKey, Keys[15].PublicKey], DirectoryCodec.ReadOrganisations(with)!.Select(one => one.Orderer));
        Assert.All(DirectoryCodec.ReadOrganisations(without)!, one => Assert.Null(one.Orderer));
        Assert.Null(DirectoryCodec.ReadOrganisations(with.AsSpan(..^1)));
        Assert.Null(DirectoryCodec.ReadOrganisations([.. without, 0, 0, 0, 0]));
    }

    [Theory]
    [InlineData(4, "has the key of an admin")]
    [InlineData(6, "share the key of an orderer")]
    [InlineData(15, "share the key of an orderer")]
    public void An_orderer_needs_a_key_of_its_own(int key, string reason)
    {
        AddOrderers(key);

        Assert.Contains(reason, Assert.Throws<ClusterFileException>(() => Cluster).Message, StringComparison.Ordinal);
    }

    private void AddOrderers(int ofAcme = 14) => _yaml = Cluster.WithOrganisations(
        [.. Cluster.Directory.Organisations.Select(one => one with { Orderer = Keys[one.Name == "acme" ? ofAcme : 15].PublicKey })]).ToYaml();

    private static DirectoryClient Client(string name, int key) => DirectoryClient.Sign(name, Keys[key], null);

    private static RetiredKey Retired(DirectoryClient client) => new(client.Name, client.Key, client.Proof);

    private string Shown() => DirectoryFileWriter.Write(Cluster.Directory, Cluster.Directory.Organisations[0]);

    private void RemoveSecondAdmin() => _yaml = _yaml.Replace($", \"{Second}\"", "", StringComparison.Ordinal);

    private void Restore()
    {
        RestoreDeclaration declaration = new(Cluster.Committee);
        Assert.All(Keys[..3], key => Assert.True(declaration.TrySign(key)));
        _restored = declaration.Declared;
    }

    private void Raw(PublicKey admin, ulong version, params DirectoryEntry[] entries) =>
        _records.AddRange(entries.Select(entry => (admin, new DirectoryRecord(entry, version))));

    private DirectoryEdit Change(Action<DirectoryEdit> change)
    {
        DirectoryEdit edit = new(Cluster, Acme, Ed25519.Instance);
        change(edit);
        _records.AddRange(edit.Records.ToRecords().Select(record => (Acme, record)));
        return edit;
    }

    private void Refused(string reason, Action<DirectoryEdit> change) =>
        Assert.Contains(reason, Assert.Throws<DirectoryException>(() => Change(change)).Message, StringComparison.Ordinal);
}
