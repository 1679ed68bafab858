using System.Buffers.Text;
using System.Text;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Receipts;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Bft.Gateway;

/// <summary>The route that verifies a receipt for a caller who trusts the gateway. Thread-safe.</summary>
internal sealed class ReceiptCheck(BftClient client, RequestBodies bodies, Limits limits)
{
    public async Task VerifyAsync(HttpContext http)
    {
        http.Features.Get<IHttpMaxRequestBodySizeFeature>()?.MaxRequestBodySize = 2 * limits.PacketBytes;
        byte[] body = await bodies.ReadAsync(http.Request);
        if (Base64.IsValid(body))
        {
            body = Convert.FromBase64String(Encoding.ASCII.GetString(body));
        }

        if (ExportReader.IsExport(body))
        {
            throw new Problem(422, "The file is an export, and this route takes one receipt. Check it with bft verify.");
        }

        VerifiedReceipt receipt = null!;
        ProofVerifier verifier = new(client.Cluster)
        {
            Topic = http.Request.Query["topic"],
            OnReceipt = one => receipt = receipt is null ? one : throw new Problem(422, "The file has several receipts. Send one."),
        };
        using MemoryStream file = new(body);
        ProofVerdict verdict = verifier.Verify(file);
        if (verdict.Kind != VerdictKind.Valid)
        {
            throw new Problem(422, verdict.Summary);
        }

        PublicKey publisher = receipt.Header.Publisher;
        VerifiedMessage[] messages = [.. receipt.Messages.Select(
            proven => new VerifiedMessage(new(receipt.Header.Id, receipt.Sequence, proven.Position), proven.Content.Message))];
        VerifiedAnswer answer = new(
            verdict.Summary, receipt.Header.Topic.Name, publisher.ToString(), client.Cluster.NameOf(publisher),
            receipt.Certificate.WitnessCount, messages);
        await http.AnswerAsync(answer, AnswerJson.Default.VerifiedAnswer);
    }
}
