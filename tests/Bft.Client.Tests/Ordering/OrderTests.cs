using System.IO.Pipelines;
using System.Security.Cryptography;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Ordering;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;

namespace Bft.Client.Tests;

/// <summary>Ordered topics on real witnesses, with the orderers in this process.</summary>
public sealed class OrderTests : DirectoryCluster
{
    private const string Bids = "acme/bids";
    private const string Theirs = "globex/bids";

    private static readonly SubscriptionOptions InOrder = new() { Ordered = true, UntilEnd = true };

    private readonly Dictionary<string, BftClient> _orderers = new(StringComparer.Ordinal);

    private BftClient Listed => field ??= Cluster.Connect("listed");

    [Fact]
    public async Task O7_readers_cursors_and_publishers_agree_on_each_position()
    {
        await using Running running = await BeginAsync("a@acme", "b@acme", "c@globex", "d@globex");
        BftClient[] publishers = [Listed, await AddAsync("bob@globex")];
        (OrderPosition Position, string Text)[] placed =
            [.. (await Task.WhenAll(publishers.Select((client, index) => PlaceAsync(client, $"p{index}", 12)))).SelectMany(all => all).Order()];
        string[] texts = [.. placed.Select(one => one.Text)];

        Assert.Equal(Enumerable.Range(0, 24).Select(batch => new OrderPosition(batch)), placed.Select(one => one.Position));
        Assert.Equal(texts, await ReadAsync(Listed, Bids, InOrder));
        Assert.Equal(texts, await ReadAsync(publishers[1], Bids, InOrder with { QueueBytesMax = 1 }));
        Assert.Equal(texts[17..], await ReadAsync(Listed, Bids, InOrder with { StartAtPosition = new OrderPosition(17) }));
        Assert.Equal(texts.Where(text => text[1] == '1'), await ReadAsync(Listed, Bids, InOrder with { Subjects = ["p1"] }));
        Assert.Empty(await ReadAsync(Listed, Bids, InOrder with { From = StartFrom.Latest }));

        SubscriptionOptions saved = InOrder with { CursorName = "ledger" };
        await using (Subscription first = await Listed.SubscribeAsync(Bids, saved, Token))
        {
            await foreach (Delivery delivery in first.Take(5))
            {
                await first.CommitAsync(delivery, Token);
            }
        }

        Topic topic = new(Bids);
        Assert.Equal(19, (await Listed.GetStreamsAsync(topic, Listed.Cursors.Read(topic, "ledger"), Token)).Sum(stream => stream.Messages));
        Assert.Equal(texts[5..], await ReadAsync(Listed, Bids, saved));
        await Listed.Cursors.ResetAsync(topic, saved with { StartAtPosition = new OrderPosition(22) }, Token);
        Assert.Equal(texts[22..], await ReadAsync(Listed, Bids, saved));
        await Assert.ThrowsAsync<OrderException>(() => ReadAsync(Listed, Bids, saved with { Ordered = false, IgnoreOrder = true }));
    }

    [Fact]
    public async Task O9_O10_another_organisation_must_approve_new_orderers_and_proofs_span_the_change()
    {
        await using Running running = await BeginAsync("a@acme", "c@globex");
        await PlaceAsync(Listed, "before", 2);
        running.Start(_orderers["e@globex"] = await AddAsync("e@globex"));
        await SetOrderersAsync("e@globex");
        OrderStatus status = null!;
        await UntilAsync(async () => (status = await _orderers["c@globex"].Orders.GetStatusAsync(Bids, Token)).Orderers[0].HasApproved);

        Assert.Equal([_orderers["e@globex"].Identity], status.NextOrderers);
        Assert.False(status.Orderers[1].HasApproved);
        await _orderers["c@globex"].Orders.ApproveAsync(Bids, status, Token);
        await UntilAsync(async () => (await Listed.Orders.GetStatusAsync(Bids, Token)).NextOrderers is []);
        await ChangeAsync(edit => edit.DropFormerOrderers(Bids));
        await PlaceAsync(Listed, "after", 1);

        using MemoryStream file = new();
        await new TopicExport(Listed).WriteAsync(Bids, file, new() { Ordered = true }, Token);
        ExportReader reader = new(new MemoryStream(file.ToArray()), Listed.Cluster.Committee);
        ReceiptVerifier verifier = new(Listed.Cluster.Committee, Crypto.Ed25519.Instance);
        List<(string, long, int)> proven = [];
        while (reader.ReadNext() is { } batch)
        {
            Assert.True(verifier.TryVerify(batch.ToReceipt().Encode(), out VerifiedReceipt? receipt, out _));
            proven.Add((batch[0].GetText(), receipt.OrderPosition!.Value.Batch, receipt.Order!.Replacements));
        }

        Assert.Equal([("before 0", 0, 0), ("before 1", 1, 0), ("after 0", 2, 1)], proven);
        Assert.True(reader is { Problems: [], Order: { FirstBatch: 0, LastBatch: 2, MissingBatches: 0, Charters.Count: 2 } });
        Assert.Equal("", string.Join(' ', reader.Facts.Judge().Reasons));
        Assert.Equal(Listed.Cluster.OrderOf(new Topic(Bids)), reader.Order.Order.Id);
        Assert.False(Acme.Cluster.MayPublish(CutReader.TopicOf(new Topic(Bids)), _orderers["c@globex"].Identity));
    }

