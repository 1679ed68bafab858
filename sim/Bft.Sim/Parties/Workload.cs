using System.Text;
using Bft.Protocol.Bodies;

namespace Bft.Sim;

/// <summary>The messages that a correct publisher's application sends. No two of them are alike.</summary>
internal static class Workload
{
    public static Message MessageOf(RunPlan plan, string publisher, int batch, int position)
    {
        byte[] payload = Encoding.ASCII.GetBytes($"{publisher}#{batch}.{position} ");
        int named = payload.Length;
        Array.Resize(ref payload, Math.Max(named, plan.PayloadBytes));
        if (!plan.HasRichMessages)
        {
            return new Message(payload);
        }

        // Zeros compress and noise does not, so a batch may mix both kinds of chunk.
        Lot lot = new(FastHash.Of(payload), default);
        for (int at = lot.Below(4) == 0 ? named : payload.Length; at < payload.Length; at++)
        {
            payload[at] = (byte)lot.Below(256);
        }

        return new Message(payload)
        {
            Subject = plan.AuditEveryMilliseconds > 0 ? lot.Of(["", "orders", "größe", "fx", "fx/", "fx/eur", "fx/eur/usd", "fxx/eur"])
                : batch % 2 == 0 ? lot.Of(["", "orders", "größe"]) : "one subject, so that chunks fill up",
            Key = payload.AsMemory(0, lot.Below(named)),
            ContentType = lot.Of(["", "text/plain"]),
            Headers =
                [.. Enumerable.Range(0, lot.Below(3)).Select(i => new MessageHeader($"h{i}", payload.AsMemory(0, i)))],
        };
    }
}
