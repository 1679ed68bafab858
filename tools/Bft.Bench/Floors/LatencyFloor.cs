using Bft.Bench.Load;
using Bft.Bench.Measuring;
using Bft.Bench.Running;
using Bft.Protocol.Membership;
using Grpc.Core;

namespace Bft.Bench.Floors;

/// <summary>Times one message over bare gRPC and TLS, with only the signatures and flushes that the protocol requires.</summary>
/// <remarks>
/// The publisher signs and flushes. Each witness verifies, flushes and signs, and a quorum of answers is the
/// certificate. Each witness then verifies the others' signatures in it and flushes again. The message is delivered when
/// f + 1 have told the receiver. As in the measurement of Bft, the receiver shares the publisher's verified signatures.
/// </remarks>
internal static class LatencyFloor
{
    private const int StatementBytes = 256;
    private const int BytesPerAck = 128;

    public static async Task<LatencyProbe> MeasureAsync(
        BenchCluster cluster, int size, TimeSpan warmUp, TimeSpan time, CancellationToken cancellationToken)
    {
        string folder = Path.Combine(cluster.Scratch, "latency");
        await using BareCluster parties = new(cluster, folder, flushes: 1);
        await parties.WhenReadyAsync(cancellationToken);
        AsyncDuplexStreamingCall<Piece, Piece>[] publishing = [.. Open(DiscardService.StepMethod)];
        AsyncDuplexStreamingCall<Piece, Piece>[] reading = [.. Open(DiscardService.TakeMethod)];
        await Task.WhenAll(reading.Select(call => call.ResponseHeadersAsync));

        CommitteeSize committee = cluster.File.Committee.Size;
        using BareJournal journal = new(Path.Combine(folder, "publisher"), flushesPerWrite: 1);
        using SignatureWork signatures = new();
        Piece batch = PieceOf(StatementBytes + size, signatures: 1);
        Piece certificate = PieceOf((cluster.Count * BytesPerAck) + size, signatures: committee.Quorum);
        long sentAt = 0;
        LatencyProbe probe = new(0, 1, _ => sentAt);
        for (long measureAt = Monotonic.In(warmUp), end = Monotonic.In(warmUp + time); (sentAt = Monotonic.Now) < end;)
        {
            BodyHash.Of(batch.Bytes.Span);
            signatures.Sign();
            journal.Write(batch.Bytes);
            (long certified, Task acks) = await ExchangeAsync(batch, publishing, committee.Quorum, verifications: 1);
            (long delivered, Task tips) = await ExchangeAsync(certificate, reading, committee.OneCorrect, verifications: 0);
            if (sentAt >= measureAt)
            {
                probe.OnCertified(0, 1, certified);
                probe.OnDelivered(0, 1, delivered);
            }

            await Task.WhenAll(acks, tips);
        }

        return probe;

        IEnumerable<AsyncDuplexStreamingCall<Piece, Piece>> Open(Method<Piece, Piece> method) => parties.Addresses.Select(
            address => parties.Connect(address).AsyncDuplexStreamingCall(method, null, new CallOptions(cancellationToken: cancellationToken)));

        // Returns when enough have answered, with the wait for the rest.
        async Task<(long At, Task Others)> ExchangeAsync(Piece piece, AsyncDuplexStreamingCall<Piece, Piece>[] from, int needed, int verifications)
        {
            List<Task> waiting = [.. from.Select(call => TakeAsync(call.ResponseStream))];
            await Task.WhenAll(publishing.Select(call => call.RequestStream.WriteAsync(piece, cancellationToken)));
            for (int answers = 0; answers < needed; answers++)
            {
                Task answer = await Task.WhenAny(waiting);
                await answer;
                waiting.Remove(answer);
                signatures.Verify(verifications);
            }

            return (Monotonic.Now, Task.WhenAll(waiting));
        }

        async Task TakeAsync(IAsyncStreamReader<Piece> answers)
        {
            await answers.MoveNext(cancellationToken);
            answers.Current.Return();
        }
    }

    private static Piece PieceOf(int length, int signatures)
    {
        byte[] bytes = new byte[length];
        bytes[0] = (byte)signatures;
        return new Piece(bytes);
    }
}
