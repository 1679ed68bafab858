using System.Text;

namespace Bft.Compatibility.Tests;

/// <summary>What the generator puts into the packed clusters. Committed fixtures depend on these values.</summary>
internal static class ClusterContents
{
    /// <summary>How many orders were certified in each epoch.</summary>
    public const int OrdersPerEpoch = 12;

    /// <summary>How many further orders only witnesses 1 and 2 had acked when the change was left unfinished.</summary>
    public const int OpenOrders = 3;

    /// <summary>How many incarnations in the crowded topic ended with a batch that only witness 0 had acked.</summary>
    public const int AbandonedIncarnations = 48;

    /// <summary>How many later incarnations there had one message certified. A witness lists 128 at most.</summary>
    public const int CertifiedIncarnations = 130;

    public const int TieredMessages = 60;

    /// <summary>How many batches of one message the compacted topic has. They fill one index page of 512 rows.</summary>
    public const int CompactedBatches = 520;

    public const int Jobs = 6;

    /// <summary>How many of the jobs were acknowledged. The next one failed once.</summary>
    public const int FinishedJobs = 3;

    /// <summary>The content of a large message of three parts.</summary>
    public static byte[] Document() =>
        Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, 2000).Select(number => $"line {number:D4}\n")));
}
