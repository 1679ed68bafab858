using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;

namespace Bft.Fuzz;

/// <summary>Judges many receipts and exports in one process, for a comparison with the verifier in TypeScript.</summary>
/// <remarks>
/// Each file comes after its length (u32). It gets the line `invalid SUMMARY`, or else
/// `VERDICT [REASONS] MESSAGES READABLE EXISTED-BY UNCONFIRMED APPEND-ONLY SIGNED SUMMARY`.
/// </remarks>
internal static class Verdicts
{
    public static int Run(string clusterFile)
    {
        ClusterFile cluster = ClusterFile.Load(clusterFile);
        using BinaryReader input = new(Console.OpenStandardInput());
        while (input.ReadBytes(sizeof(int)) is [_, _, _, _] length)
        {
            using MemoryStream file = new(input.ReadBytes(BitConverter.ToInt32(length)));
            Console.WriteLine(Judge(cluster, file));
        }

        return Exit.Ok;
    }

    private static string Judge(ClusterFile cluster, Stream file)
    {
        long messages = 0, readable = 0, time = 0;
        ProofVerdict verdict = new ProofVerifier(cluster)
        {
            OnBatch = batch =>
            {
                messages += batch.Count;
                readable += batch.Messages.ToArray().Count(message => message.Error == DecodeError.None);
            },
            OnReceipt = receipt =>
            {
                messages += receipt.Messages.Count;
                readable += receipt.Messages.Count(message => message.Content.Error == DecodeError.None);
                time = receipt.ExistedByMs ?? 0;
            },
        }.Verify(file);
        if (verdict.Kind == VerdictKind.Invalid)
        {
            return $"invalid {verdict.Summary}";
        }

        ExportCompleteness? heads = verdict.Export?.Completeness;
        long[] numbers =
        [
            messages, readable, heads?.ExistedBy.ToUnixTimeMilliseconds() ?? time, heads?.UnnamedBatches ?? 0,
            heads?.IsAppendOnly == true ? 1 : 0, verdict.Export?.Spans.Count(span => span.IsSignedByPublisher) ?? 0,
        ];
        return $"{verdict.Kind.ToString().ToLowerInvariant()} [{string.Join(',', verdict.Reasons)}] {string.Join(' ', numbers)} {verdict}";
    }
}
