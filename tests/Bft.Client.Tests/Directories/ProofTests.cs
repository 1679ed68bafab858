using System.IO.Pipelines;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Receiving;

namespace Bft.Client.Tests;

public sealed class ProofTests : DirectoryCluster
{
    private const string Rates = "acme/rates";

    private BftClient Listed => field ??= Cluster.Connect("listed");

    [Fact]
    public async Task H1_H2_heads_expose_a_missing_stream_or_end_and_name_a_purge()
    {
        await OpenAsync(Rates);
        await PublishAsync(Listed, Rates, "one", "two");
        await PublishAsync(await AddAsync("bob@globex"), Rates, "three");
        HeadRound heads = null!;
        await UntilAsync(async () =>
            (heads = await new HeadCalls(Listed.Committees).GetRoundAsync(new Topic(Rates), Token)).Streams.Count == 2);
        byte[] whole = await ExportAsync();

        Assert.Equal(0UL, Verify(Rewrite("nothing", heads)).Completeness!.PurgedUpTo);
        foreach (string text in (string[])["one", "two", "three"])
        {
            Assert.Contains("missing", Assert.Single(Verify(Rewrite(text, heads)).Problems).Description, StringComparison.Ordinal);
            Assert.True(Verify(Rewrite(text, null)) is { Problems: [], Completeness: null });
        }

        Assert.NotEmpty(Verify(Rewrite("nothing", new HeadRound(heads.Committee, heads.Heads.Take(2)))).Problems);
        await ChangeAsync(edit => edit.PurgeTopic(Rates));
        Assert.NotEqual(0UL, Verify(await ExportAsync()).Completeness!.PurgedUpTo);

        byte[] Rewrite(string without, HeadRound? round)
        {
            using MemoryStream file = new();
            ExportWriter writer = new(file, heads.Committee.Cluster, new Topic(Rates));
            ExportReader reader = new(new MemoryStream(whole), heads.Committee);
            while (reader.ReadNext() is { } batch)
            {
                if (batch[0].GetText() != without)
                {
                    writer.Write(batch);
                }
            }

            if (round is not null)
            {
                writer.Write(round, isComplete: true);
            }

            writer.Complete();
            return file.ToArray();
        }
    }

    [Fact]
    public async Task H2_H4_a_batch_above_the_heads_makes_a_file_partial_until_a_later_round_confirms_it()
    {
        await PublishAsync(Listed, Rates, "one");
        HeadRound early = await SettledRoundAsync(batches: 1);
        await PublishAsync(Listed, Rates, "two");
        HeadRound late = await SettledRoundAsync(batches: 2);
        byte[] both = await ExportAsync();

        Assert.Equal([PartialReason.Unconfirmed], Judge(early).Reasons);
        Assert.Equal(VerdictKind.Whole, Judge(late, early).Kind);

        ProofVerdict Judge(params HeadRound[] rounds)
        {
            using MemoryStream file = new();
            ExportWriter writer = new(file, early.Committee.Cluster, new Topic(Rates));
            new ProofVerifier(Listed.Cluster) { OnBatch = writer.Write }.Verify(new MemoryStream(both));
            foreach (HeadRound round in rounds)
            {
                writer.Write(round, isComplete: round == early);
            }

            writer.Complete();
            return new ProofVerifier(Listed.Cluster).Verify(new MemoryStream(file.ToArray()));
        }
    }

    [Fact]
    public async Task H2_the_export_of_a_busy_topic_is_whole()
    {
        await using Publisher publisher = await Listed.OpenPublisherAsync(Rates, cancellationToken: Token);
        await publisher.PublishAsync("first", Token);
        using CancellationTokenSource over = new();
        Task load = Task.Run(async () =>
        {
            while (!over.IsCancellationRequested)
            {
                await publisher.PublishAsync("more", Token);
            }
        });

        for (int i = 0; i < 5; i++)
        {
            using MemoryStream file = new();
            TopicExport export = new(Listed);
            await export.WriteAsync(Rates, file, cancellationToken: Token);
            ProofVerdict verdict = new ProofVerifier(Listed.Cluster) { Topic = Rates }.Verify(new MemoryStream(file.ToArray()));
            Assert.True(verdict.Kind == VerdictKind.Whole, verdict.Summary);
            Assert.Equal(verdict.Summary, export.Verdict!.Summary);
        }

        await over.CancelAsync();
        await load;
    }