    [Fact]
    public async Task O15_a_default_export_has_the_order_and_says_which_message_came_first()
    {
        await using Running running = await BeginAsync("a@acme");
        await PlaceAsync(await AddAsync("bob@globex"), "bid", 1);
        await PlaceAsync(Listed, "closed", 1);

        (TopicExport export, byte[] file) = await ExportAsync(null);
        Assert.True(export is { IsOrdered: true, WhyNoOrder: null, Verdict.Kind: VerdictKind.Whole });
        Precedence answer = Ask(file, "1:0", "bob@globex order 0:0");
        Assert.Equal(PrecedenceKind.After, answer.Kind);
        Assert.Equal(
            "The message order 0:0 of \"bob@globex\" came before order 1:0 of \"listed\" in the topic \"acme/bids\". "
                + "That order rests on \"a@acme\".",
            answer.Summary);
        Assert.Equal(PrecedenceKind.After, Ask(file, "1:0", "bob order 0:0").Kind);
        Assert.Equal("not-found", Ask(file, "0:0", "2:0").Reason);
        Assert.Throws<ArgumentException>(() => Ask(file, "0:0", "closed"));

        (export, file) = await ExportAsync(new() { IgnoreOrder = true });
        Assert.True(export is { IsOrdered: false, WhyNoOrder: null, Verdict.Kind: VerdictKind.Partial });
        Assert.Equal("no-position", Ask(file, $"{answer.Messages[0].Position}", $"{answer.Messages[1].Position}").Reason);

        Precedence Ask(byte[] bytes, string one, string other) =>
            new ProofVerifier(Listed.Cluster).WhichCameFirst([new MemoryStream(bytes)], one, other);

        async Task<(TopicExport, byte[])> ExportAsync(SubscriptionOptions? start)
        {
            using MemoryStream output = new();
            TopicExport run = new(Listed);
            await run.WriteAsync(Bids, output, start, Token);
            return (run, output.ToArray());
        }
    }

    [Fact]
    public async Task O14_a_feed_has_each_unread_batch_once_with_its_position_and_ends_with_the_order()
    {
        await using Running running = await BeginAsync("a@acme");
        await PlaceAsync(Listed, "one", 2);
        await PlaceAsync(await AddAsync("bob@globex"), "two", 2);
        DeliveredBatch[] all = await Listed.ReadAsync(new Topic(Bids), InOrder, Token).Batches().ToArrayAsync(Token);
        Cursor from = new(new Topic(Bids));
        from.Set(new StreamId(Listed.Cluster.OrderOf(from.Topic)!.Value), new CursorPosition(new Sequence(1)));
        from.Advance(all[0].Statement.Reference);
        from.Advance(all[2].Statement.Reference);
        using ProofRelay relay = new(Listed);
        Pipe pipe = new();
        Task feed = relay.WriteFeedAsync(from, pipe.Writer.AsStream(), Token);
        ExportReader reader = new(pipe.Reader.AsStream(), Listed.Cluster.Committee);

        Assert.Equal(("one 1", 1), await NextAsync());
        Assert.Equal(("two 1", 3), await NextAsync());
        await PlaceAsync(await AddAsync("carol@globex"), "live", 1);
        Assert.Equal(("live 0", 4), await NextAsync());
        await ChangeAsync(edit => edit.EndOrder(Bids));
        await Assert.ThrowsAsync<OrderException>(() => feed);

        async Task<(string, long)> NextAsync()
        {
            DeliveredBatch batch = (await Task.Run(reader.ReadNext).WaitAsync(Token))!;
            return (batch[0].GetText(), batch.OrderPosition!.Value.Batch);
        }
    }

    [Fact]
    public async Task O10_an_export_may_neither_swap_batches_nor_drop_one_in_silence()
    {
        await using Running running = await BeginAsync("a@acme");
        await PlaceAsync(Listed, "one", 1);
        await PlaceAsync(await AddAsync("bob@globex"), "two", 1);
        await PlaceAsync(await AddAsync("carol@globex"), "three", 1);

        Assert.Empty(await ProblemsOfAsync(0, 1, 2));
        Assert.Empty(await ProblemsOfAsync(1, 2));
        Assert.Equal(ExportProblemKind.Gap, Assert.Single(await ProblemsOfAsync(0, 2)).Kind);
        Assert.NotEmpty(await ProblemsOfAsync(1, 0, 2));

        async Task<IReadOnlyList<ExportProblem>> ProblemsOfAsync(params int[] positions)
        {
            using MemoryStream file = new();
            ExportWriter writer = new(file, Listed.Cluster.Committee.Cluster, new Topic(Bids));
            foreach (int position in positions)
            {
                await using Subscription one = await Listed.SubscribeAsync(Bids, InOrder with { StartAtPosition = new(position) }, Token);
                await foreach (DeliveredBatch batch in one.ReadBatchesAsync(Token).Take(1))
                {
                    writer.Write(batch);
                }
            }

            writer.Complete();
            ExportReader reader = new(new MemoryStream(file.ToArray()), Listed.Cluster.Committee);
            while (reader.ReadNext() is not null)
            {
            }

            return reader.Problems;
        }
    }

    [Fact]
    public async Task O8_positions_go_on_after_a_purge_a_restart_and_a_malformed_record()
    {
        await using Running running = await BeginAsync("a@acme");
        BftClient orderer = _orderers["a@acme"];
        await PlaceAsync(Listed, "old", 3);
        await ChangeAsync(edit => edit.PurgeTopic(Bids));
        await UntilAsync(async () => (await Listed.Orders.GetStatusAsync(Bids, Token)).OrderedBatches == 3);
        List<SlotsSkipped> purged = [];
        Assert.Empty(await ReadAsync(Listed, Bids, InOrder with { StartAtPosition = new OrderPosition(1), OnSkipped = purged.Add }));
        Assert.Equal((1UL, 3UL), (Assert.Single(purged).First.Value, purged[0].Floor.Value));
        await running.DisposeAsync();
        await using Running again = new(Token);
        OrdererService service = again.Start(orderer);

        Assert.Equal(new OrderPosition(3), (await PlaceAsync(Listed, "new", 1))[0].Position);
        await PublishAsync(orderer, CutReader.TopicOf(new Topic(Bids)).Name, "junk");
        await UntilAsync(() => Task.FromResult(NoticesOf<OrdererNotice>(orderer).Any(one => one.Description.Contains("malformed", StringComparison.Ordinal))));
        Assert.Equal(1, service.IgnoredRecords);
        List<SlotsSkipped> gaps = [];
        Assert.Equal(["new 0"], await ReadAsync(Listed, Bids, InOrder with { OnSkipped = gaps.Add }));
        Assert.Equal((0UL, 3UL, true), (Assert.Single(gaps).First.Value, gaps[0].Floor.Value, gaps[0].IsOfOrder));
        await Assert.ThrowsAsync<OrdererInUseException>(() => new OrdererService(orderer).RunAsync(Token));
    }

