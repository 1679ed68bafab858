using System.Buffers;
using System.IO.Pipelines;
using System.Runtime.CompilerServices;

namespace Bft.Node;

/// <summary>A pipe's reader that lets a derived class see what arrives and what is taken. It copies nothing and holds nothing back.</summary>
internal abstract class TappedReader(PipeReader inner) : PipeReader
{
    private ReadOnlySequence<byte> _buffer;
    private long _left;
    private long _examined; // of what is left

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        ValueTask<ReadResult> read = inner.ReadAsync(cancellationToken);
        return read.IsCompletedSuccessfully ? new ValueTask<ReadResult>(Seen(read.Result)) : AwaitAsync(read);
    }

    public override bool TryRead(out ReadResult result)
    {
        bool any = inner.TryRead(out result);
        if (any)
        {
            Seen(result);
        }

        return any;
    }

    public override void AdvanceTo(SequencePosition consumed) => AdvanceTo(consumed, consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined)
    {
        long left = _buffer.Slice(consumed).Length;
        OnTaken(_buffer.Length - left, left);
        long seen = Math.Max(_examined, _buffer.Slice(_buffer.Start, examined).Length);
        long newlySeen = seen - _examined;
        _examined = seen - (_buffer.Length - left);
        _left = left;
        _buffer = default;
        inner.AdvanceTo(consumed, examined);
        OnExamined(newlySeen);
    }

    public override void CancelPendingRead() => inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => inner.Complete(exception);

    /// <summary>Bytes that were not there at the last read.</summary>
    protected abstract void OnArrived(in ReadOnlySequence<byte> bytes);

    /// <summary>Returns the exception that the read shall throw instead of giving these bytes, or null.</summary>
    /// <param name="unread">All bytes that the reader has not taken.</param>
    protected virtual Exception? WhyRefused(in ReadOnlySequence<byte> unread) => null;

    /// <param name="taken">Bytes that the reader is done with.</param>
    /// <param name="left">Bytes that it saw and wants to see again, with more.</param>
    protected abstract void OnTaken(long taken, long left);

    /// <summary>The reader has looked at so many more bytes. It may need more before it can take them.</summary>
    protected virtual void OnExamined(long bytes)
    {
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<ReadResult> AwaitAsync(ValueTask<ReadResult> read) => Seen(await read.ConfigureAwait(false));

    private ReadResult Seen(in ReadResult result)
    {
        if (WhyRefused(result.Buffer) is { } refusal)
        {
            inner.AdvanceTo(result.Buffer.Start);
            throw refusal;
        }

        _buffer = result.Buffer;
        if (_buffer.Length > _left)
        {
            OnArrived(_buffer.Slice(_left));
        }

        return result;
    }
}
