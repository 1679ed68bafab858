using System.Buffers.Binary;
using System.Threading.Channels;
using Grpc.Core;

namespace Bft.Bench.Floors;

/// <summary>What is left of a witness in the transport floor: takes bytes, writes them, says how many pieces are durable, and passes them on to receivers. It looks at nothing.</summary>
/// <remarks>Its calls are virtual because Grpc.AspNetCore finds no others.</remarks>
[BindServiceMethod(typeof(DiscardService), nameof(BindService))]
internal class DiscardService : IDisposable
{
    public static readonly Method<Piece, Piece> SendMethod = new(MethodType.DuplexStreaming, "bft.bench.Discard", nameof(Send), Piece.Marshaller, Piece.Marshaller);
    public static readonly Method<Piece, Piece> TakeMethod = new(MethodType.DuplexStreaming, "bft.bench.Discard", nameof(Take), Piece.Marshaller, Piece.Marshaller);

    public static readonly Method<Piece, Piece> StepMethod = new(MethodType.DuplexStreaming, "bft.bench.Discard", nameof(Step), Piece.Marshaller, Piece.Marshaller);

    private const int PiecesAhead = 16; // bound of each queue; a piece is a batch

    private readonly Channel<(Piece Piece, ChannelWriter<bool> Durable)> _arrived = Channel.CreateBounded<(Piece, ChannelWriter<bool>)>(PiecesAhead);
    private readonly BareJournal _journal;
    private readonly Thread _writing;
    private volatile Channel<Piece>[] _receivers = [];

    public DiscardService(BareJournal journal)
    {
        _journal = journal;
        _writing = new Thread(Write) { Name = "journal", IsBackground = true };
        _writing.Start();
    }

    public static void BindService(ServiceBinderBase binder, DiscardService? service)
    {
        binder.AddMethod(SendMethod, service is null ? null : new DuplexStreamingServerMethod<Piece, Piece>(service.Send));
        binder.AddMethod(TakeMethod, service is null ? null : new DuplexStreamingServerMethod<Piece, Piece>(service.Take));
        binder.AddMethod(StepMethod, service is null ? null : new DuplexStreamingServerMethod<Piece, Piece>(service.Step));
    }

    /// <summary>How many pieces of a call an answer says are durable.</summary>
    public static int CountOf(Piece answer) => BinaryPrimitives.ReadInt32LittleEndian(answer.Bytes.Span);

    public virtual async Task Send(IAsyncStreamReader<Piece> requestStream, IServerStreamWriter<Piece> responseStream, ServerCallContext context)
    {
        Channel<bool> durable = Channel.CreateUnbounded<bool>(); // bound: what is between two flushes
        Task answering = AnswerAsync(durable.Reader, responseStream);
        while (await requestStream.MoveNext(context.CancellationToken))
        {
            await _arrived.Writer.WriteAsync((requestStream.Current, durable.Writer), context.CancellationToken);
        }

        durable.Writer.TryComplete();
        await answering;
    }

    public virtual async Task Take(IAsyncStreamReader<Piece> requestStream, IServerStreamWriter<Piece> responseStream, ServerCallContext context)
    {
        Channel<Piece> pieces = Channel.CreateBounded<Piece>(PiecesAhead);
        lock (_journal)
        {
            _receivers = [.. _receivers, pieces];
        }

        await context.WriteResponseHeadersAsync([]);
        await foreach (Piece piece in pieces.Reader.ReadAllAsync(context.CancellationToken))
        {
            await responseStream.WriteAsync(piece);
            piece.Return();
        }
    }

    /// <summary>The witness's part in <see cref="LatencyFloor"/>, on one thread. A piece begins with its number of signatures.</summary>
    public virtual async Task Step(IAsyncStreamReader<Piece> requestStream, IServerStreamWriter<Piece> responseStream, ServerCallContext context)
    {
        using SignatureWork signatures = new();
        for (bool isBatch = true; await requestStream.MoveNext(context.CancellationToken); isBatch = !isBatch)
        {
            Piece piece = requestStream.Current;
            signatures.Verify(piece.Bytes.Span[0] - (isBatch ? 0 : 1)); // A certificate holds one of its own.
            _journal.Write(piece.Bytes);
            if (isBatch)
            {
                piece.Return();
                await responseStream.WriteAsync(signatures.Sign());
            }
            else
            {
                await _receivers.Single().Writer.WriteAsync(piece, context.CancellationToken);
            }
        }
    }

    public void Dispose()
    {
        _arrived.Writer.TryComplete();
        _writing.Join();
        _journal.Dispose();
    }

    private static async Task AnswerAsync(ChannelReader<bool> durable, IServerStreamWriter<Piece> responses)
    {
        while (await durable.WaitToReadAsync())
        {
            int count = 0;
            while (durable.TryRead(out _))
            {
                count++;
            }

            byte[] answer = new byte[sizeof(int)];
            BinaryPrimitives.WriteInt32LittleEndian(answer, count);
            await responses.WriteAsync(new Piece(answer));
        }
    }

    private void Write()
    {
        List<(Piece Piece, ChannelWriter<bool> Durable)> written = [];
        while (Wait(_arrived.Reader.WaitToReadAsync()))
        {
            while (_arrived.Reader.TryRead(out (Piece Piece, ChannelWriter<bool> Durable) next))
            {
                written.Add(next);
                if (_journal.Write(next.Piece.Bytes))
                {
                    written.ForEach(Pass);
                    written.Clear();
                }
            }
        }
    }

    private void Pass((Piece Piece, ChannelWriter<bool> Durable) written)
    {
        Channel<Piece>[] receivers = _receivers;
        written.Piece.Share(receivers.Length);
        written.Piece.Return();
        written.Durable.TryWrite(true);
        foreach (Channel<Piece> receiver in receivers)
        {
            // A receiver that lags holds everybody up, as the whole is as fast as its slowest part.
            while (!receiver.Writer.TryWrite(written.Piece) && Wait(receiver.Writer.WaitToWriteAsync()))
            {
            }
        }
    }

    private static bool Wait(ValueTask<bool> waiting) => waiting.AsTask().GetAwaiter().GetResult();
}
