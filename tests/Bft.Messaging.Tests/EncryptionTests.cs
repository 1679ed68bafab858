using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Messaging.Tests;

public sealed class EncryptionTests : ClusterTest
{
    private static readonly SendOptions ToBob = new() { EncryptTo = ["bob"] };

    [Fact]
    public async Task Only_recipients_read_a_message_and_no_witness_stores_its_plaintext()
    {
        (MessageBus alice, MessageBus bob, MessageBus carol) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"), Cluster.CreateBus("carol"));
        await Task.WhenAll(bob.PublishEncryptionKeyAsync(), carol.PublishEncryptionKeyAsync());
        Message secret = Text("secret-payload", "secret-key") with { ContentType = "secret/type", Headers = [new("secret-name", "secret-value"u8.ToArray())] };
        await alice.PublishAsync("docs", secret, ToBob);
        await alice.PublishAsync("docs", Text("secret-both"), new SendOptions { EncryptTo = ["bob", "carol"] });
        await alice.PublishLargeAsync("docs", new MemoryStream("secret-large"u8.ToArray()), ToBob);
        await alice.PublishAsync("docs", Text("public-payload"));
        await bob.PublishEncryptionKeyAsync(rotate: true);

        ReceivedMessage[] bobs = await bob.ReadAsync("docs").Take(4).ToArrayAsync(Limit);
        ReceivedMessage[] carols = await carol.ReadAsync("docs").Take(4).ToArrayAsync(Limit);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(Cluster.StopWitnessAsync));
        byte[][] stored = [.. Enumerable.Range(0, 4).SelectMany(witness => Directory.GetFiles(Cluster.DataDirectoryOf(witness), "*", SearchOption.AllDirectories)).Select(File.ReadAllBytes)];

        Assert.Equal(("secret-payload", "secret/type", "secret-name", true), (bobs[0].GetText(), bobs[0].ContentType, bobs[0].Headers[0].Name, bobs[0].IsEncrypted));
        Assert.Equal((12, null), (bobs[2].Length, bobs[2].Error));
        Assert.Equal([MessageErrorKind.NotARecipient, null, MessageErrorKind.NotARecipient, null], carols.Select(message => message.Error?.Kind));
        Assert.Equal("secret-both", carols[1].GetText());
        Assert.Contains(stored, file => file.AsSpan().IndexOf("public-payload"u8) >= 0);
        Assert.DoesNotContain(stored, file => file.AsSpan().IndexOf("secret"u8) >= 0);
    }

    [Fact]
    public async Task A_ciphertext_that_is_changed_cut_or_signed_by_another_is_an_error_of_that_message()
    {
        MessageBus bob = Cluster.CreateBus("bob");
        await bob.PublishEncryptionKeyAsync();
        Message whole = (await Cluster.CreateBus("alice").CreateEncoderAsync("docs", ToBob))(Text("hello"));
        await using Publisher thief = await Cluster.Connect("carol").OpenPublisherAsync("docs");
        await using Publisher sender = await Cluster.Connect("alice").OpenPublisherAsync("docs");
        await thief.PublishAsync(whole);
        await sender.SendAsync(whole with { Subject = "other" });
        for (int i = 0; i < whole.Payload.Length; i++)
        {
            byte[] changed = whole.Payload.ToArray();
            changed[i] ^= 1;
            await sender.SendAsync(whole with { Payload = changed });
            await sender.SendAsync(whole with { Payload = whole.Payload[..i] });
        }

        await sender.PublishAsync(whole);

        ReceivedMessage[] read = await bob.ReadAsync("docs").Take(3 + (2 * whole.Payload.Length)).ToArrayAsync(Limit);
        ReceivedMessage opened = Assert.Single(read, message => message.Error is null);
        Assert.Equal(("alice", "hello"), (opened.SenderName, opened.GetText()));
    }

    [Fact]
    public async Task Nothing_is_sent_to_a_recipient_without_a_key() =>
        await Assert.ThrowsAsync<MissingKeyException>(() => Cluster.CreateBus("alice").SendAsync("bob", Text("x"), new SendOptions { Encrypt = true }));

    [Fact]
    public async Task The_answer_to_an_encrypted_request_is_encrypted()
    {
        (MessageBus alice, MessageBus bob) = (Cluster.CreateBus("alice"), Cluster.CreateBus("bob"));
        await Task.WhenAll(alice.PublishEncryptionKeyAsync(), bob.PublishEncryptionKeyAsync());
        Task<ReceivedMessage> asking = alice.RequestAsync("bob", Text("ping"), TimeSpan.FromMinutes(2), new SendOptions { Encrypt = true });

        await foreach (ReceivedMessage request in bob.ServeAsync(cancellationToken: Limit).Take(1))
        {
            await request.ReplyAsync(Text(request.GetText() + "!"));
        }

        Assert.Equal(("ping!", true), ((await asking).GetText(), (await asking).IsEncrypted));
    }
}
