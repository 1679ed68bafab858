using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>Writes the records of one feed, and bounds the memory and the time that a slow reader can take.</summary>
internal sealed class FeedOutput : IDisposable
{
    private const int PieceBytes = 64 * 1024;
    private static readonly TimeSpan PieceTimeout = TimeSpan.FromSeconds(10);

    private readonly MemoryStream _buffer = new();
    private readonly ProofRelay _relay;
    private readonly ExportWriter _writer;
    private readonly Stream _output;
    private readonly CancellationToken _cancellationToken;
    private IDisposable? _reserved;

    public FeedOutput(ProofRelay relay, Topic topic, Stream output, CancellationToken cancellationToken)
    {
        _relay = relay;
        _output = output;
        _cancellationToken = cancellationToken;
        _writer = new ExportWriter(_buffer, relay.Client.Cluster.Committee.Cluster, topic, ExportFormat.FirstVersion);
    }

    /// <summary>The bytes that were added and not flushed.</summary>
    public int Length => (int)_buffer.Length;

    public void Add(ReceivedBatch batch) => _writer.Write(batch);

    /// <summary>Adds the cut of the next batch, unless the reader has it from the batch before.</summary>
    public void Add(Placement placement) => _writer.WriteCut(placement, withEmptyCuts: true);

    public async Task WriteAsync(HeadRound round, bool isComplete)
    {
        await ReserveAsync(round.Heads.Max(one => one.Entries.Length) * HeadEntry.Length).ConfigureAwait(false);
        _writer.Write(round, isComplete);
        await FlushAsync().ConfigureAwait(false);
    }

    /// <summary>Waits for the memory that the next flush will hold.</summary>
    public async Task ReserveAsync(int bytes) =>
        _reserved = bytes > PieceBytes ? await _relay.Memory.TakeAsync(bytes, _cancellationToken).ConfigureAwait(false) : null;

    public async Task FlushAsync()
    {
        _buffer.Capacity = Math.Min(_buffer.Capacity, Math.Max(Length, PieceBytes));
        long begun = _relay.Client.Time.GetTimestamp();
        for (int start = 0; start < Length; start += PieceBytes)
        {
            if (_relay.Client.Time.GetElapsedTime(begun) > PieceTimeout && _relay.Memory.HasWaiters)
            {
                throw new TimeoutException("The reader of a feed is slow, and others need its memory.");
            }

            await SendAsync(_buffer.GetBuffer().AsMemory(start, Math.Min(PieceBytes, Length - start))).ConfigureAwait(false);
        }

        _buffer.SetLength(0);
        _buffer.Capacity = Math.Min(_buffer.Capacity, PieceBytes);
        _reserved?.Dispose();
        _reserved = null;
    }

    public void Dispose()
    {
        _reserved?.Dispose();
        _buffer.Dispose();
    }

    private async Task SendAsync(ReadOnlyMemory<byte> piece)
    {
        using CancellationTokenSource limit = _relay.Client.Time.StartTimeout(PieceTimeout, _cancellationToken);
        try
        {
            await _output.WriteAsync(piece, limit.Token).ConfigureAwait(false);
            await _output.FlushAsync(limit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException late) when (!_cancellationToken.IsCancellationRequested)
        {
            throw new TimeoutException("The reader of a feed is too slow.", late);
        }
    }
}
