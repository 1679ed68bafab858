using Bft.Client;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;

namespace Bft.Bench.Planning;

/// <summary>What is planned: who there is, what they send, and what they run on. Machines are alike, and like the one that the costs were measured on.</summary>
public sealed record Deployment
{
    /// <summary>The widest HTTP/2 windows that a witness and a client give one call. Unit: bytes.</summary>
    private const double WitnessStreamBytes = 32 * 1024 * 1024;

    private const double ClientStreamBytes = 16 * 1024 * 1024;

    private (int Messages, int Bytes)? _full; // of this size and these limits

    /// <summary>From 4 to 64.</summary>
    public required CommitteeSize Witnesses { get; init; }

    /// <summary>Of a payload. Unit: bytes.</summary>
    public required int Size
    {
        get;
        init => (field, _full) = (value, null);
    }

    /// <summary>Of all of them together; alike. <value>Default 1.</value></summary>
    public int Publishers { get; init; } = 1;

    /// <summary>Each gets everything, from one of the witnesses. <value>Default 1.</value></summary>
    public int Receivers { get; init; } = 1;

    public required Link Link { get; init; }

    /// <summary>Of each machine.</summary>
    public required double Cores { get; init; }

    /// <summary>All parties run on one machine, as in a bench; else each has its own.</summary>
    public bool IsShared { get; init; }

    /// <summary>P4. <value>Default: the defaults.</value></summary>
    public ClusterLimits Limits
    {
        get;
        init => (field, _full) = (value, null);
    } = ClusterLimits.Default;

    /// <summary>Bodies are cut that are older than this. <value>Default: none.</value></summary>
    public TimeSpan? RetainAge { get; init; }

    /// <summary>The oldest bodies are cut beyond this. Unit: bytes. <value>Default: no limit.</value></summary>
    public long? RetainBytes { get; init; }

    /// <summary>In a batch that is full.</summary>
    public int FullMessages => Full.Messages;

    /// <summary>Of a body, with its part of frames and table.</summary>
    public double BodyBytesPerMessage => (double)Full.Bytes / Full.Messages;

    /// <summary>How long after the last batch another leaves without being full, unless the last one is certified before. Unit: seconds.</summary>
    public const double BatchSpacing = 0.02;

    /// <summary>Batches of all publishers under way below which one leaves without being full: more than one each only over links on which an answer takes longer than <see cref="BatchSpacing"/>.</summary>
    public int Pipeline => (int)Math.Clamp(1 + (2 * Link.DelaySeconds / BatchSpacing), 1, PublisherOptions.Default.PipelineDepth) * Publishers;

    /// <summary>The most unfilled batches that all publishers have under way.</summary>
    internal int PipelineMax => PublisherOptions.Default.PipelineDepth * Publishers;

    /// <summary>Receivers of the witness that has most of them.</summary>
    public int CopiesMax => (Receivers + Witnesses.Count - 1) / Witnesses.Count;

    /// <summary>P4: body bytes of a publisher that are not certified.</summary>
    public double WindowBytes(double batchBytes) => Math.Min(Limits.WindowBytes, Limits.WindowSlots * batchBytes);

    /// <summary>How long a window of HTTP/2 holds each byte on its way to a witness, and to a receiver.</summary>
    public (double ToWitness, double ToReceiver) WindowSecondsPerByte => (2 * Link.DelaySeconds / WitnessStreamBytes, 2 * Link.DelaySeconds / ClientStreamBytes);

    private (int Messages, int Bytes) Full => _full ??= FullBatch();

    /// <summary>By filling one, as a publisher does.</summary>
    private (int Messages, int Bytes) FullBatch()
    {
        BodyBuilder body = new(Limits);
        Message message = new(new byte[Size]);
        int full = Math.Min(PublisherOptions.Default.BatchBytesTarget, Limits.BatchBytesMax);
        int bytes = 0;
        while (bytes < full && body.TryAdd(message))
        {
            bytes = body.BodyLength;
        }

        return (body.Count, bytes);
    }
}
