using Bft.Configuration;
using Bft.Crypto;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Answers the one question of a Directory call.</summary>
internal sealed class DirectoryCall(NodeIdentity identity, DirectoryKeeper keeper, CoreMailbox core)
{
    /// <summary>A witness that has not applied the batches by then says so, and the client asks again.</summary>
    private const int WaitMaxMs = 500;

    /// <exception cref="RpcException">The question is malformed.</exception>
    public async Task<DirectoryFrame> AnswerAsync(IStatusRequest? request, PublicKey asker, CancellationToken cancellationToken)
    {
        DirectoryQuestion question = (request is DirectoryFrame frame ? DirectoryQuestion.Parse(frame.Message.Span) : null)
            ?? throw new RpcException(
                new Status(
                    StatusCode.InvalidArgument, "The first message after the welcome must ask about the directory."));
        ClusterDirectory present = identity.Cluster.Directory;
        if (question is { Tips: [], Topics: [], Purges: [] } || present.ManagedBy(asker) is null)
        {
            return new DirectoryFrame(present.Digest, new DirectoryAnswer(question.Tips is [], [], present.Ownership).Encode());
        }

        for (long end = Environment.TickCount64 + WaitMaxMs; ;)
        {
            Task changed = identity.DirectoryChanged.Next;
            TaskCompletionSource<DirectoryFrame> reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
            core.Post(new DirectoryInput(keeper, question, asker, reply.SetResult));
            DirectoryFrame answer = await reply.Task.WaitAsync(cancellationToken);
            long leftMs = end - Environment.TickCount64;
            if (leftMs <= 0 || DirectoryAnswer.Parse(answer.Message.Span) is not { HasApplied: false })
            {
                return answer;
            }

            await changed.WaitAsync(TimeSpan.FromMilliseconds(leftMs), cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
