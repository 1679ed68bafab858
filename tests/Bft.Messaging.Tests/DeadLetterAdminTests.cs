using System.Text;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

[Trait("Category", "CI")]
public sealed class DeadLetterAdminTests : GroupTest
{
    [Fact]
    public async Task A_retried_job_reaches_its_running_group_alone_under_its_sender_and_can_die_again()
    {
        ConsumeOptions other = new() { Group = "workers", DeadLetterTopic = "dead/mill" };
        await PublishAsync("jobs", "one", "two");
        await WorkAsync("jobs", 2, job => job.TermAsync("of the others"), other);
        await WorkAsync("jobs", 2, job => job.TermAsync($"no {job.GetText()}"));
        await StoredAsync("dead/mill", 4);
        DeadLetterList list = await Admin.ListDeadLettersAsync(null, Limit);
        DeadLetter one = list.Letters.Single(letter => letter.Reason is "no one"), two = list.Letters.Single(letter => letter.Reason is "no two");
        Assert.Equal((2, 2L, "jobs", "carol", 1), (list.Letters.Count, list.Foreign, one.Topic.Name, one.SenderName, one.Deliveries));
        Assert.Equal("one", (await Admin.GetDeadLetterAsync(one.Id[..6], Limit)).Job?.GetText());

        await using (Consumer member = await Alice.OpenConsumerAsync("jobs", Mill))
        {
            await Admin.DropDeadLettersAsync([two.Position.ToString()], Limit);
            await Admin.RetryDeadLettersAsync([one.Id], Limit);
            Job job = (await member.FetchAsync(1, Limit))[0];
            Assert.Equal(("one", "carol", 1, one.JobPosition), (job.GetText(), job.SenderName, job.DeliveryCount, job.Position));
            Assert.Equal(1, (await StatusAsync(status => status is { Running: 1, DeadLetters: 0 })).Open);
            await job.TermAsync("still no");
        }

        Assert.Equal("still no", (await LettersAsync(1))[0].Reason);
        await StatusAsync(status => status.Open == 0);
        GroupTopicStatus others = await StatusAsync(_ => true, new GroupAdmin(Alice, "workers", new() { DeadLetterTopic = "dead/mill" }));
        Assert.Equal((0, 2), (others.Open, others.DeadLetters));

        // The group's records name its topic of dead letters, also after an operator has written one.
        GroupAdmin unaided = new(Alice, "workers");
        await unaided.DropDeadLettersAsync([(await unaided.ListDeadLettersAsync(null, Limit)).Letters[0].Id], Limit);
        await StatusAsync(status => status.DeadLetters == 1, unaided);

        // A change of that topic hides no earlier letter.
        await PublishAsync("jobs", "three");
        await WorkAsync("jobs", 1, job => job.TermAsync("in the usual topic"), other with { DeadLetterTopic = null });
        await StatusAsync(status => status.DeadLetters == 2, unaided);
        IReadOnlyList<DeadLetter> both = (await unaided.ListDeadLettersAsync(null, Limit)).Letters;
        Assert.Equal(["in the usual topic", "of the others"], both.Select(letter => letter.Reason).Order(StringComparer.Ordinal));
        Assert.Equal(2, (await unaided.DropDeadLettersAsync(both.Select(letter => letter.Id), Limit)).Handled.Count);
        Assert.Empty((await unaided.ListDeadLettersAsync(null, Limit)).Letters);
        await Assert.ThrowsAsync<DeadLetterException>(() => Admin.RetryDeadLettersAsync([one.Id], Limit));
        await Assert.ThrowsAsync<PolicyException>(() => new GroupAdmin(Carol, "mill").DropAllDeadLettersAsync(null, Limit));
    }

    [Fact]
    public async Task A_retried_job_waits_since_its_retry_and_runs_at_once_although_the_operators_clock_is_ahead()
    {
        await PublishAsync("jobs", "one", "two");
        await WorkAsync("jobs", 2, job => job.TermAsync("no"));
        IReadOnlyList<DeadLetter> letters = await LettersAsync(2);
        GroupAdmin ahead = new(Cluster.CreateBus("alice", new() { Time = new WrongClock(TimeSpan.FromHours(1)) }), "mill");

        DateTimeOffset before = DateTimeOffset.UtcNow.AddMilliseconds(-1);
        await Admin.RetryDeadLettersAsync([letters[0].Id], Limit);
        await ahead.RetryDeadLettersAsync([letters[1].Id], Limit);

        GroupTopicStatus status = await StatusAsync(status => status.Open == 2);
        Assert.Equal(0, status.Delayed);
        Assert.InRange(status.WaitingSince!.Value, before, DateTimeOffset.UtcNow);
        Assert.Equal(["one", "two"], await WorkAsync("jobs", 2, job => job.AckAsync(Limit)));
    }

