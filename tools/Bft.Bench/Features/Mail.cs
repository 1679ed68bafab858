using System.Text.Json;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Bench.Features;

/// <summary>Sends mail and requests to a client of the library, and reads mail from one.</summary>
internal static class Mail
{
    /// <summary>Each call waits for its certificate, so more would take minutes to send.</summary>
    private const int CountMax = 4000;

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);

    public static Feature Requests { get; } = new(
        "requests",
        Served("library", (stage, line) => stage.Sender.RequestAsync(Stage.RecipientName, new Message(line), Timeout, null, stage.Token)),
        Served("command", (stage, _) => stage.RunAsync(["request", Stage.RecipientName, "--file", stage.PathOf("lines")])) with { HasBulk = false },
        Served("HTTP", (stage, line) => stage.PostAsync($"requests/{Stage.RecipientName}", line)))
    {
        CountMax = CountMax,
    };

    public static Feature Sending { get; } = new(
        "sending-mail",
        Read("library", (stage, line) => stage.Sender.SendAsync(Stage.RecipientName, new Message(line), null, stage.Token)),
        Read("command", (stage, _) => stage.RunAsync(["send", Stage.RecipientName, "--file", stage.PathOf("lines")])) with { HasBulk = false },
        Read("HTTP", (stage, line) => stage.PostAsync($"mailboxes/{Stage.RecipientName}", line)))
    {
        CountMax = CountMax,
    };

    public static Feature Receiving { get; } = new(
        "reading-mail",
        Sent("library", Stage.RecipientName, ReadInboxAsync),
        Sent("command", Stage.CommandName, (stage, count) => stage.RunAsync(["inbox", "--raw", "--count", $"{count}"])),
        Sent("HTTP", Stage.GatewayName, GetInboxAsync))
    {
        CountMax = CountMax,
    };

    private static Use Served(string name, Func<Stage, byte[], Task> request) => Beside(name, request, async (stage, count) =>
    {
        await foreach (ReceivedMessage question in stage.Recipient.ServeAsync(cancellationToken: stage.Token).Take(count))
        {
            await question.ReplyAsync(new Message(question.Payload), stage.Token);
        }
    });

    /// <summary>A mailbox holds only so much unread mail, so the run includes the library's reading.</summary>
    private static Use Read(string name, Func<Stage, byte[], Task> send) => Beside(name, send, ReadInboxAsync);

    private static Use Beside(string name, Func<Stage, byte[], Task> call, Func<Stage, int, Task> receive) => new(name, async (stage, messages) =>
    {
        await stage.WriteLinesAsync(messages with { Count = 1 });
        return () => Task.WhenAll(stage.ForEachAsync(messages, () => call(stage, messages.Line)), receive(stage, messages.Count));
    });

    private static Use Sent(string name, string recipient, Func<Stage, int, Task> receive) => new(name, async (stage, messages) =>
    {
        await stage.ForEachAsync(messages, () => stage.Sender.SendAsync(recipient, new Message(messages.Line), null, stage.Token));
        return () => receive(stage, messages.Count);
    });

    private static async Task ReadInboxAsync(Stage stage, int count)
    {
        await foreach (ReceivedMessage mail in stage.Recipient.ReadInboxAsync(null, stage.Token).Take(count))
        {
            await mail.AckAsync(stage.Token);
        }
    }

    private static async Task GetInboxAsync(Stage stage, int count)
    {
        while (count > 0)
        {
            using JsonDocument? mail = await stage.CallAsync(HttpMethod.Get, "inbox");
            if (mail is not null)
            {
                await stage.PostAsync(mail.RootElement.GetProperty("ack").GetString()!);
                count--;
            }
        }
    }
}
