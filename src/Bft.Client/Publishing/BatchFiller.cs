using System.Numerics;
using System.Text;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Messages on their way into a batch: what a batch will be once it is taken.</summary>
internal readonly record struct FilledBatch(BodyBuilder Builder, PendingBatch Pending);

/// <summary>What became of a message.</summary>
internal enum AddOutcome
{
    Added,

    /// <summary>Added, and now there is more to take: the loop is told.</summary>
    AddedFirst,

    NoRoom,
}

/// <summary>The door between the callers' threads and the publisher's loop: messages are copied into batches here. Thread-safe.</summary>
internal sealed class BatchFiller(ClusterLimits limits, PublisherOptions options, MemoryShare memory)
{
    /// <summary>In steps of so much a batch that is being filled is counted, as its memory is. Unit: bytes.</summary>
    private const int HeldStep = 4 * 1024;

    /// <summary>How often the loop lets callers go on that add one message after the other.</summary>
    private const int YieldsMax = 3;

    private readonly int _fullBytes = options.BatchBytesOf(limits);
    private readonly Lock _gate = new();
    private readonly Queue<FilledBatch> _full = new();
    private readonly Stack<BodyBuilder> _spare = new();
    private readonly BodyBuilder _judge = new(limits);
    private readonly Signal _room = new();
    private BodyBuilder _builder = NewBuilder(limits, options);
    private PendingBatch? _pending;
    private PendingBatch? _last;
    private volatile PendingBatch? _lastUnawaited;
    private Exception? _closed;
    private volatile int _count; // messages in the batch that is being filled
    private bool _wasRow; // the last batch had more than one

    /// <summary>The batch of the message added last; null when there was none.</summary>
    public PendingBatch? Last
    {
        get
        {
            lock (_gate)
            {
                return _last;
            }
        }
    }

    /// <summary>The batch of the last message whose call returned without waiting for the certificate.</summary>
    public PendingBatch? LastUnawaited => _lastUnawaited;

    /// <summary>Whether the open batch has a message.</summary>
    public bool IsFilling => _count > 0;

    /// <summary>Batches in flight below which a batch is taken that is not full: one for each 256 KiB of the share.</summary>
    public int PipelineDepth => (int)Math.Clamp(memory.BytesMax / Math.Min(_fullBytes, 256 * 1024), 1, options.PipelineDepth);

    /// <summary>Other publishers wait in the scheduler: a batch that is not full had better grow for a moment.</summary>
    public bool IsBetterFull => memory.Scheduler.HasWaiting && !memory.IsWaiting;

    /// <summary>Completes when something was taken or certified after this was asked, or the filler closed.</summary>
    public Task RoomFreed
    {
        get
        {
            lock (_gate)
            {
                return HasRoom || _closed is not null ? Task.CompletedTask : _room.Next;
            }
        }
    }

    /// <exception cref="ArgumentException">No batch of this cluster can hold the message.</exception>
    /// <exception cref="PublishException">The publisher has ended.</exception>
    public AddOutcome TryAdd(in Message message, bool keepBody, out PublishTicket ticket) =>
        TryAdd(message, new Sending(keepBody ? ReceiptNeed.KeptBatch : ReceiptNeed.None), out ticket, out _);

    /// <summary>Also gives the batch that took the message, or null if there was no room.</summary>
    public AddOutcome TryAdd(in Message message, Sending sending, out PublishTicket ticket, out PendingBatch? batch)
    {
        (ticket, batch) = (default, null);
        if (WhyIllegal(message) is { } reason)
        {
            throw new ArgumentException(reason, nameof(message));
        }

        lock (_gate)
        {
            if (_closed is not null)
            {
                _lastUnawaited?.IsWatched = true;
                throw _closed;
            }

            if (!HasRoom)
            {
                return AddOutcome.NoRoom;
            }

            bool isFirst = _pending is null;
            int position = _builder.Count;
            bool hasOwnChunk = sending.Receipt == ReceiptNeed.OwnChunk;
            bool hasOwnBatch = sending.Receipt == ReceiptNeed.OwnBatch;
            if ((hasOwnBatch && !isFirst) || !_builder.TryAdd(message, hasOwnChunk))
            {
                Seal();
                if (_full.Count >= options.WaitingBatchesMax)
                {
                    return AddOutcome.NoRoom;
                }

                // An empty batch has room for every legal message.
                isFirst = true;
                position = 0;
                _builder.TryAdd(message, hasOwnChunk);
            }

            batch = _pending ??= _last = new PendingBatch(GiveBack);
            _pending.IsBodyKept |= sending.Receipt != ReceiptNeed.None;
            if (!sending.IsAwaited)
            {
                _lastUnawaited = _pending;
            }

            ticket = new PublishTicket(_pending, position);
            _count = _pending.MessageCount = position + 1;
            int length = _builder.BodyLength;
            if (length - _pending.HeldBytes >= HeldStep)
            {
                Hold(length);
            }

            // Before another message like these would take it above: a body just above a power of two takes the memory of the next.
            bool isFull = hasOwnBatch || length + (length / _builder.Count) > FullBytes;
            if (isFull)
            {
                Seal();
            }

            return isFirst || isFull ? AddOutcome.AddedFirst : AddOutcome.Added;
        }
    }

