using System.Security.Cryptography;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Bft.Testing;

namespace Bft.Samples;

/// <summary>Alice announces a release. A user checks a download offline, with only cluster.yaml and the receipt.</summary>
internal static class ReleaseFeed
{
    public static async Task RunAsync(BftTestCluster cluster)
    {
        byte[] release = "the program"u8.ToArray();
        await using Publisher publisher = await cluster.Connect("alice").OpenPublisherAsync("releases");
        byte[] receipt = (await publisher.PublishAsync(AnnouncementOf(release))).ToReceipt().Encode();
        await Task.WhenAll(Enumerable.Range(0, 4).Select(cluster.StopWitnessAsync));

        ClusterFile trusted = ClusterFile.Load(cluster.ClusterFilePath);
        Console.WriteLine("All witnesses are stopped.");
        Console.WriteLine($"The real download is {(IsAnnounced(trusted, receipt, release) ? "accepted" : "refused")}.");
        Console.WriteLine($"A changed download is {(IsAnnounced(trusted, receipt, "a backdoor"u8.ToArray()) ? "accepted" : "refused")}.");
    }

    private static string AnnouncementOf(byte[] download) => $"1.4.0 sha256:{Convert.ToHexStringLower(SHA256.HashData(download))}";

    /// <summary>A valid receipt is not enough: it must also be of the right publisher and topic.</summary>
    private static bool IsAnnounced(ClusterFile cluster, byte[] receipt, byte[] download) =>
        new ReceiptVerifier(cluster.Committee, Ed25519.Instance).TryVerify(receipt, out VerifiedReceipt? verified, out _)
        && cluster.ClientOf(verified.Header.Publisher)?.Name is "alice"
        && verified.Header.Topic.Name is "releases"
        && verified.Messages.Any(message => message.Content.Message.Payload.Span.SequenceEqual(Encoding.UTF8.GetBytes(AnnouncementOf(download))));
}
