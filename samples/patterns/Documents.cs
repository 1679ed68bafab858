using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Testing;

namespace Bft.Samples;

/// <summary>Alice sends Bob a document that the witnesses cannot read, and gets a proof that he accepted it.</summary>
internal static class Documents
{
    public static async Task RunAsync(BftTestCluster cluster)
    {
        MessageBus bob = cluster.CreateBus("bob");
        await bob.PublishEncryptionKeyAsync();

        Task<SendResult> sending = cluster.CreateBus("alice").SendAsync(
            "bob", new Message("The price is 7 million."u8.ToArray()), new SendOptions { Encrypt = true, WaitForAck = TimeSpan.FromMinutes(1) });
        await foreach (ReceivedMessage mail in bob.ReadInboxAsync().Take(1))
        {
            Console.WriteLine($"Bob decrypts a document from {mail.SenderName}: {mail.GetText()}");
            await mail.AckAsync();
        }

        Console.WriteLine($"Alice has a receipt of {(await sending).Acceptance!.Encode().Length} bytes, which proves that Bob accepted it.");
    }
}