    /// <summary>The first of many messages wakes the loop, and would leave alone: whoever sends them is given the processor while they come. One that comes alone is not kept waiting.</summary>
    public void AwaitRow()
    {
        for (int i = 0, seen = 0; _wasRow && i < YieldsMax && _count > seen; i++)
        {
            seen = _count;
            Thread.Yield();
        }
    }

    /// <summary>Takes the oldest batch that fits: a full one, or with <paramref name="evenIfNotFull"/> the one that is being filled.</summary>
    public bool TryTake(bool evenIfNotFull, Predicate<int> fits, out FilledBatch batch)
    {
        lock (_gate)
        {
            // Nobody tells of memory that others gave back: without this look a batch would wait in the scheduler and not grow.
            if (HasRoom)
            {
                _room.Set();
            }

            batch = default;
            PendingBatch? next = _full.TryPeek(out FilledBatch full) ? full.Pending : evenIfNotFull ? _pending : null;
            if (next is null || !fits((next == _pending ? _builder : full.Builder).BodyLength))
            {
                // It may not send whoever else does: perhaps its witnesses are down. Others do not wait behind it.
                memory.Scheduler.Leave(memory);
                return false;
            }

            if (!MayLeave(next))
            {
                return false;
            }

            if (next == _pending)
            {
                Seal();
            }
            else
            {
                _room.Set();
            }

            batch = _full.Dequeue();
            return true;
        }
    }

    /// <summary>A builder that was built is used again.</summary>
    public void GiveBack(BodyBuilder builder)
    {
        lock (_gate)
        {
            _spare.Push(builder);
        }
    }

    /// <summary>No more messages; what was not taken fails.</summary>
    public void Close(Exception reason)
    {
        lock (_gate)
        {
            _closed ??= reason;
            foreach (FilledBatch full in _full)
            {
                full.Pending.Fail(reason);
            }

            _full.Clear();
            _pending?.Fail(reason);
            _pending = null;
            memory.Scheduler.Leave(memory);
            _room.Set();
        }
    }

    private bool HasRoom => _full.Count < options.WaitingBatchesMax && !memory.IsFull;

    /// <summary>At least two fill a share: one is in flight while the next is filled. Where others wait in the scheduler, one: they are in flight meanwhile.</summary>
    private int FullBytes => Math.Min(_fullBytes, (int)BitOperations.RoundUpToPowerOf2((uint)Math.Min(int.MaxValue / 2, memory.BytesMax / (memory.Scheduler.HasWaiting ? 1 : 2)) + 1) / 2);

    private static BodyBuilder NewBuilder(ClusterLimits limits, PublisherOptions options) => new(limits, (BodyEncoding)options.Compression);

    /// <summary>What was held stays so until the batch is certified, though messages were compressed since.</summary>
    private void Hold(int bytes)
    {
        memory.Take(bytes - _pending!.HeldBytes);
        _pending.HeldBytes = Math.Max(bytes, _pending.HeldBytes);
    }

    private bool MayLeave(PendingBatch batch)
    {
        bool mayLeave = memory.Scheduler.TryLeave(memory, batch.HeldBytes, out SendScheduler.SendPermit? permit);
        batch.SendPermit = permit;
        return mayLeave;
    }

    private void GiveBack(PendingBatch over)
    {
        memory.GiveBack(over.HeldBytes);
        over.SendPermit?.End();
        lock (_gate)
        {
            _room.Set();
        }
    }

    /// <summary>Most messages need no second look at their texts.</summary>
    private string? WhyIllegal(in Message message)
    {
        int textLength = message.ContentType.Length + message.Subject.Length;
        bool isSurelyLegal = message.Headers is null && textLength <= FormatLimits.SubjectBytesMax
            && (long)message.Payload.Length + message.Key.Length <= limits.MessageBytesMax - 1024
            && (textLength == 0 || (Ascii.IsValid(message.ContentType) && Ascii.IsValid(message.Subject)));
        return isSurelyLegal ? null : _judge.WhyIllegal(message);
    }

    private void Seal()
    {
        _wasRow = _builder.Count > 1;
        _count = 0;
        Hold(_builder.BodyLength);
        _full.Enqueue(new FilledBatch(_builder, _pending!));
        _pending = null;
        _builder = _spare.TryPop(out BodyBuilder? spare) ? spare : NewBuilder(limits, options);
    }
}
