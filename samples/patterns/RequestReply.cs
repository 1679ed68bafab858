using System.Text;
using Bft.Messaging;
using Bft.Protocol.Bodies;
using Bft.Testing;

namespace Bft.Samples;

/// <summary>Bob and Carol both run a service. Alice takes an answer only if they agree.</summary>
internal static class RequestReply
{
    public static async Task RunAsync(BftTestCluster cluster)
    {
        Task serving = Task.WhenAll(ServeOnceAsync(cluster.CreateBus("bob")), ServeOnceAsync(cluster.CreateBus("carol")));

        Service service = new("upper-case", "bob", "carol") { Matching = 2 };
        ReceivedMessage answer = await cluster.CreateBus("alice").RequestAsync(service, new Message("ping"u8.ToArray()), TimeSpan.FromMinutes(1));
        Console.WriteLine($"Two responders agree on {answer.GetText()}.");
        await serving;
    }

    private static async Task ServeOnceAsync(MessageBus bus)
    {
        // A real service would leave out Take.
        await foreach (ReceivedMessage request in bus.ServeAsync("upper-case").Take(1))
        {
            await request.ReplyAsync(new Message(Encoding.UTF8.GetBytes(request.GetText().ToUpperInvariant())));
        }
    }
}