    [Fact]
    public async Task O1_the_records_follow_their_topic_and_a_removal_ends_the_order()
    {
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.SetOrderers(Bids, ["listed"])));
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Bids, ["listed"], []) { RetainAge = TimeSpan.FromDays(1), RetainBytes = 9999 }));
        await Assert.ThrowsAsync<OrderException>(() => Listed.Orders.GetStatusAsync(Bids, Token));
        BftClient orderer = await AddAsync("orderer@acme");
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.SetOrderers(Bids)));
        await AddAsync("orderer@globex");
        await Acme.Directory.RefreshAsync(Token);
        await ChangeAsync(edit => edit.SetOrderers(Bids));

        Topic topic = new(Bids);
        Topic records = CutReader.TopicOf(topic);
        TopicPolicy policy = Acme.Cluster.PolicyFor(records)!;
        Assert.Equal((TimeSpan.FromMinutes(1441), null), (policy.RetainAge, policy.RetainBytes));
        Assert.True(Acme.Cluster.MayRead(topic, orderer.Identity) && Acme.Cluster.MayRead(records, Listed.Identity));
        Assert.False(Acme.Cluster.MayPublish(records, Listed.Identity) || Acme.Cluster.MayRead(records, Globex.Identity));
        await Assert.ThrowsAsync<DirectoryException>(() => Globex.Directory.ChangeAsync(edit => edit.PurgeTopic(records.Name), Token));
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(records.Name, ["*"], ["*"]))));

        await ChangeAsync(edit => edit.RemoveTopic(Bids));
        await OpenAsync(Bids);
        Assert.Null(Acme.Cluster.OrderOf(topic));
        Assert.False(Acme.Cluster.HasPolicyFor(records));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O1_an_append_only_topic_has_only_the_order_that_its_promise_names()
    {
        await LimitShareAsync();
        await using Running running = await BeginAsync("a@acme");
        await PlaceAsync(Listed, "trial", 1);
        TopicOrder trial = Acme.Cluster.Directory.OrderOf(Bids)!;
        await ChangeAsync(edit => edit.RemoveTopic(Bids));
        await OpenAsync(Bids);
        await ChangeAsync(edit => edit.MakeAppendOnly(Bids));
        await SetOrderersAsync("a@acme");
        Assert.Equal(new OrderPosition(0), (await PlaceAsync(Listed, "real", 1))[0].Position);

        // A4: the message that fills the share still gets its position.
        await PublishAsync(await AddAsync("alice@acme"), Bids, Junk(150_000));
        Assert.Equal(2, (await ReadAsync(Listed, Bids, InOrder)).Length);

        DirectoryFile file = FileOfAcme();
        Crypto.Digest real = file.Orders[0].OrderId;

        // The owner's tool refuses each of these steps.
        Assert.Empty((await ApplyAsync(trial, replaces: true)).Changes);
        await PublishRawAsync(Acme, "acme", new Removal(EntryKind.Order, Bids));
        await UntilAsync(async () => (await Listed.Directory.RefreshAsync(Token)).OrderOf(new Topic(Bids)) is null);
        OrderException gone = await Assert.ThrowsAsync<OrderException>(() => ReadAsync(Listed, Bids, InOrder));
        Assert.Contains("promised order", gone.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<DirectoryException>(() => SetOrderersAsync("a@acme"));

        // The witnesses refuse a second promise, also if the owner's tool asks them.
        TopicPromise second = new(BuiltInTopics.Order + Bids, new AppendOnlyPromise(AppendOnlyPromise.Unconfirmed, null)) { Order = trial.OrderId };
        DirectoryEdit asking = await Acme.Directory.EditAsync(Token);
        await using (AdminLease lease = new(Acme.Committees))
        await using (AdminHost host = new(Acme, lease, Token))
        {
            await host.AcquireLeaseAsync();
            PromiseConsents consents = new(host, asking);
            await Assert.ThrowsAsync<DirectoryException>(() => consents.CollectAsync(second));
            Assert.NotNull((await consents.CollectAsync(second with { Order = real })).Consent);
        }

        await ChangeAsync(edit => edit.Apply(file));
        await UntilAsync(async () => (await Listed.Directory.RefreshAsync(Token)).OrderOf(new Topic(Bids)) == real);
        Assert.Equal(2, (await ReadAsync(Listed, Bids, InOrder)).Length);
    }

    [Fact]
    public async Task O1_an_old_file_changes_no_order_that_goes_on_or_has_ended()
    {
        await using Running running = await BeginAsync("a@acme");
        DirectoryFile file = FileOfAcme();
        await SetOrderersAsync("listed");
        await ChangeAsync(edit => edit.Apply(file, prune: true));
        TopicOrder unfinished = Acme.Cluster.Directory.OrderOf(Bids)!;
        Assert.Equal([Listed.Identity], unfinished.Orderers);
        Assert.True((unfinished with { Former = [] }).IsLaterThan(unfinished));
        Assert.False(unfinished.IsLaterThan(unfinished with { Former = [] }));

        // B6: a file changes a present order only on request, and the list of lost changes shows what an old one has undone.
        ClusterDirectory seen = Acme.Cluster.Directory;
        await ApplyAsync(file.Orders[0], replaces: true);
        Assert.Equal([_orderers["a@acme"].Identity], Acme.Cluster.Directory.OrderOf(Bids)!.Keys);
        Assert.Single(LostChanges.Between([seen], Acme.Cluster.Directory));

        ClusterDirectory restored = Acme.Cluster.Directory;
        await ChangeAsync(edit => edit.EndOrder(Bids));
        await ChangeAsync(edit => edit.Apply(file));
        Assert.Null(Acme.Cluster.OrderOf(new Topic(Bids)));

        // The list names the order's end, but not the purge of its records, which alone would hit a later order.
        Assert.NotNull(Acme.Cluster.Directory.PurgeOf(CutReader.TopicOf(new Topic(Bids))));
        Assert.IsType<Removal>(Assert.Single(LostChanges.Between([Acme.Cluster.Directory], restored)));

        await SetOrderersAsync("listed");
        seen = Acme.Cluster.Directory;
        TopicOrder second = seen.OrderOf(Bids)!;
        await ChangeAsync(edit => edit.Apply(file));
        Assert.Equal(second.OrderId, Acme.Cluster.OrderOf(new Topic(Bids)));

        await Assert.ThrowsAsync<DirectoryException>(() => ApplyAsync(file.Orders[0], replaces: true));
        Assert.Empty(LostChanges.Between([seen], Acme.Cluster.Directory));

        string text = DirectoryFileWriter.TextOf(file.Orders[0]);
        foreach (string line in (string[])[$"other: {text}", $"{Bids}: {text[..^8]}", $"{Bids}: yes!", $"{Bids}: \"\"", $"{Bids}: [a]"])
        {
            Assert.Throws<ClusterFileException>(() => DirectoryFile.Parse($"orders:\n  {line}\n", "acme.yaml"));
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task D8_an_orderer_that_fills_the_share_loses_only_its_own_records()
    {
        await LimitShareAsync();
        await using Running running = await BeginAsync(["a@acme", "b@acme", "c@acme", "d@acme"], runningCount: 3);
        await PlaceAsync(Listed, "kept", 3);
        string records = CutReader.TopicOf(new Topic(Bids)).Name;
        string[] junk = [.. Enumerable.Range(0, 30).Select(_ => Junk(10_000))];

        await PublishAsync(_orderers["d@acme"], records, junk);
        await OpenAsync("acme/bulk");
        await PublishAsync(Listed, "acme/bulk", junk);
        await UntilAsync(async () => (await ReadAsync(Listed, "acme/bulk")).Length < 10);
        await UntilAsync(async () => (await ReadAsync(Listed, records)).Count(junk.Contains) < 10);

        Assert.Equal(["kept 0", "kept 1", "kept 2"], await ReadAsync(Listed, Bids, InOrder));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A4_the_records_of_one_order_leave_room_for_those_of_another()
    {
        await LimitShareAsync("400KB");
        await using Running running = await BeginAsync(["a@acme", "b@acme", "c@acme", "d@acme"], runningCount: 3);
        await OpenAsync("acme/other");
        await ChangeAsync(edit =>
        {
            edit.SetOrderers("acme/other", ["a@acme"]);
            edit.MakeAppendOnly("acme/other");
            edit.MakeAppendOnly(Bids);
        });
        string records = CutReader.TopicOf(new Topic(Bids)).Name;

        await PublishAsync(_orderers["d@acme"], records, Junk(240_000));
        await PublishAsync(Listed, "acme/other", "goes on");

        Assert.Equal(["goes on"], await ReadAsync(Listed, "acme/other", InOrder));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A4_an_orderer_that_writes_junk_stops_only_itself()
    {
        await LimitShareAsync("1MB");
        await using Running running = await BeginAsync(["a@acme", "b@acme", "c@acme", "d@acme"], runningCount: 3);
        await ChangeAsync(edit => edit.MakeAppendOnly(Bids));
        await PlaceAsync(Listed, "before", 1);

        // One batch is more than twice the share, and nothing can refuse it in time.
        BftClient faulty = _orderers["d@acme"];
        await WriteJunkAsync(faulty, 2_050_000);

        Assert.Equal(new OrderPosition(3), (await PlaceAsync(Listed, "after", 3))[^1].Position);
        await Assert.ThrowsAnyAsync<PublishRefusedException>(() => WriteJunkAsync(faulty, 10));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A4_an_owner_gets_no_more_room_by_naming_key_after_key()
    {
        await LimitShareAsync();
        await using Running running = await BeginAsync(["a@acme"], runningCount: 0);
        await ChangeAsync(edit => edit.MakeAppendOnly(Bids));
        await WriteJunkAsync(_orderers["a@acme"], 110_000);
        await WriteAsNewOrdererAsync("b@acme");

        await Assert.ThrowsAnyAsync<PublishRefusedException>(() => WriteAsNewOrdererAsync("c@acme"));

        async Task WriteAsNewOrdererAsync(string name)
        {
            _orderers[name] = await AddAsync(name);
            await SetOrderersAsync(name);
            await WriteJunkAsync(_orderers[name], 110_000);
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task D8_an_order_keeps_its_part_whatever_other_orders_write()
    {
        await LimitShareAsync();
        await using Running running = await BeginAsync("a@acme");
        string[] names = ["b@acme", "c@acme", "d@acme", "e@globex"];
        BftClient[] others = [await AddAsync(names[0]), await AddAsync(names[1]), await AddAsync(names[2]), await AddAsync(names[3])];
        await Acme.Directory.RefreshAsync(Token);
        await OpenAsync("acme/other");
        await OpenAsync("acme/promised");
        await ChangeAsync(edit =>
        {
            edit.SetOrderers("acme/other", names);
            edit.SetOrderers("acme/promised", names);
            edit.MakeAppendOnly("acme/promised");
        });
        await PlaceAsync(Listed, "kept", 40);

        // In acme/other, each of these keys writes less than the orderer of the bids.
        foreach (BftClient other in others)
        {
            await other.Directory.RefreshAsync(Token);
            await PublishAsync(other, BuiltInTopics.Order + "acme/other", Junk(15_000));
            await PublishAsync(other, BuiltInTopics.Order + "acme/promised", Junk(15_000));
        }

        // The cut of these messages shows that the witnesses have fitted the shares since then.
        await OpenAsync("acme/bulk");
        await PublishAsync(Listed, "acme/bulk", [.. Enumerable.Range(0, 10).Select(_ => Junk(20_000))]);
        await UntilAsync(async () => (await ReadAsync(Listed, "acme/bulk")).Length < 10);
        Assert.Equal(40, (await ReadAsync(Listed, Bids, InOrder)).Length);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task D9_an_orderer_whose_only_order_has_forked_still_follows_the_directory()
    {
        BftClient orderer = await AddAsync("a@acme");
        BftClient[] faulty = [await AddAsync("x@globex"), await AddAsync("y@globex"), await AddAsync("z@globex")];
        await ChangeAsync(edit => edit.AcceptOrdersOf("globex"));
        await Globex.Directory.RefreshAsync(Token);
        await Globex.Directory.ChangeAsync(
            edit =>
            {
                edit.SetTopic(new DirectoryTopic("globex/bids", [], []));
                edit.SetOrderers("globex/bids", ["a@acme", "x@globex", "y@globex", "z@globex"]);
            },
            Token);
        await using Running running = new(Token);
        OrdererService service = running.Start(orderer);
        await UntilAsync(() => Task.FromResult(service.Measure().Count == 1));
        OrderGenesis genesis = Globex.Cluster.Directory.OrderOf("globex/bids")!.Genesis;
        CharterChain chain = new(genesis, Crypto.Ed25519.Instance);
        await using (Publisher publisher = await faulty[0].OpenPublisherAsync(CutReader.TopicOf(genesis.Topic), null, Token))
        {
            foreach (ulong purgedUpTo in (ulong[])[1, 2])
            {
                Cut cut = new Frontier(genesis.Id).Extend([], purgedUpTo, null).Cut!;
                OrderVote vote = new(OrderVoteKind.Commit, 0, 0, cut.Height, cut.Digest);
                OrderVotes votes = faulty.Select(one => chain.Sign(vote, one.Options.Identity!))
                    .Aggregate((all, one) => all.With(one.Signatures));
                await publisher.PublishAsync(new OrderRecord(genesis.Id) { Final = new VotedCut(cut, votes) }.Encode(), Token);
            }
        }

        await UntilAsync(() => Task.FromResult(service.Measure().Single().Lag > TimeSpan.Zero));
        await OpenAsync(Bids);
        await SetOrderersAsync("a@acme");

        Assert.Equal(new OrderPosition(0), (await PlaceAsync(Listed, "own", 1))[0].Position);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O1_a_promised_order_goes_on_after_a_thief_has_spoiled_and_removed_it()
    {
        await LimitShareAsync();
        await using (Running before = await BeginAsync("a@acme"))
        {
            await ChangeAsync(edit => edit.MakeAppendOnly(Bids));
            await PlaceAsync(Listed, "before", 1);
        }

        TopicOrder order = Acme.Cluster.Directory.OrderOf(Bids)!;
        await PublishRawAsync(Acme, "acme", order with { Wanted = new Charter((long)Sequence.MaxValue, [Listed.Identity]) });
        await PublishRawAsync(Acme, "acme", new Removal(EntryKind.Order, Bids));
        BftClient next = Connect();
        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal));

        ClusterDirectory trusted = await next.Directory.ReadTrustingAsync(Acme.Identity, "acme", Token);
        string file = DirectoryFileWriter.Write(trusted, trusted.Ownership.Named("acme")!);
        await next.Directory.ChangeAsync(edit => edit.Apply(DirectoryFile.Parse(file, "acme.yaml")), Token);
        await next.Directory.ChangeAsync(edit => edit.SetOrderers(Bids, ["a@acme"]), Token);
        await next.Directory.ChangeAsync(edit => edit.Apply(DirectoryFile.Parse(file, "acme.yaml")), Token);
        TopicOrder corrected = next.Cluster.Directory.OrderOf(Bids)!;
        Assert.Equal([_orderers["a@acme"].Identity], corrected.Orderers);

        // O9: the forged serial has left room for further replacements.
        DirectoryEdit replacing = await next.Directory.EditAsync(Token);
        replacing.SetOrderers(Bids, ["listed"]);
        Assert.InRange(replacing.Orders.FindOrder(Bids)!.Wanted.Serial, corrected.Wanted.Serial + 1, (long)Sequence.MaxValue);

        await using Running running = new(Token);
        running.Start(_orderers["a@acme"]);
        await Listed.Directory.RefreshAsync(Token);
        await PublishAsync(Listed, Bids, "after");
        Assert.Equal(["before 0", "after"], await ReadAsync(Listed, Bids, InOrder));
    }

    [Fact]
    public async Task O9_an_order_from_a_clock_that_was_ahead_can_be_replaced_and_ended()
    {
        BftClient orderer = await AddAsync("a@acme");
        await OpenAsync(Bids);
        Charter charter = new(DateTimeOffset.UtcNow.AddDays(30).ToUnixTimeMilliseconds(), [orderer.Identity]);
        OrderGenesis genesis = OrderGenesis.Sign(Acme.Cluster.Committee.Cluster, new Topic(Bids), charter, Acme.Committees.Current.Session.Signer);
        TopicOrder lost = new(Bids, genesis, charter, []);
        await ApplyAsync(lost);

        await SetOrderersAsync("listed");
        await ApplyAsync(lost);
        Assert.Equal([Listed.Identity], (await Acme.Orders.GetStatusAsync(Bids, Token)).NextOrderers);

        // A request that cannot follow the present charter makes nobody a former orderer.
        TopicOrder stale = lost with { Wanted = new Charter(1, [Listed.Identity]), Former = [orderer.Identity] };
        await ApplyAsync(stale, replaces: true);
        Assert.Equal(1, Acme.Cluster.Directory.OrderOf(Bids)!.Wanted.Serial);
        Assert.Empty((await Acme.Orders.GetStatusAsync(Bids, Token)).FormerOrderers);

        await ChangeAsync(edit => edit.EndOrder(Bids));
        await ApplyAsync(lost);
        Assert.Null(Acme.Cluster.OrderOf(new Topic(Bids)));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O9_a_withdrawn_handover_that_may_still_become_final_keeps_the_replacement_open()
    {
        await using Running none = await BeginAsync(["a@acme", "c@globex"], runningCount: 0);
        await SetOrderersAsync("listed");
        TopicOrder order = Acme.Cluster.Directory.OrderOf(Bids)!;
        await SetOrderersAsync("a@acme", "c@globex");
        CharterChain chain = new(order.Genesis, Crypto.Ed25519.Instance);
        BftClient committer = _orderers["a@acme"];
        OrderVotes own = chain.Sign(chain.ApprovalOf(order.Wanted)!.Value, committer.Options.Identity!);
        OrderVotes both = own.With(chain.Sign(own.Vote, _orderers["c@globex"].Options.Identity!).Signatures);
        await using Publisher records = await committer.OpenPublisherAsync(CutReader.TopicOf(order.Genesis.Topic), null, Token);

        Assert.Empty((await CommitAsync(own)).NextOrderers);
        OrderStatus status = await CommitAsync(both);

        Assert.NotEmpty(status.NextOrderers);
        Assert.Equal([Listed.Identity], status.Successors);

        async Task<OrderStatus> CommitAsync(OrderVotes approvals)
        {
            Cut cut = new Frontier(order.OrderId).Extend([], 0, new Replacement(order.Wanted, approvals)).Cut!;
            OrderVotes vote = chain.Sign(new OrderVote(OrderVoteKind.Commit, 0, 0, cut.Height, cut.Digest), committer.Options.Identity!);
            await records.PublishAsync(new OrderRecord(order.OrderId) { Commit = new VotedCut(cut, vote) }.Encode(), Token);
            return await Acme.Orders.GetStatusAsync(Bids, Token);
        }
    }

    [Fact]
    public async Task O9_a_full_list_of_former_orderers_does_not_block_a_replacement()
    {
        await using Running none = await BeginAsync(["a@acme"], runningCount: 0);
        TopicOrder order = Acme.Cluster.Directory.OrderOf(Bids)!;
        Crypto.PublicKey[] former =
            [.. Enumerable.Range(0, TopicOrder.FormerMax).Select(_ => new Crypto.PublicKey(RandomNumberGenerator.GetBytes(32)))];
        await ApplyAsync(order with { Former = former }, replaces: true);

        await SetOrderersAsync("listed");

        Assert.Equal([Listed.Identity, .. order.Orderers, .. former[..^1]], Acme.Cluster.Directory.OrderOf(Bids)!.Keys);
    }

    [Fact]
    public async Task O5_an_owner_whose_ended_orders_fill_its_room_stops_only_its_own()
    {
        await using Running running = await BeginAsync("a@acme");
        BftClient orderer = _orderers["a@acme"];
        string root = DataFolders.OrdersOf(orderer.DataDirectory!, orderer.Cluster.Committee.Cluster, orderer.Identity);
        string ended = Directory.CreateDirectory(Path.Combine(root, DataFolders.NameOf("globex"), "ended")).FullName;
        await using (FileStream sparse = File.Create(Path.Combine(ended, "votes")))
        {
            sparse.SetLength(256L << 20);
        }

        await ChangeAsync(edit => edit.AcceptOrdersOf("globex"));
        await OrderForGlobexAsync("a@acme");

        await UntilAsync(() => Task.FromResult(NoticesOf<OrdererNotice>(orderer).Any(one => one.Description.Contains("256 MiB", StringComparison.Ordinal))));
        Assert.Equal(new OrderPosition(0), (await PlaceAsync(Listed, "own", 1))[0].Position);
    }

    [Fact]
    public async Task O7_an_idle_orderer_repeats_its_record_after_a_purge_of_the_records()
    {
        await using Running running = await BeginAsync("a@acme");
        await PlaceAsync(Listed, "kept", 1);

        await ChangeAsync(edit => edit.PurgeTopic(CutReader.TopicOf(new Topic(Bids)).Name));

        Assert.Equal(["kept 0"], await ReadAsync(Listed, Bids, InOrder));
    }

    [Fact]
    public async Task An_order_whose_votes_cannot_be_read_stops_alone()
    {
        await using Running running = await BeginAsync("a@acme");
        BftClient orderer = _orderers["a@acme"];
        await PlaceAsync(Listed, "first", 1);
        await running.DisposeAsync();
        string folder = DataFolders.OrdersOf(orderer.DataDirectory!, orderer.Cluster.Committee.Cluster, orderer.Identity);
        string journal = Assert.Single(Directory.GetFiles(folder, "*.journal", SearchOption.AllDirectories));
        byte[] bytes = await File.ReadAllBytesAsync(journal, Token);
        Assert.InRange(bytes.Length, 0, 32 * 1024); // A stopped order leaves only a checkpoint.
        bytes[20] ^= 1;
        await File.WriteAllBytesAsync(journal, bytes, Token);

        await using Running again = new(Token);
        again.Start(orderer);
        await UntilAsync(() => Task.FromResult(
            NoticesOf<OrdererNotice>(orderer).Any(one => one.Description.Contains("stopped ordering", StringComparison.Ordinal))));
        await OpenAsync("acme/other");
        await ChangeAsync(edit => edit.SetOrderers("acme/other", ["a@acme"]));
        await PublishAsync(Listed, "acme/other", "goes on");

        Assert.Equal(["goes on"], await ReadAsync(Listed, "acme/other", InOrder));
    }

    [Fact]
    public void B2_streams_whose_purge_a_restore_has_lost_wait_for_no_position()
    {
        StreamId[] streams = [.. Enumerable.Range(0, 3).Select(number => new StreamId(Crypto.Sha256.Hash([(byte)number])))];
        Protocol.Receiving.Cursor positions = new(new Topic(Bids));
        foreach (StreamId stream in streams)
        {
            positions.Set(stream, new Protocol.Receiving.CursorPosition(new Sequence(5)));
        }

        TopicEnd end = new TopicEnd(positions, []) { Closed = new() { [streams[0]] = 7, [streams[1]] = 8 } }.WithoutPurged(7);

        Assert.Equal((5, 5), (end.SlotsIn(isClosed: true), end.SlotsIn(isClosed: false)));
    }

    [Fact]
    public void O1_two_promises_for_different_orders_leave_neither()
    {
        TopicPromise first = new(BuiltInTopics.Order + Bids, new AppendOnlyPromise(1, null)) { Order = Crypto.Sha256.Hash([1]) };
        Promises one = Promises.None.With(Promises.NoteOf([first, first]));
        Promises two = one.With(Promises.NoteOf([first with { Order = Crypto.Sha256.Hash([2]) }]));

        Assert.Equal(first.Order, one.Save().Aggregate(Promises.None, (known, note) => known.With(note)).OrderOf(Bids));
        Assert.Equal(default(Crypto.Digest), two.With(Promises.NoteOf([first])).OrderOf(Bids));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O6_without_a_quorum_readers_wait_and_say_why_and_all_else_goes_on()
    {
        await using Running running = await BeginAsync(["a@acme", "b@acme", "c@globex", "d@globex"], runningCount: 2);
        BftClient reader = await AddAsync("bob@globex");
        await PublishAsync(Listed, Bids, "waits");
        Task<string[]> ordered = ReadAsync(reader, Bids, InOrder);

        Assert.Equal(["waits"], await ReadAsync(reader, Bids, new() { IgnoreOrder = true, UntilEnd = true }));
        await UntilAsync(() => Task.FromResult(NoticesOf<OrderStalled>(reader).Any()));
        Assert.Contains("c@globex, d@globex", NoticesOf<OrderStalled>(reader).First().Reason, StringComparison.Ordinal);
        Assert.False(ordered.IsCompleted);
        running.Start(_orderers["d@globex"]);
        Assert.Equal(["waits"], await ordered);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task O2_batches_that_retention_has_deleted_before_the_order_began_keep_their_positions()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Bids, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(1) }));
        await PublishAsync(await AddAsync("bob@globex"), Bids, "gone", "gone too");
        await Listed.UntilDeletedAsync(Bids, Token);
        Assert.Empty(await ReadAsync(Listed, Bids));
        await using Running running = await BeginAsync("a@acme");

        Assert.Empty(await ReadAsync(Listed, Bids, InOrder));
        Assert.Equal(new OrderPosition(2), (await PlaceAsync(Listed, "new", 1))[0].Position);
    }

    [Fact]
    public async Task O7_a_reader_takes_a_cut_that_only_the_next_final_cut_proves()
    {
        await using Running running = await BeginAsync(["a@acme", "b@acme", "c@acme", "d@acme"], runningCount: 0);
        await WriteJunkAsync(_orderers["a@acme"], 10);
        await ChangeAsync(edit => edit.PurgeTopic(BuiltInTopics.Order + Bids));
        await using Publisher bids = await Listed.OpenPublisherAsync(Bids, null, Token);
        StreamHeader stream = (await bids.PublishAsync("first"u8.ToArray(), Token)).Batch.Header;
        await bids.PublishAsync("second"u8.ToArray(), Token);

        CharterChain chain = new(await OrderHost.FindAsync(Listed, new Topic(Bids), Token), Crypto.Ed25519.Instance);
        Frontier one = new Frontier(chain.Genesis.Id).Extend([new SlotRun(stream, new Sequence(0), new Sequence(1))], 0, null);
        Cut two = one.Extend([new SlotRun(stream, new Sequence(1), new Sequence(2))], 0, null).Cut!;
        await using Publisher records = await _orderers["b@acme"].OpenPublisherAsync(BuiltInTopics.Order + Bids, null, Token);
        await records.PublishAsync(new OrderRecord(chain.Genesis.Id) { Commit = Signed(one.Cut!, "b@acme") }.Encode(), Token);
        await records.PublishAsync(new OrderRecord(chain.Genesis.Id) { Final = Signed(two, "a@acme", "c@acme", "d@acme") }.Encode(), Token);

        Assert.Equal(["first", "second"], await ReadAsync(Listed, Bids, InOrder));
        await Assert.ThrowsAsync<OrderException>(() => new TopicExport(Listed).WriteAsync(Bids, Stream.Null, new() { Ordered = true }, Token));

        VotedCut Signed(Cut cut, params string[] names)
        {
            OrderVote vote = new(OrderVoteKind.Commit, 0, 0, cut.Height, cut.Digest);
            IEnumerable<OrdererSignature> signatures = names.Select(name => chain.Sign(vote, _orderers[name].Options.Identity!).Signatures[0]);
            return new VotedCut(cut, new OrderVotes(vote, []).With(signatures));
        }
    }

    [Fact]
    public async Task O11_an_orderer_works_for_another_owner_from_its_acceptance_to_its_refusal()
    {
        await using Running running = await BeginAsync(["a@acme"], runningCount: 0);
        BftClient orderer = _orderers["a@acme"];
        OrdererService service = running.Start(orderer);
        DirectoryEdit naming = await OrderForGlobexAsync("a@acme");
        await UntilAsync(() => Task.FromResult(NoticesOf<OrdererNotice>(orderer).Any(one => one.IsWarning && NamesCommand(one.Description))));

        Assert.Contains(naming.Notes, NamesCommand);
        Assert.Contains("acme has not accepted the topics of globex", await WhyAbsentAsync(), StringComparison.Ordinal);
        await PublishAsync(Listed, Theirs, "first");
        await PlaceAsync(Listed, "own", 1);
        Assert.Equal(Bids, Assert.Single(service.Measure()).Topic.Name);
        Assert.Empty(await ReadAsync(Listed, BuiltInTopics.Order + Theirs));
        Assert.True(NamesCommand((await OrderSurvey.TakeAsync(Listed, new Topic(Theirs), hasWaited: true, Token)).WhyStalled!));

        await ChangeAsync(edit => edit.AcceptOrdersOf("globex"));
        Assert.Equal(["first"], await ReadAsync(Listed, Theirs, InOrder));
        Assert.Null(await WhyAbsentAsync());
        DirectoryFile accepting = FileOfAcme();

        await ChangeAsync(edit => edit.RefuseOrdersOf("globex"));
        await UntilAsync(() => Task.FromResult(service.Measure().Count == 1));
        Assert.Contains("acme has refused the topics of globex", await WhyAbsentAsync(), StringComparison.Ordinal);
        Assert.Equal([("globex", false)], FileOfAcme().OrdersFor);

        await PublishAsync(Listed, Theirs, "second");
        await ChangeAsync(edit => edit.Apply(accepting));
        Assert.Equal(["first", "second"], await ReadAsync(Listed, Theirs, InOrder));

        static bool NamesCommand(string text) => text.Contains("`bft order accept globex`", StringComparison.Ordinal);
    }

    [Fact]
    public async Task O11_an_order_in_which_an_orderer_has_taken_part_needs_no_acceptance()
    {
        BftClient orderer = await AddAsync("a@acme");
        await OrderForGlobexAsync("a@acme");
        OrderGenesis order = await OrderHost.FindAsync(orderer, new Topic(Theirs), Token);
        string root = DataFolders.OrdersOf(orderer.DataDirectory!, orderer.Cluster.Committee.Cluster, orderer.Identity);
        using (OrdererStore earlier = new(new VoteFolder(Directory.CreateDirectory(root).FullName, "globex", order.Id), order))
        {
            earlier.Save([new OrderRecord(order.Id)], isCheckpoint: false);
        }

        await using Running running = new(Token);
        running.Start(orderer);
        await PublishAsync(Listed, Theirs, "goes on");

        Assert.Equal(["goes on"], await ReadAsync(Listed, Theirs, InOrder));
        Assert.Null(await WhyAbsentAsync());
    }

    [Fact]
    public async Task O11_only_an_orderers_own_organisation_decides_and_a_listed_client_needs_no_decision()
    {
        await OrderForGlobexAsync("listed");
        Ownership ownership = Globex.Cluster.Directory.Ownership;

        Assert.Null(await WhyAbsentAsync());
        Assert.NotNull(ownership.WhyNot(ownership.Named("globex")!, new OwnerAcceptance("globex@acme", IsAccepted: true)));
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.AcceptOrdersOf("globx")));
        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.RefuseOrdersOf("acme")));
    }

    private async Task WriteJunkAsync(BftClient orderer, int bytes)
    {
        PublisherOptions options = new() { KeepJournal = false, AllowLossOnDispose = true };
        await using Publisher publisher = await orderer.OpenPublisherAsync(BuiltInTopics.Order + Bids, options, Token);
        await publisher.PublishAsync(RandomNumberGenerator.GetBytes(bytes), Token);
    }

    private async Task<string?> WhyAbsentAsync() =>
        (await OrderSurvey.TakeAsync(Listed, new Topic(Theirs), hasWaited: true, Token)).AbsentOrderers.Values.SingleOrDefault();

    private async Task<DirectoryEdit> OrderForGlobexAsync(string orderer)
    {
        await Globex.Directory.RefreshAsync(Token);
        DirectoryEdit edit = await Globex.Directory.EditAsync(Token);
        edit.SetTopic(new DirectoryTopic(Theirs, ["*"], ["*"]));
        edit.SetOrderers(Theirs, [orderer]);
        await Globex.Directory.ApplyAsync(edit, Token);
        return edit;
    }

    private static string Junk(int bytes) => Convert.ToHexString(RandomNumberGenerator.GetBytes(bytes));

    private Task<DirectoryResult> ApplyAsync(TopicOrder lost, bool replaces = false) => ChangeAsync(edit =>
    {
        edit.ReplacesOrders = replaces;
        edit.Apply(DirectoryFile.Parse(DirectoryFileWriter.OrdersOf([lost], Acme.Cluster.Directory), "lost.yaml"));
    });

    private DirectoryFile FileOfAcme() =>
        DirectoryFile.Parse(DirectoryFileWriter.Write(Acme.Cluster.Directory, Acme.Cluster.Directory.Ownership.Named("acme")!), "acme.yaml");

    private Task LimitShareAsync(string bytes = "100KB") =>
        RestartAsync(text => text.Replace("{name: \"acme\",", $"{{name: acme, retainBytes: {bytes},", StringComparison.Ordinal));

    private Task<Running> BeginAsync(params string[] orderers) => BeginAsync(orderers, orderers.Length);

    private async Task<Running> BeginAsync(string[] orderers, int runningCount)
    {
        await OpenAsync(Bids);
        foreach (string name in orderers)
        {
            _orderers[name] = await AddAsync(name);
        }

        await Globex.Directory.ChangeAsync(edit => edit.AcceptOrdersOf("acme"), Token);
        await SetOrderersAsync(orderers);
        Running running = new(Token);
        foreach (string name in orderers.Take(runningCount))
        {
            running.Start(_orderers[name]);
        }

        return running;
    }

    private async Task SetOrderersAsync(params string[] orderers)
    {
        await Acme.Directory.RefreshAsync(Token);
        await ChangeAsync(edit => edit.SetOrderers(Bids, orderers));
        await Task.WhenAll(_orderers.Values.Select(client => client.Directory.RefreshAsync(Token)));
    }

    private async Task<List<(OrderPosition Position, string Text)>> PlaceAsync(BftClient client, string name, int count)
    {
        await using OrderWatch order = await client.Orders.WatchAsync(Bids, Token);
        await using Publisher publisher = await client.OpenPublisherAsync(Bids, null, Token);
        List<(OrderPosition, string)> placed = [];
        for (int number = 0; number < count; number++)
        {
            string text = $"{name} {number}";
            Message message = new(System.Text.Encoding.UTF8.GetBytes(text)) { Subject = name };
            placed.Add((await order.WaitAsync(await publisher.PublishAsync(message, Token), Token), text));
        }

        return placed;
    }

    private sealed class Running(CancellationToken cancellationToken) : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        private readonly List<Task> _tasks = [];

        public OrdererService Start(BftClient client)
        {
            OrdererService service = new(client) { Pause = TimeSpan.Zero };
            _tasks.Add(service.RunAsync(_stop.Token));
            return service;
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            foreach (Task task in _tasks)
            {
                await Assert.ThrowsAnyAsync<OperationCanceledException>(() => task);
            }
        }
    }
}