    [Fact]
    public async Task Encrypted_and_large_jobs_are_retried_whole()
    {
        byte[] large = new byte[(2 << 20) + 5];
        new Random(1).NextBytes(large);
        await Alice.PublishEncryptionKeyAsync(cancellationToken: Limit);
        await Carol.PublishAsync("jobs", Text("secret"), new SendOptions { EncryptTo = ["alice"] }, Limit);
        await Carol.PublishLargeAsync("jobs", new MemoryStream(large), cancellationToken: Limit);
        Assert.Equal(2, (await StatusAsync(status => status.Open >= 2)).Open);
        await WorkAsync("jobs", 2, job => job.TermAsync("no"));
        Assert.All(await LettersAsync(2), letter => Assert.True(letter.Preview.IsEmpty));

        Assert.Equal(2, (await Admin.RetryAllDeadLettersAsync(null, Limit)).Handled.Count);

        using MemoryStream read = new();
        Assert.Equal(["", "secret"], await WorkAsync("jobs", 2, async job =>
        {
            await using Stream content = job.OpenRead();
            await content.CopyToAsync(job.IsLarge ? read : Stream.Null, Limit);
            await job.AckAsync(Limit);
        }));
        Assert.Equal(large, read.ToArray());
        await StatusAsync(status => status is { Open: 0, DeadLetters: 0 });
    }

    [Fact]
    public async Task A_letter_that_was_published_twice_runs_its_job_once_and_junk_runs_nothing()
    {
        await PublishAsync("jobs", "bad");
        MessagePosition done = (await PublishAsync(Carol, "jobs", Text("good"))).MessagePosition;
        await WorkAsync("jobs", 2, job => job.GetText() is "bad" ? job.TermAsync("no") : job.AckAsync(Limit));
        MessagePosition bad = (await LettersAsync(1))[0].JobPosition;
        await PublishAsync(Alice, "dead/mill", OldLetter(bad.ToString()));
        await PublishAsync(Alice, "dead/mill", OldLetter((bad with { Sequence = new Sequence(999) }).ToString()));
        await PublishAsync(Carol, "dead/mill", OldLetter(done.ToString()));
        await PublishAsync(Carol, "dead/mill", OldLetter("nowhere"));
        await PublishAsync("dead/mill", "junk");
        await StoredAsync("dead/mill", 6);
        DeadLetterList list = await Admin.ListDeadLettersAsync(null, Limit);
        Assert.Equal((3, 2L), (list.Letters.Count, list.Foreign));

        DeadLetterResult result = await Admin.RetryAllDeadLettersAsync(null, Limit);

        Assert.Equal(bad, Assert.Single(result.Handled).JobPosition);
        Assert.Contains(result.Refused, one => one.Letter.JobPosition == done && one.Reason.Contains("not written by a member", StringComparison.Ordinal));
        Assert.Contains(result.Refused, one => one.Reason.Contains("does not exist", StringComparison.Ordinal));
        Assert.Equal(1, (await StatusAsync(status => status.DeadLetters == 2)).Open);
        Assert.Equal(["bad"], await WorkAsync("jobs", 1, job => job.AckAsync(Limit)));
        Assert.Equal(2, (await Admin.DropAllDeadLettersAsync("jobs", Limit)).Handled.Count);
        await StatusAsync(status => status is { Open: 0, DeadLetters: 0 });
    }

    [Fact]
    public async Task A_job_that_retention_has_deleted_is_refused_and_its_copy_is_shown()
    {
        await PublishAsync("brief", "lost");
        await StoredEverywhereAsync("brief", 1);
        await WorkAsync("brief", 1, job => job.TermAsync("no"), Mill with { AllowGaps = true });
        string id = (await LettersAsync(1))[0].Id;
        await PublishAsync("brief", "newer", "newest");

        DeadLetterDetails details = await UntilAsync(() => Admin.GetDeadLetterAsync(id, Limit), seen => seen.WhyNotRetryable is not null);

        Assert.Equal("lost", details.Job?.GetText());
        Assert.Contains("bft publish", details.WhyNotRetryable, StringComparison.Ordinal);
        await Alice.Client.UntilDeletedAsync("brief", batches: 1, Limit);
        await Assert.ThrowsAsync<DeadLetterException>(() => Admin.RetryDeadLettersAsync([id], Limit));
        await LettersAsync(1);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Many_single_drops_do_not_push_the_progress_out_of_its_topic()
    {
        const int Count = 16;
        GroupAdmin admin = new(Alice, "tiny");
        await Task.WhenAll(Enumerable.Range(0, Count).Select(i => PublishAsync("jobs", $"{i}")));
        await WorkAsync("jobs", Count, job => job.TermAsync("no"), Mill with { Group = "tiny" });
        IReadOnlyList<DeadLetter> letters = await LettersAsync(Count, admin);
        long written = (await Alice.Client.GetHeadAsync(new Topic("group/tiny"), Limit)).Positions.Values.Sum(end => (long)end.Next.Value);

        foreach (DeadLetter letter in letters.Skip(1))
        {
            await admin.DropDeadLettersAsync([letter.Id], Limit);
        }

        await UntilAsync(
            () => Alice.Client.GetStreamsAsync(new Topic("group/tiny"), null, Limit), streams => streams.Sum(stream => (long)stream.Start.Value) >= written);
        GroupTopicStatus status = await StatusAsync(seen => seen.IsProgressLost || seen.DeadLetters == 1, admin);
        Assert.Equal((false, 0), (status.IsProgressLost, status.Open));
    }

    /// <summary>Returns a letter as version 0.2.0 wrote it, without the group.</summary>
    private Message OldLetter(string position)
    {
        (string Name, string Value)[] headers =
        [
            ("dead-reason", "old"), ("dead-topic", "jobs"), ("dead-position", position),
            ("dead-sender", Carol.Client.Identity.ToString()), ("dead-deliveries", "5"),
        ];
        return new Message { Headers = [.. headers.Select(header => new MessageHeader(header.Name, Encoding.UTF8.GetBytes(header.Value)))] };
    }
}