    [Fact]
    public async Task A_file_without_an_end_is_invalid_after_a_bounded_part()
    {
        await PublishAsync(Listed, Rates, "one");
        byte[] export = await ExportAsync();
        byte[] header = export[..(42 + Rates.Length)];
        byte[][] starts = [[], header, export, BitConverter.GetBytes(30 << 20), [.. header, 2, .. BitConverter.GetBytes(1 << 20)]];

        foreach ((byte[] start, byte filler) in starts.SelectMany(_ => (byte[])[0, 1, 7, 255], (start, filler) => (start, filler)))
        {
            using EndlessFile file = new(start, filler);
            Assert.Equal(VerdictKind.Invalid, new ProofVerifier(Listed.Cluster).Verify(file).Kind);
        }
    }

    [Fact]
    public async Task A_relay_holds_no_turn_while_it_waits_for_a_reader_and_sends_a_backlog_of_several_turns()
    {
        string[] texts = [.. "abcd".Select(letter => new string(letter, 900_000))];
        await PublishAsync(Listed, Rates, texts);
        using ProofRelay relay = new(Listed);
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(Token);
        int turns = relay.Readings.CurrentCount;
        Pipe pipe = new();
        Task feed = relay.WriteFeedAsync(new Cursor(new Topic(Rates)), pipe.Writer.AsStream(), over.Token);

        pipe.Reader.AdvanceTo((await pipe.Reader.ReadAtLeastAsync(10_000, Token)).Buffer.Start);
        Assert.Equal(turns, relay.Readings.CurrentCount);

        ExportReader reader = new(pipe.Reader.AsStream(), Listed.Cluster.Committee);
        Assert.Equal(texts, await Task.Run(() => texts.Select(_ => reader.ReadNext()![0].GetText()).ToArray()).WaitAsync(Token));
        await over.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => feed);
    }

    [Fact]
    public async Task H3_a_timestamp_needs_f_plus_one_heads_that_name_its_own_batch()
    {
        await using Publisher publisher = await Listed.OpenPublisherAsync(Rates, cancellationToken: Token);
        long before = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        Receipt first = await Listed.Receipts.AddTimestampAsync((await publisher.PublishAsync("one", Token)).ToReceipt(), Token);
        Receipt later = (await publisher.PublishAsync("two", Token)).ToReceipt();

        Assert.InRange(Read(first).ExistedByMs!.Value, before, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        Assert.Null(Read(later).ExistedByMs);
        Assert.Throws<InvalidDataException>(() => Read(later with { Timestamp = first.Timestamp }));
        Assert.Throws<InvalidDataException>(() => Read(first with { Timestamp = [first.Timestamp[0]] }));
        Assert.Throws<InvalidDataException>(() => Read(first with { Timestamp = [first.Timestamp[0], first.Timestamp[0]] }));

        VerifiedReceipt Read(Receipt receipt) => new ReceiptReader(new MemoryStream(receipt.Encode()), Listed.Cluster.Committee).ReadNext()!;
    }

    [Fact]
    public async Task H2_H4_an_export_is_whole_within_a_promised_age_only_once_its_deleted_messages_are_that_old()
    {
        await GiveShareAsync("1MB");
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Rates, ["*"], ["*"]) { RetainBytes = 1 }));
        await using Publisher publisher = await Listed.OpenPublisherAsync(Rates, cancellationToken: Token);
        await publisher.PublishAsync("withdrawn", Token);
        await Listed.UntilStoredAsync(Rates, batches: 1, Token);
        await publisher.PublishAsync("kept", Token);
        await Listed.UntilDeletedAsync(Rates, batches: 1, Token);
        Assert.Contains(PartialReason.Deleted, (await VerdictAsync()).Reasons);

        await PromiseAsync(TimeSpan.FromSeconds(1));
        await UntilAsync(async () => (await VerdictAsync()).Kind == VerdictKind.Whole);
        await PromiseAsync(TimeSpan.FromHours(1));

        HeadRound heads = null!;
        await UntilAsync(async () =>
        {
            heads = await new HeadCalls(Listed.Committees).GetRoundAsync(new Topic(Rates), Token);
            return heads.Heads.Count(one => one.Head.PromisedSeconds == 3600) == 4;
        });
        Assert.Equal(TimeSpan.FromHours(1), heads.Promise?.Age);
        Assert.InRange(heads.Streams.Max(stream => stream.DeletedSeconds), 0U, 600U);
        Assert.Contains(PartialReason.Deleted, (await VerdictAsync()).Reasons);

        async Task<ProofVerdict> VerdictAsync()
        {
            try
            {
                using MemoryStream file = new(await ExportAsync());
                return new ProofVerifier(Listed.Cluster).Verify(file);
            }
            catch (ExportGapException)
            {
                // The age of a second also deletes the second message, and that may overtake an export.
                return await VerdictAsync();
            }
        }
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A1_A2_a_promise_outlasts_a_hoarded_purge_a_shorter_entry_and_its_admin()
    {
        await Assert.ThrowsAsync<DirectoryException>(() => PromiseAsync());
        ulong closed = (ulong)DateTimeOffset.UtcNow.AddSeconds(50).ToUnixTimeMilliseconds();
        await CloseAsync(Rates, closed);
        DirectoryChange hoarded = await PreparePurgeAsync(closed);
        await GiveShareAsync("1GB");
        await PromiseAsync();
        await PublishAsync(Listed, Rates, "one", "two");

        await Assert.ThrowsAsync<DirectoryException>(() => ChangeAsync(edit => edit.PurgeTopic("acme/*")));
        await Assert.ThrowsAsync<TooFewAnswersException>(() => PreparePurgeAsync(closed));
        await Assert.ThrowsAnyAsync<PublishRefusedException>(() => PublishRawAsync(Acme, hoarded));
        await PublishRawAsync(Acme, "acme", Brief(Rates), Brief("acme/other"));
        await PublishAsync(Listed, "acme/other", "deleted");
        await UntilAsync(async () => await ReadAsync(Listed, "acme/other") is []);
        BftClient next = Connect();
        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal));
        await next.Directory.ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Rates, [], ["*"])), Token);

        Assert.Equal(["one", "two"], await ReadAsync(Listed, Rates));
        Assert.NotNull((await Listed.Directory.RefreshAsync(Token)).PromiseOf(new Topic(Rates)));
        Assert.NotEqual(default, Listed.Cluster.Directory.Digest);
        ExportReader export = Verify(await ExportAsync());
        AppendOnlyPromise promise = export.Completeness!.Promise!;
        Assert.True(promise.Age is null && promise.FirstCounter > hoarded.Records[0].Version);
        Assert.True(promise.Covers(Assert.Single(export.Spans).Header.Incarnation));

        static DirectoryTopic Brief(string name) => new(name, ["*"], ["*"]) { RetainAge = TimeSpan.FromSeconds(1) };
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A2_a_promise_covers_earlier_messages_whatever_was_purged_elsewhere()
    {
        await GiveShareAsync("1GB");
        await PublishAsync(Listed, Rates, "earlier");
        await PublishAsync(Listed, "acme/other", "purged");
        await ChangeAsync(edit => edit.PurgeTopic("acme/other"));
        await Globex.Directory.ChangeAsync(edit => edit.PurgeTopic("$bft/order/inbox/x@globex"), Token);

        await PromiseAsync();

        Assert.Equal(new AppendOnlyPromise(0, null), Acme.Cluster.PromiseOf(new Topic(Rates)));
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A2_a_promise_begins_above_the_closing_of_a_former_admin()
    {
        await GiveShareAsync("1GB");
        ulong closed = (ulong)DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        await CloseAsync(Rates, closed);
        BftClient next = Connect();
        await RestartAsync(text => text.Replace($"{Acme.Identity}", $"{next.Identity}", StringComparison.Ordinal));
        next.Reload(ClusterFile.Load(Cluster.ClusterFilePath));

        await next.Directory.ChangeAsync(
            edit =>
            {
                edit.SetTopic(new DirectoryTopic(Rates, ["*"], ["*"]));
                edit.MakeAppendOnly(Rates);
            },
            Token);

        Assert.Equal(new AppendOnlyPromise(closed + 1, null), next.Cluster.PromiseOf(new Topic(Rates)));
        Assert.Empty(next.Cluster.Directory.ClosedIn("acme").OfType<TopicClosing>());
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A4_a_guest_that_fills_the_share_is_refused_while_the_owner_goes_on_and_nothing_is_deleted()
    {
        await GiveShareAsync("100KB");
        await PromiseAsync();
        BftClient guest = await AddAsync("bob@globex");
        await PublishAsync(guest, Rates, "first");
        await PublishAsync(Listed, Rates, new string('x', 60_000));

        PublishRefusedException refusal = await Assert.ThrowsAnyAsync<PublishRefusedException>(
            () => PublishAsync(guest, Rates, [.. Enumerable.Repeat(new string('x', 20_000), 5000)]));
        await PublishAsync(Listed, Rates, "own");

        Assert.Contains("append-only", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(["first", "own"], (await ReadAsync(Listed, Rates)).Where(text => text.Length < 10).Order(StringComparer.Ordinal));
    }

    /// <summary>Returns a round in which every head names so many batches.</summary>
    private async Task<HeadRound> SettledRoundAsync(int batches)
    {
        HeadRound round = null!;
        await UntilAsync(async () => (round = await new HeadCalls(Listed.Committees).GetRoundAsync(new Topic(Rates), Token))
            .Heads.All(head => head.Entries.Sum(entry => (int)entry.End.Value) == batches));
        return round;
    }

    private async Task GiveShareAsync(string bytes)
    {
        await RestartAsync(text => text.Replace("name: \"acme\"", $"name: \"acme\", retainBytes: {bytes}", StringComparison.Ordinal));
        Acme.Reload(ClusterFile.Load(Cluster.ClusterFilePath));
    }

    private Task<DirectoryResult> PromiseAsync(TimeSpan? age = null) => ChangeAsync(edit =>
    {
        edit.SetTopic(new DirectoryTopic(Rates, ["*"], ["*"]) { RetainAge = age });
        edit.MakeAppendOnly(Rates);
    });

    private async Task<DirectoryChange> PreparePurgeAsync(ulong counter)
    {
        DirectoryEdit edit = await Acme.Directory.EditAsync(Token);
        List<DirectoryRecord> purges = [new(new TopicPurge(Rates), counter)];
        return new DirectoryChange("acme", 0, purges) { Consent = await DirectoryCalls.CollectConsentAsync(Acme.Committees, edit, purges, Token) };
    }

    private async Task<byte[]> ExportAsync()
    {
        using MemoryStream file = new();
        await new TopicExport(Listed).WriteAsync(Rates, file, cancellationToken: Token);
        return file.ToArray();
    }

    private ExportReader Verify(byte[] file)
    {
        ExportReader reader = new(new MemoryStream(file), Listed.Cluster.Committee);
        while (reader.ReadNext() is not null)
        {
        }

        return reader;
    }

    /// <summary>Repeats one byte after its start, and fails a reader that takes more than the largest receipt.</summary>
    private sealed class EndlessFile(byte[] start, byte filler) : MemoryStream(start)
    {
        private long _filled;

        public override int Read(byte[] buffer, int offset, int count)
        {
            if (base.Read(buffer, offset, count) is > 0 and int read)
            {
                return read;
            }

            _filled += count;
            Assert.InRange(_filled, 0, Receipt.LengthMax);
            buffer.AsSpan(offset, count).Fill(filler);
            return count;
        }
    }
}
