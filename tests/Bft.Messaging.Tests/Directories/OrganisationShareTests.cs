using System.Collections.Concurrent;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>The readers are clients of acme, and globex sends with several keys.</summary>
public sealed class OrganisationShareTests(TwoOrganisations cluster) : IClassFixture<TwoOrganisations>, IAsyncLifetime
{
    private static readonly ReadOptions ToEnd = new() { UntilEnd = true };

    private readonly ConcurrentQueue<BusNotice> _notices = new();
    private readonly List<MessageBus> _buses = [];

    private CancellationToken Limit { get; } = new CancellationTokenSource(TimeSpan.FromMinutes(1)).Token;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await Task.WhenAll(_buses.Select(bus => bus.DisposeAsync().AsTask()));

    [Fact]
    public async Task A_request_is_passed_when_its_reply_topic_refuses_the_answer()
    {
        MessageBus ann = Start("ann@acme");
        await Start("max@globex").Publishers.SendAsync(new("inbox/ann@acme"), Request(wantsAck: false), Limit);
        await foreach (ReceivedMessage request in ann.ServeAsync(null, null, Limit).Take(1))
        {
            await cluster.ChangeAsync("globex", edit => edit.SetTopic(new DirectoryTopic("reply/max@globex", ["max"], ["max"])));
            await request.ReplyTextAsync("answer", Limit);
            Assert.True(request.IsUnanswerable);
        }

        Assert.Equal(0, await ann.ServeAsync(null, ToEnd, Limit).CountAsync(Limit));
        AssertNotice(BusNoticeKind.Unanswerable, "reply/max@globex");
    }

