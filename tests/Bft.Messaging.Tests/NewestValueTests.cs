using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

/// <summary>Several hosts write a table or publish encryption keys with one identity.</summary>
[Trait("Category", "CI")]
public sealed class NewestValueTests : ClusterTest
{
    private static readonly SendOptions Encrypted = new() { Encrypt = true };

    [Fact]
    public async Task Live_and_late_readers_show_the_last_write_whatever_its_stream_and_despite_wrong_clocks()
    {
        await using LastValueTable live = await Cluster.CreateBus("bob").OpenTableAsync("rates", Limit);
        await using MessageBus service = Host("alice", "service");
        await service.PutAsync("rates", "k", Text("1"));
        await OnceAsync("alice", TimeSpan.Zero, "2");
        await ShowsAsync("2");
        await service.PutAsync("rates", "k", Text("3"));
        await ShowsAsync("3");

        // These streams begin after the service's last write, so their clocks do not matter.
        await OnceAsync("alice", TimeSpan.FromDays(3650), "4");
        await OnceAsync("alice", TimeSpan.FromDays(-1), "5");
        await OnceAsync("carol", TimeSpan.FromDays(3650), "faulty");
        await service.PutAsync("rates", "k", Text("6"));
        await ShowsAsync("6");
        await service.DeleteAsync("rates", "k");
        await OnceAsync("alice", TimeSpan.Zero, "7");
        await ShowsAsync("7");

        async Task OnceAsync(string client, TimeSpan offset, string value)
        {
            await using MessageBus once = Host(client, value, offset);
            await once.PutAsync("rates", "k", Text(value));
        }

        async Task ShowsAsync(string value)
        {
            await using LastValueTable late = await Cluster.CreateBus("carol").OpenTableAsync("rates", Limit);
            await UntilAsync(() => live.Get("k")?.GetText() == value && late.Get("k")?.GetText() == value);
        }
    }

    [Fact]
    public async Task A_writer_that_refreshes_its_values_takes_over_newer_ones_and_deletions()
    {
        await using MessageBus service = Host("alice", "service");
        await Task.WhenAll(service.PutAsync("short", "changed", Text("old")), service.PutAsync("short", "deleted", Text("old")));
        await using (Publisher once = await Cluster.Connect("alice").OpenPublisherAsync("short"))
        {
            await once.PublishAsync(new Envelope { Time = DateTimeOffset.UtcNow, IsDelete = true }.Wrap(Text("", "deleted")));
            await once.PublishAsync(new Envelope { Time = DateTimeOffset.UtcNow }.Wrap(Text("new", "changed")));
        }

        // The second "new" is the service's copy, and all that it publishes from then on outlives the other stream.
        string[] copies = await Cluster.CreateBus("bob").ReadAsync("short").Select(message => message.GetText())
            .Where(text => text.Length > 0).SkipWhile(text => text != "new").Skip(1).SkipWhile(text => text != "new").Skip(1).Take(2).ToArrayAsync(Limit);
        Assert.Equal(["new", "new"], copies);
    }

    [Fact]
    public async Task A_writer_repeats_another_runs_deletion_after_its_own_last_copy()
    {
        await using MessageBus service = Host("alice", "service");
        PublishedMessage put = await service.PutAsync("short", "k", Text("old"));
        await using (Publisher once = await Cluster.Connect("alice").OpenPublisherAsync("short"))
        {
            await once.PublishAsync(new Envelope { Time = DateTimeOffset.UtcNow, IsDelete = true }.Wrap(Text("", "k")));
        }

        ReceivedMessage deletion = await Cluster.CreateBus("bob").ReadAsync("short")
            .FirstAsync(message => message.Envelope.IsDelete && message.Counter == put.Batch.Header.Incarnation.Counter, Limit);

        Assert.Equal("k"u8.ToArray(), deletion.Key.ToArray());
    }

