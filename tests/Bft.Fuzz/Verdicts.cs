using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;

namespace Bft.Fuzz;

/// <summary>Judges many receipts and exports in one process, for a comparison with the verifier in TypeScript.</summary>
/// <remarks>Each file comes after its length (u32), and gets the line `invalid REASON` or `valid MESSAGES READABLE TIME PURGED`.</remarks>
internal static class Verdicts
{
    public static int Run(string clusterFile)
    {
        Committee committee = ClusterFile.Load(clusterFile).Committee;
        using BinaryReader input = new(Console.OpenStandardInput());
        while (input.ReadBytes(sizeof(int)) is [_, _, _, _] length)
        {
            byte[] bytes = input.ReadBytes(BitConverter.ToInt32(length));
            using MemoryStream file = new(bytes);
            Console.WriteLine(ExportReader.IsExport(bytes) ? OfExport(new(file, committee)) : OfReceipts(new(file, committee)));
        }

        return Exit.Ok;
    }

    private static string OfExport(ExportReader reader)
    {
        long messages = 0, readable = 0;
        while (reader.ReadNext() is { } batch)
        {
            messages += batch.Count;
            readable += batch.Messages.ToArray().Count(message => message.Error == DecodeError.None);
        }

        ExportCompleteness? heads = reader.Completeness;
        return reader.Problems is [var problem, ..]
            ? $"invalid {problem.Description}"
            : $"valid {messages} {readable} {heads?.AsOf.ToUnixTimeMilliseconds() ?? 0} {(heads?.PurgedUpTo > 0 ? 1 : 0)}";
    }

    private static string OfReceipts(ReceiptReader reader)
    {
        long messages = 0, readable = 0, time = 0;
        try
        {
            while (reader.ReadNext() is { } receipt)
            {
                messages += receipt.Messages.Count;
                readable += receipt.Messages.Count(message => message.Content.Error == DecodeError.None);
                time = receipt.ExistedByMs ?? 0;
            }
        }
        catch (InvalidDataException error)
        {
            return $"invalid {error.Message}";
        }

        return messages == 0 ? "invalid The file is empty." : $"valid {messages} {readable} {time} 0";
    }
}
