using Bft.Messaging;

namespace Bft.Sim.Groups;

/// <summary>One stream of a group's topic.</summary>
internal sealed class RecordStream(StreamKey key)
{
    public StreamKey Key => key;

    /// <summary>Every message that it ever had, with the time at which it was certified.</summary>
    public List<(long AtMs, GroupMessage Message)> Messages { get; } = [];

    /// <summary>The number of messages that retention has deleted.</summary>
    public int Floor { get; set; }

    /// <summary>What a crashed process left in the stream's journal. The next process that opens the journal sends it.</summary>
    public PendingRecord? Journaled { get; set; }
}

/// <summary>A group's topic. It keeps each stream's order, and retention deletes its oldest batches.</summary>
internal sealed class RecordTopic(GroupRetention retention)
{
    /// <summary>What a message counts towards retention beside its payload.</summary>
    public const int OverheadBytes = 40;

    private readonly Queue<RecordStream> _oldestFirst = new();
    private long _bytes;

    public List<RecordStream> Streams { get; } = [];

    /// <summary>When retention last deleted a stream's newest record while that still gave its writer a lease.</summary>
    public long? LeaseDeletedAtMs { get; private set; }

    public void Append(
        RecordStream stream, string subject, byte[] payload, bool joinsBatch, long nowMs, string claim = SubjectClaim.Any, TermHeader term = default)
    {
        if (stream.Messages.Count == 0)
        {
            Streams.Add(stream);
        }

        ulong sequence = stream.Messages is [.., var last] ? last.Message.Sequence + (joinsBatch ? 0UL : 1) : 0;
        stream.Messages.Add((nowMs, new GroupMessage(stream.Key, sequence, subject, payload, payload.Length + OverheadBytes, claim, term)));
        _oldestFirst.Enqueue(stream);
        _bytes += payload.Length + OverheadBytes;
    }

    public void ApplyRetention(long nowMs)
    {
        while (_oldestFirst.TryPeek(out RecordStream? stream)
            && (_bytes > retention.Bytes || nowMs - stream.Messages[stream.Floor].AtMs > retention.AgeMs || IsInBatch(stream)))
        {
            _bytes -= stream.Messages[stream.Floor++].Message.Bytes;
            _oldestFirst.Dequeue();
            if (stream.Floor == stream.Messages.Count && nowMs - stream.Messages[^1].AtMs <= GroupPlan.SilenceMs / 2)
            {
                LeaseDeletedAtMs = nowMs;
            }
        }
    }

    private static bool IsInBatch(RecordStream stream) =>
        stream.Floor > 0 && stream.Messages[stream.Floor - 1].Message.Sequence == stream.Messages[stream.Floor].Message.Sequence;
}