    [Fact]
    public async Task A_writer_that_could_not_see_newer_values_must_accept_that_it_brings_old_ones_back()
    {
        await using BftTestCluster cluster = await BftTestCluster.StartAsync(
            new() { Topics = ["brief: {publish: [alice], read: [bob], retainAge: 2s}", "lasting: {publish: [alice], read: [bob]}"] }, Limit);
        MessageBus careful = cluster.CreateBus("alice"), reader = cluster.CreateBus("bob");
        await careful.PutAsync("lasting", "k", Text("1"), cancellationToken: Limit);
        PolicyException refusal = await Assert.ThrowsAsync<PolicyException>(() => careful.PutAsync("brief", "k", Text("1")));
        Assert.Contains(nameof(BusOptions.AllowStaleTableValues), refusal.Message, StringComparison.Ordinal);

        await cluster.CreateBus("alice", new() { AllowStaleTableValues = true }).PutAsync("brief", "k", Text("old"));
        await careful.PublishAsync("brief", Text("new", "k"), cancellationToken: Limit);

        // This is the risk that the option names.
        await reader.ReadAsync("brief").SkipWhile(message => message.GetText() != "new").FirstAsync(message => message.GetText() == "old", Limit);
    }

    [Fact]
    public async Task An_encoder_that_can_no_longer_read_the_keys_fails()
    {
        await Cluster.CreateBus("bob").PublishEncryptionKeyAsync();
        Func<Message, Message> encode = await Cluster.CreateBus("alice").CreateEncoderAsync("docs", new SendOptions { EncryptTo = ["bob"] });

        await File.AppendAllTextAsync(Cluster.ClusterFilePath, "  keys: {publish: ['*'], read: [bob]}\n", Limit);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
        await Task.WhenAll(Enumerable.Range(0, 4).Select(witness => Cluster.StartWitnessAsync(witness, Limit)));

        await UntilAsync(() => Record.Exception(() => encode(Text("x"))) is not null);
        Assert.Contains("do not allow this key to read", Assert.Throws<MissingKeyException>(() => encode(Text("x"))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_cursor_stops_before_its_clients_message_whose_key_this_host_lacks()
    {
        (MessageBus alice, MessageBus carol) = (Cluster.CreateBus("alice"), Cluster.CreateBus("carol"));
        await using MessageBus first = Host("bob", "first"), empty = Host("bob", "empty");
        await Task.WhenAll(first.PublishEncryptionKeyAsync(), carol.PublishEncryptionKeyAsync());
        await alice.PublishAsync("docs", Text("for carol"), new SendOptions { EncryptTo = ["carol"] });
        await alice.PublishAsync("docs", Text("for bob"), new SendOptions { EncryptTo = ["bob"] });
        ReadOptions options = new() { CursorName = "books", UntilEnd = true };
        List<MessageErrorKind?> read = [];

        await Assert.ThrowsAsync<MissingKeyException>(async () =>
        {
            await foreach (ReceivedMessage message in empty.ReadAsync("docs", options, Limit))
            {
                read.Add(message.Error?.Kind);
                await message.AckAsync();
            }
        });

        Assert.Equal([MessageErrorKind.NotARecipient], read);
        Assert.Equal(MessageErrorKind.NotARecipient, (await empty.ReadAsync("docs", options with { AllowGaps = true }).FirstAsync(Limit)).Error?.Kind);
        Assert.Equal("for bob", (await first.ReadAsync("docs", options).LastAsync(Limit)).GetText());
    }

    [Fact]
    public async Task A_host_with_an_old_key_gets_its_answers_and_does_not_undo_a_rotation()
    {
        MessageBus alice = Cluster.CreateBus("alice");
        await using MessageBus first = Host("bob", "first"), restored = Host("bob", "restored"), empty = Host("bob", "empty");
        await alice.PublishEncryptionKeyAsync();
        byte[] old = await first.PublishEncryptionKeyAsync();
        Directory.CreateDirectory(KeysOf("restored"), UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        File.Copy(Path.Combine(KeysOf("first"), "000001.key"), Path.Combine(KeysOf("restored"), "000001.key"));
        Func<Message, Message> encode = await alice.CreateEncoderAsync("docs", new SendOptions { EncryptTo = ["bob"] });
        Assert.True(IsFor(encode(Text("x")), old));

        // An earlier version publishes the old key again, in a later stream than the one in which the rotation comes.
        await using Publisher earlier = await Cluster.Connect("bob").OpenPublisherAsync("keys");
        await earlier.PublishAsync(new Message(old) { Key = "x25519"u8.ToArray() });
        byte[] rotated = await first.PublishEncryptionKeyAsync(rotate: true);
        await earlier.PublishAsync(new Message(old) { Key = "x25519"u8.ToArray() });
        await UntilAsync(() => IsFor(encode(Text("x")), rotated));

        await Assert.ThrowsAsync<MissingKeyException>(() => restored.PublishEncryptionKeyAsync());
        foreach (MessageBus host in (MessageBus[])[restored, empty])
        {
            Task<ReceivedMessage> asking = host.RequestAsync("alice", Text("ping"), TimeSpan.FromMinutes(2), Encrypted);
            await foreach (ReceivedMessage request in alice.ServeAsync(cancellationToken: Limit).Take(1))
            {
                await request.ReplyAsync(Text("pong"));
            }

            Assert.Equal("pong", (await asking).GetText());
        }

        await Cluster.CreateBus("carol").SendAsync("bob", Text("secret"), Encrypted);
        Assert.Equal("secret", (await first.ReadAsync("inbox/bob").FirstAsync(Limit)).GetText());
        Assert.Equal(MessageErrorKind.NotARecipient, (await restored.ReadAsync("inbox/bob").FirstAsync(Limit)).Error?.Kind);
        Assert.Equal(MessageErrorKind.NotARecipient, (await restored.ReadAsync("reply/bob").Skip(1).FirstAsync(Limit)).Error?.Kind);
    }

    [Fact]
    public void Readers_agree_on_one_of_two_simultaneous_rotations_and_the_next_replaces_both()
    {
        byte[][] keys = [.. Enumerable.Range(0, 4).Select(number => Enumerable.Repeat((byte)number, 32).ToArray())];
        (ulong Stream, ulong Sequence, int Key, int[] Replaces)[] published = [(5, 0, 0, []), (3, 0, 1, [0]), (4, 0, 2, [0]), (9, 0, 0, []), (3, 1, 3, [1, 2])];
        for (int seed = 0; seed < 40; seed++)
        {
            var some = published[..(4 + (seed % 2))];
            new Random(seed).Shuffle(some);
            PublishedKeys known = new();
            foreach ((ulong stream, ulong sequence, int key, int[] replaces) in some)
            {
                known.Add(new Write(default, new(stream, 0), new(sequence), 0, null), keys[key], PublishedKeys.Replacing(replaces.Select(old => ContentKey.IdOf(keys[old]))));
            }

            Assert.Equal(keys[2 + (seed % 2)], known.PresentOf(default));
        }
    }

    private static bool IsFor(Message sealedMessage, byte[] key) => sealedMessage.Payload.Span.IndexOf(BitConverter.GetBytes(ContentKey.IdOf(key))) >= 0;

    private string KeysOf(string host) => Path.Combine(Path.GetDirectoryName(Cluster.KeyFileOf("bob"))!, host);

    private MessageBus Host(string client, string name, TimeSpan offset = default) =>
        Cluster.Connect(client).CreateBus(new BusOptions { KeyDirectory = KeysOf(name), Time = new WrongClock(offset) });

    private async Task UntilAsync(Func<bool> condition)
    {
        while (!condition())
        {
            await Task.Delay(20, Limit);
        }
    }
}
