using Bft.Protocol;
using Bft.Wire;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Lowers the limits on buffers and streams until they fit the heap that the process is granted.</summary>
/// <remarks>The journal's index and garbage get the directory's fifth of the heap, as far as that is unused.</remarks>
internal static class MemoryBudget
{
    private const int KiB = 1024;
    private const int MiB = 1024 * KiB;

    private const double BufferShare = 0.4;
    private const double WaitingShare = 0.2;
    private const double StreamShare = 0.2;
    private const double DirectoryShare = 0.2;
    private const double IndexShareMin = 0.2;

    /// <summary>More cores admit more batches only while the largest ones fit into this share.</summary>
    private const double AdmittedShare = 0.04;

    /// <summary>An idle witness and its pools of small buffers.</summary>
    private const int IdleBytes = 32 * MiB;

    /// <summary>No buffer is lowered below two or three of the largest messages. This is their sum.</summary>
    private const int LargestMessagesMin = 14;

    private const int BytesPerStream = 1600;

    /// <summary>What a connection takes apart from its transport buffer.</summary>
    private const int BytesPerConnection = 64 * KiB;

    private const int TransportBufferBytesMin = 64 * KiB;

    /// <exception cref="NodeFailure">The heap is too small for the cluster's largest messages.</exception>
    public static NodeOptions Fit(NodeOptions options, long heapBytes, ClusterLimits cluster, int peers, ILogger log)
    {
        long message = FrameLimits.MessageBytesMax(cluster);
        long lowest = IdleBytes + (LargestMessagesMin * message);
        if (heapBytes < lowest)
        {
            throw new NodeFailure(NodeExitCode.Settings,
                $"The memory limit lets the heap use {heapBytes / MiB} MiB, but this witness needs at least "
                + $"{(lowest / MiB) + 1} MiB. Raise the limit of the container or service (MemoryMax under systemd), of "
                + "which the heap gets 75 %, or raise DOTNET_GCHeapHardLimit if it is set.");
        }

        double wantedForBuffers = BufferBytes(options) / BufferShare;
        double wantedForStreams = (double)options.Limits.StreamsMax * BytesPerStream / StreamShare;
        NodeOptions fitted = ScaleBuffers(options, Math.Min(1, heapBytes / wantedForBuffers), message, peers);
        SharedMemory shared = new(heapBytes);
        fitted = fitted with
        {
            Limits = ScaleStreams(fitted.Limits, Math.Min(1, heapBytes / wantedForStreams)) with
            {
                SharedUncertifiedSlotsMax = shared.UncertifiedSlots,
            },
            Edge = fitted.Edge with
            {
                WaitingBytesMax = Math.Max(2 * message, (long)(heapBytes * WaitingShare)),
                AdmittedBatches = (int)Math.Max(AdmissionBound.BatchesMin, Math.Min(Environment.ProcessorCount, heapBytes * AdmittedShare / message)),
                Shared = shared,
            },
            DirectoryBytesMax = (long)(heapBytes * DirectoryShare),
            IndexBytesMax = Math.Min(options.IndexBytesMax, IndexBytes(options, heapBytes)),
        };
        if (Differences(options, fitted) is { Length: > 0 } lowered)
        {
            log.MemoryLimitsLowered(heapBytes / MiB, lowered, (long)Math.Ceiling(Math.Max(wantedForBuffers, wantedForStreams) / MiB));
        }

        return fitted;
    }

    /// <summary>The most that other parties can make the witness hold in buffers, apart from batches that wait for admission.</summary>
    public static long BufferBytes(NodeOptions options)
    {
        EdgeLimits edge = options.Edge;
        return edge.UnreadBytesMax + edge.UnsentBytesMax + edge.InputBytesMax + edge.AdmittedBytesAlone + options.Limits.HeldBytesMax
            + ((long)(edge.ConnectionsMax + edge.StrangersMax) * (BytesPerConnection + edge.TransportBufferBytes));
    }

    /// <summary>Buffers and streams do not grow with a large heap, so the index gets what they leave of their shares.</summary>
    private static long IndexBytes(NodeOptions options, long heapBytes) => (long)Math.Max(
        heapBytes * IndexShareMin,
        (heapBytes * (BufferShare + StreamShare)) - BufferBytes(options) - ((long)options.Limits.StreamsMax * BytesPerStream));

    private static NodeOptions ScaleBuffers(NodeOptions options, double share, long message, int peers)
    {
        // Smaller transport buffers cost some speed, but fewer connections turn clients away, so those go last.
        EdgeLimits edge = options.Edge;
        double perConnection = share * (BytesPerConnection + edge.TransportBufferBytes);
        int transport = (int)Math.Min(edge.TransportBufferBytes, Math.Max(TransportBufferBytesMin, perConnection - BytesPerConnection));
        return options with
        {
            Limits = options.Limits with { HeldBytesMax = Scale(options.Limits.HeldBytesMax, 2) },
            Edge = DescriptorBudget.ScaleConnections(edge, Math.Min(1, perConnection / (BytesPerConnection + transport)), peers) with
            {
                TransportBufferBytes = transport,
                UnreadBytesMax = Scale(edge.UnreadBytesMax, 3),
                UnsentBytesMax = Scale(edge.UnsentBytesMax, 3),
                UnsentBytesPerIdentityMax = Scale(edge.UnsentBytesPerIdentityMax, 2),
                InputBytesMax = (int)Scale(edge.InputBytesMax, 2),
                InputBytesPerCallMax = (int)Scale(edge.InputBytesPerCallMax, 1),
                AdmittedBytesAlone = (int)Scale(edge.AdmittedBytesAlone, 1),
            },
        };

        long Scale(long limit, int messages) => Math.Min(limit, Math.Max(messages * message, (long)(limit * share)));
    }

    private static NodeLimits ScaleStreams(NodeLimits limits, double share) => limits with
    {
        StreamsMax = (int)Math.Ceiling(limits.StreamsMax * share),
        StreamsPerPublisherMax = (int)Math.Ceiling(limits.StreamsPerPublisherMax * share),
    };

    private static string Differences(NodeOptions before, NodeOptions after)
    {
        (string Name, Func<NodeOptions, long> Value, int Unit, string UnitName)[] limits =
        [
            ("unread requests", options => options.Edge.UnreadBytesMax, MiB, " MiB"),
            ("unsent replies", options => options.Edge.UnsentBytesMax, MiB, " MiB"),
            ("input from peers", options => options.Edge.InputBytesMax, MiB, " MiB"),
            ("admitted batches", options => options.Edge.AdmittedBytesAlone, MiB, " MiB"),
            ("batches out of order", options => options.Limits.HeldBytesMax, MiB, " MiB"),
            ("each connection's buffer", options => options.Edge.TransportBufferBytes, KiB, " KiB"),
            ("authenticated connections", options => options.Edge.ConnectionsMax, 1, ""),
            ("unauthenticated connections", options => options.Edge.StrangersMax, 1, ""),
            ("streams", options => options.Limits.StreamsMax, 1, ""),
            ("streams per key", options => options.Limits.StreamsPerPublisherMax, 1, ""),
        ];
        return string.Join(", ", limits
            .Where(limit => limit.Value(after) < limit.Value(before))
            .Select(limit => $"{limit.Name} to {limit.Value(after) / limit.Unit}{limit.UnitName}"));
    }
}
