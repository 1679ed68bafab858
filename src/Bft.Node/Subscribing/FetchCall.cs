using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Answers fetches, each in turn.</summary>
internal sealed class FetchCall(FetchAnswers answers, RangeWriter<IFetchReply> writer, TimeProvider time)
{
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(10);

    /// <exception cref="RpcException">The client asked for what it may not read, or sent what no client should send.</exception>
    public async Task RunAsync(IAsyncStreamReader<IFetchRequest> requests, CancellationToken cancellationToken)
    {
        while (await requests.MoveNext(cancellationToken))
        {
            while (requests.Current is FetchFrame early && answers.MustWait(early))
            {
                await Task.Delay(Poll, time, cancellationToken);
            }

            switch (requests.Current)
            {
                case FetchFrame fetch when answers.TryAnswer(fetch, out IEnumerable<Served<IFetchReply>>? frames):
                    await writer.WriteAsync(frames, cancellationToken);
                    break;
                case FetchFrame:
                    throw new RpcException(new Status(StatusCode.PermissionDenied,
                        "The policy of the stream's topic does not allow this client to read."));
                case MalformedFrame malformed:
                    throw new RpcException(new Status(StatusCode.InvalidArgument, malformed.Sentence));
                default:
                    break;
            }
        }
    }
}
