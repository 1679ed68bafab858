using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class MailboxTests : DirectoryTest
{
    private const string Inbox = "inbox/ben@acme";

    private static readonly ReadOptions ToEnd = new() { UntilEnd = true };
    private static readonly SendOptions Encrypted = new() { Encrypt = true };

    [Fact]
    public async Task M1_retention_takes_read_and_expired_mail_and_leaves_unread_mail()
    {
        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(Inbox, ["*"], ["ben"]) { RetainAge = TimeSpan.FromSeconds(1) }));
        MessageBus ann = Start("ann"), ben = Start("ben"), admin = Cluster.CreateBus("admin@acme");
        await ann.SendAsync("ben", Text("lasting") with { Subject = "a" }, null, Limit);
        Assert.Empty(await AckAllAsync(ben.ReadInboxAsync(ToEnd with { Subjects = ["b"] })));
        Assert.Empty(await AckAllAsync(ben.ServeAsync(null, ToEnd)));

        // The later mail goes by its age, so the earlier one has reached that age too.
        SendResult brief = await admin.SendAsync("ben", Text("brief"), new() { TimeToLive = TimeSpan.FromSeconds(1) }, Limit);
        await ben.Client.UntilDeletedAsync(stream => stream.Stream == brief.Published.MessagePosition.Stream, Limit);

        Assert.Equal(["lasting"], await ben.ReadAsync(Inbox, ToEnd).Select(mail => mail.GetText()).ToListAsync(Limit));
        await foreach (ReceivedMessage mail in ben.ReadInboxAsync(null, Limit).Take(1))
        {
            await mail.AckAsync(Limit);
        }

        await UntilAsync(async () => (await ben.Client.GetStreamsAsync(new Topic(Inbox), null, Limit)).Sum(one => one.Messages) == 0);
    }

    [Fact]
    public async Task M1_a_cursor_that_began_late_never_reports_the_mail_before_its_start()
    {
        MessageBus ben = Start("ben");
        await Start("ann").SendAsync("ben", Text("early"), null, Limit);
        await ben.Client.Directory.RefreshAsync(Limit);
        await UntilAsync(async () => await UnreadAsync() == 1);

        Assert.Empty(await AckAllAsync(ben.ReadInboxAsync(ToEnd with { Tail = 0 })));
        Assert.Empty(await AckAllAsync(ben.ReadInboxAsync(ToEnd)));

        Assert.Equal(1, await UnreadAsync());

        async Task<long> UnreadAsync() => (await ben.Client.GetHoldsAsync(new Topic(Inbox), Limit))[0].Messages;
    }

    [Fact]
    public async Task M1_a_mailbox_with_an_entry_of_its_own_is_kept_while_its_client_is_unknown()
    {
        Topic inbox = new("inbox/away@acme");

        await ChangeAsync(edit => edit.SetTopic(new DirectoryTopic(inbox.Name, ["*"], []) { RetainAge = TimeSpan.FromDays(1) }));

        MessageBus ann = Start("ann");
        await ann.Client.Directory.RefreshAsync(Limit);
        Assert.Equal(["away@acme"], ann.Client.Cluster.PolicyFor(inbox)!.UntilDone);
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task M2_an_organisation_that_has_filled_its_part_is_refused_until_the_mail_is_read()
    {
        MessageBus guest = Cluster.CreateBus("admin@globex"), ben = Start("ben");
        int sent = 0;
        PublishRefusedException refused = await Assert.ThrowsAsync<PublishRefusedException>(async () =>
        {
            for (; sent < 100; sent++)
            {
                await guest.SendAsync("ben@acme", new Message(RandomNumberGenerator.GetBytes(2_000_000)), null, Limit);
            }
        });

        Assert.Contains("the mailbox is full", refused.Message, StringComparison.Ordinal);
        Assert.True(sent >= 32);
        await Start("ann").SendAsync("ben", Text("from another organisation"), null, Limit);
        await foreach (ReceivedMessage mail in ben.ReadInboxAsync(ToEnd, Limit))
        {
            await mail.AckAsync(Limit);
        }

        await UntilAsync(async () =>
            await Record.ExceptionAsync(() => guest.SendAsync("ben@acme", Text("again"), null, Limit)) is null);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Mail_that_does_not_open_stays_unread_and_lets_other_senders_pass(bool untilEnd)
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        await ben.PublishEncryptionKeyAsync(false, Limit);
        await using MessageBus keyless = HostWithoutKeys(ben);
        byte[] large = RandomNumberGenerator.GetBytes(3_000_000);
        await ann.PublishLargeAsync(Inbox, new MemoryStream(large), new() { EncryptTo = ["ben"] }, null, Limit);
        await ann.SendAsync("ben", Text("later"), null, Limit);
        await Cluster.CreateBus("admin@acme").SendAsync("ben", Text("other"), null, Limit);
        List<string> read = [];

        UndecryptableMailException failure = await Assert.ThrowsAsync<UndecryptableMailException>(async () =>
        {
            await foreach (ReceivedMessage mail in keyless.ReadInboxAsync(new() { UntilEnd = untilEnd }, Limit))
            {
                read.Add(mail.GetText());
                await mail.AckAsync(Limit);
            }
        });

        Assert.Equal(["other"], read);
        Assert.Equal(ann.Client.Identity, failure.Sender);
        Assert.Equal([large.Length, 5], await ben.ReadInboxAsync(ToEnd).Select(mail => mail.Length).ToListAsync(Limit));
    }

    [Fact]
    public async Task Mail_that_does_not_open_can_be_given_up()
    {
        MessageBus ann = Start("ann"), ben = Start("ben");
        await ben.PublishEncryptionKeyAsync(false, Limit);
        await using MessageBus keyless = HostWithoutKeys(ben);
        await ann.SendAsync("ben", Text("secret"), Encrypted, Limit);
        await ann.SendAsync("ben", Text("later"), null, Limit);

        List<string> read = await AckAllAsync(keyless.ReadInboxAsync(ToEnd with { IncludeUndecryptable = true }));

        Assert.Equal(["ann@acme: NotARecipient", "ann@acme: later"], read);
        Assert.Empty(await AckAllAsync(keyless.ReadInboxAsync(ToEnd)));
    }

    [Fact]
    public async Task A_second_host_rotates_the_encryption_key_only_when_asked()
    {
        MessageBus ben = Start("ben");
        byte[] first = await ben.PublishEncryptionKeyAsync(false, Limit);
        await using MessageBus second = HostWithoutKeys(ben);

        await Assert.ThrowsAsync<MissingKeyException>(() => second.PublishEncryptionKeyAsync(false, Limit));

        Assert.False(Directory.Exists(second.Options.KeyDirectory));
        Assert.Equal(first, await ben.PublishEncryptionKeyAsync(false, Limit));
        Assert.NotEqual(first, await second.PublishEncryptionKeyAsync(true, Limit));
    }

    private MessageBus HostWithoutKeys(MessageBus bus) =>
        bus.Client.CreateBus(new BusOptions { KeyDirectory = Path.Combine(Path.GetDirectoryName(KeyOf("ben"))!, "other-host") });
}
