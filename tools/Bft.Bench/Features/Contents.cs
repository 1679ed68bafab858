using Bft.Bench.Load;
using Bft.Messaging;
using Bft.Protocol.Bodies;

namespace Bft.Bench.Features;

/// <summary>Publishes and reads messages that are encrypted, or one large message that is as long as all of them.</summary>
internal static class Contents
{
    public static Feature Encryption { get; } = new("encryption", new Use("library", LibrarySealedAsync), new Use("command", CommandSealedAsync));

    public static Feature Large { get; } = new("large-messages", new Use("library", LibraryLargeAsync), new Use("command", CommandLargeAsync));

    private static Task<Func<Task>> LibrarySealedAsync(Stage stage, Messages messages) => Task.FromResult<Func<Task>>(async () =>
    {
        string topic = stage.NewTopic();
        Func<Message, Message> encrypt = await stage.Sender.CreateEncoderAsync(topic, new() { EncryptTo = [Stage.RecipientName] }, stage.Token);
        await stage.FillAsync(topic, messages, (message, _) => encrypt(message));
        await foreach (ReceivedMessage message in stage.Recipient.ReadAsync(topic, null, stage.Token).Take(messages.Count))
        {
            if (message.Error is { } error)
            {
                throw new LoadFailedException(error.Description);
            }
        }
    });

    private static Task<Func<Task>> CommandSealedAsync(Stage stage, Messages messages) =>
        CommandsAsync(stage, messages, messages.Count, "--encrypt-to", Stage.CommandName, "--lines");

    private static Task<Func<Task>> CommandLargeAsync(Stage stage, Messages messages) => CommandsAsync(stage, messages, count: 1, "--chunked", "--file");

    private static async Task<Func<Task>> CommandsAsync(Stage stage, Messages messages, int count, params string[] publishing)
    {
        string lines = await stage.WriteLinesAsync(messages);
        return async () =>
        {
            string topic = stage.NewTopic();
            await stage.RunAsync(["publish", topic, .. publishing, lines]);
            await stage.RunAsync(["subscribe", topic, "--raw", "--count", $"{count}"], stage.PathOf("read"));
            Stage.Expect(messages.Bytes, new FileInfo(stage.PathOf("read")).Length);
        };
    }

    private static async Task<Func<Task>> LibraryLargeAsync(Stage stage, Messages messages)
    {
        string lines = await stage.WriteLinesAsync(messages);
        return async () =>
        {
            string topic = stage.NewTopic();
            await using FileStream content = File.OpenRead(lines);
            await stage.Sender.PublishLargeAsync(topic, content, cancellationToken: stage.Token);
            await foreach (ReceivedMessage message in stage.Recipient.ReadAsync(topic, null, stage.Token).Take(1))
            {
                await using Stream read = message.OpenRead();
                await read.CopyToAsync(Stream.Null, stage.Token);
                Stage.Expect(messages.Bytes, message.Length);
            }
        };
    }
}
