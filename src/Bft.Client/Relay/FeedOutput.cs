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

    public FeedOutput(ProofRelay relay, Topic topic, Stream output, CancellationToken cancellationToken)
    {
        _relay = relay;
        _output = output;
        _cancellationToken = cancellationToken;
        _writer = new ExportWriter(_buffer, relay.Client.Cluster.Committee.Cluster, topic);
    }

    public Task WriteAsync(ReceivedBatch batch) => WriteAsync(batch.Batch.Body.Length, () => _writer.Write(batch));

    public Task WriteAsync(HeadRound round, bool isComplete) =>
        WriteAsync(round.Heads.Max(one => one.Entries.Length) * HeadEntry.Length, () => _writer.Write(round, isComplete));

    public void Dispose() => _buffer.Dispose();

    private async Task WriteAsync(int bytes, Action encode)
    {
        SemaphoreSlim? permits = bytes > PieceBytes ? _relay.LargeWrites : null;
        await (permits?.WaitAsync(_cancellationToken) ?? Task.CompletedTask).ConfigureAwait(false);
        try
        {
            encode();
            for (int start = 0; start < _buffer.Length; start += PieceBytes)
            {
                ReadOnlyMemory<byte> piece = _buffer.GetBuffer().AsMemory(start, Math.Min(PieceBytes, (int)_buffer.Length - start));
                await SendAsync(piece).ConfigureAwait(false);
            }

            _buffer.SetLength(0);
            _buffer.Capacity = Math.Min(_buffer.Capacity, PieceBytes);
        }
        finally
        {
            permits?.Release();
        }
    }

    private async Task SendAsync(ReadOnlyMemory<byte> piece)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(_cancellationToken);
        limit.CancelAfter(PieceTimeout);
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