    [Fact]
    public async Task Mail_is_passed_when_its_reply_topic_is_closed_ahead_of_the_clocks()
    {
        MessageBus ben = Start("ben@acme");
        await Start("mia@globex").Publishers.SendAsync(new("inbox/ben@acme"), Request(wantsAck: true), Limit);
        await cluster.CloseAsync("reply/mia@globex", DateTimeOffset.UtcNow.AddHours(24.9));
        await foreach (ReceivedMessage mail in ben.ReadInboxAsync(null, Limit).Take(1))
        {
            await mail.AckAsync(Limit);
        }

        Assert.Equal(0, await ben.ReadInboxAsync(ToEnd, Limit).CountAsync(Limit));
        AssertNotice(BusNoticeKind.Unanswerable, "closed");
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_responder_whose_own_key_is_removed_passes_no_request()
    {
        await Start("moe@globex").Publishers.SendAsync(new("inbox/cat@acme"), Request(wantsAck: false), Limit);
        await foreach (ReceivedMessage request in Start("cat@acme").ServeAsync(null, null, Limit).Take(1))
        {
            await cluster.ChangeAsync("acme", edit => edit.RemoveClient("cat"));
            await Assert.ThrowsAnyAsync<BftException>(() => request.ReplyTextAsync("answer", Limit));
            Assert.False(request.IsUnanswerable);
        }
    }

    [Fact]
    public async Task The_keys_of_another_organisation_share_one_part_of_a_spool_also_after_a_restart()
    {
        MessageBus ann = Start("ann@acme", new() { SpoolBytesPerSenderMax = 300_000 });
        await ann.Client.Directory.RefreshAsync(Limit);
        string folder = ann.FolderFor("spool", new("acme/parts"));
        List<SpooledMessage> kept = [];
        foreach (string name in (string[])["ann@acme", "ben@acme", "max@globex", "mia@globex"])
        {
            using Spool spool = new(ann, new("acme/parts"), folder);
            kept.Add(spool.Add(ann.Client.Cluster.ClientNamed(name, default)!.Key, "t", 0, new byte[1], 1)!);
        }

        Assert.Equal([true, true, false, true], kept.Select(message => message.Has(0)));
        AssertNotice(BusNoticeKind.Abandoned, "*@globex exceed SpoolBytesPerSenderMax");
    }

    [Fact]
    public async Task A_large_job_cannot_store_more_than_its_manifest_has_reserved()
    {
        MessageBus max = Start("max@globex");
        Message manifest = new(new Manifest(1, 1, SHA256.HashData(new byte[1])).Encode());
        await max.Publishers.SendAsync(new("acme/jobs"), new Envelope { Transfer = "t", Part = 0 }.Wrap(new(new byte[9])), Limit);
        await max.Publishers.SendAsync(new("acme/jobs"), new Envelope { Transfer = "t" }.Wrap(manifest), Limit);

        await using Consumer consumer = await Start("ann@acme").OpenConsumerAsync("acme/jobs");

        Assert.Equal(MessageErrorKind.IncompleteParts, (await consumer.FetchAsync(1, Limit))[0].Error?.Kind);
    }

    [Fact]
    public async Task The_keys_of_another_organisation_share_one_part_of_a_table()
    {
        MessageBus ann = Start("ann@acme", new() { TableBytesPerOrganisationMax = 2000 });
        await using LastValueTable table = await ann.OpenTableAsync("acme/table", Limit);
        MessageBus max = Start("max@globex"), mia = Start("mia@globex");
        foreach ((MessageBus bus, int bytes) in new[] { (max, 1000), (mia, 1001), (ann, 3000), (max, 1), (mia, 1002) })
        {
            await table.WhenPassedAsync(await bus.PutAsync("acme/table", "k", new(new byte[bytes]), Limit), Limit);
        }

        Assert.Equal([1, 1002, 3000], table.Entries.Select(entry => entry.Payload.Length).Order());
        AssertNotice(BusNoticeKind.NotInTable, "2000 bytes for *@globex");
    }

    [Fact]
    public async Task A_client_beyond_its_organisations_share_of_keys_has_none_and_its_old_key_stays_replaced()
    {
        MessageBus ann = Start("ann@acme", new() { KeyBytesPerOrganisationMax = 3000 });
        MessageBus max = Start("max@globex");
        await Start("mia@globex").PublishEncryptionKeyAsync(false, Limit);
        byte[] old = await max.PublishEncryptionKeyAsync(false, Limit);
        await EncryptForAsync("max@globex");
        await Task.WhenAll(Enumerable.Range(0, 30).Select(_ => PublishKeyAsync(RandomNumberGenerator.GetBytes(32))));
        await PublishKeyAsync(old);

        Exception? refusal;
        do
        {
            refusal = await Record.ExceptionAsync(() => EncryptForAsync("max@globex"));
        }
        while (refusal is null);

        Assert.Contains("3000 bytes for *@globex", Assert.IsType<MissingKeyException>(refusal).Message, StringComparison.Ordinal);
        await ann.PublishEncryptionKeyAsync(false, Limit);
        await EncryptForAsync("ann@acme", "mia@globex");
        await Assert.ThrowsAsync<MissingKeyException>(() => EncryptForAsync("max@globex"));

        Task PublishKeyAsync(byte[] key) => max.PublishAsync("keys", new Message(key), new() { Key = "x25519" }, Limit);

        Task EncryptForAsync(params string[] names) => ann.CreateEncoderAsync("acme/secret", new() { EncryptTo = names }, Limit);
    }

    [Fact]
    public async Task Too_many_ids_shorten_only_the_windows_of_their_organisation_also_after_a_restart()
    {
        MessageBus ann = Start("ann@acme", new() { IdsPerOrganisation = 0 });
        MessageBus[] guests = [.. TwoOrganisations.Guests.Select(name => Start($"{name}@globex"))];

        Assert.Equal(10, (await ExchangeAsync([ann, .. guests[..4]], "1", "2")).Count);
        Assert.Single(await ExchangeAsync([guests[4]], "1"));
        AssertNotice(BusNoticeKind.WindowShortened, "DuplicateWindow is now 1 for *@globex");
        Assert.Equal(["max@globex 1"], await ExchangeAsync([ann, guests[0]], "2", "1"));

        async Task<List<string>> ExchangeAsync(MessageBus[] senders, params string[] ids)
        {
            foreach (string id in ids)
            {
                await Task.WhenAll(senders.Select(bus => bus.PublishTextAsync("acme/ids", id, new() { MsgId = id }, Limit)));
            }

            await Task.WhenAll(senders.Select(bus => bus.PublishTextAsync("acme/ids", "end", null, Limit)));
            List<string> read = [];
            int ends = 0;
            ReadOptions options = new() { CursorName = "c", DuplicateWindow = 2 };
            await foreach (ReceivedMessage message in ann.ReadAsync("acme/ids", options, Limit))
            {
                await message.AckAsync(Limit);
                if (message.Envelope.Id is { } id)
                {
                    read.Add($"{message.SenderName} {id}");
                }
                else if (++ends == senders.Length)
                {
                    break;
                }
            }

            return read;
        }
    }

    private static Message Request(bool wantsAck) =>
        new Envelope { Type = MessageType.Request, Id = "1", IsAckRequested = wantsAck }.Wrap(default);

    private MessageBus Start(string name, BusOptions? options = null)
    {
        _buses.Add(cluster.Clients[name].Value.CreateBus((options ?? new()) with { OnNotice = _notices.Enqueue }));
        return _buses[^1];
    }

    private void AssertNotice(BusNoticeKind kind, string words)
    {
        BusNotice notice = Assert.Single(_notices);
        Assert.Equal(kind, notice.Kind);
        Assert.Contains(words, notice.Description, StringComparison.Ordinal);
    }
}
