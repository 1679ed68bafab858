using System.Collections.Concurrent;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Answers the one question of a Directory call.</summary>
internal sealed class DirectoryCall(
    NodeIdentity identity, DirectoryKeeper keeper, CoreMailbox core, ConcurrentDictionary<string, LeaseQueue> leases, TimeProvider time)
{
    /// <summary>A witness that has not applied the batches or given the lease by then says so, and the client asks again.</summary>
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
            // D9: an admin that knows all of its own organisation's changes need not look at the others' streams.
            Digest ownDigest = present.OwnDigestOf(asker);
            Digest shown = ((DirectoryFrame)request!).Digest == ownDigest ? ownDigest : present.Digest;
            DirectoryFrame plain = new(shown, new DirectoryAnswer(question.Tips is [], [], present.Ownership).Encode());
            if (request is not DirectoryFrame { Step: not LeaseStep.None } lease || present.ManagedBy(asker) is not { } own)
            {
                return plain;
            }

            ulong? term = await TakeLeaseStepAsync(own, lease, cancellationToken);
            return plain with { Term = term ?? 0, MustWait = term is null };
        }

        for (long end = time.MonotonicMs + WaitMaxMs; ;)
        {
            Task changed = identity.DirectoryChanged.Next;
            TaskCompletionSource<DirectoryFrame> reply = new(TaskCreationOptions.RunContinuationsAsynchronously);
            core.Post(new DirectoryInput(keeper, question, asker, reply.SetResult));
            DirectoryFrame answer = await reply.Task.WaitAsync(cancellationToken);
            long leftMs = end - time.MonotonicMs;
            if (leftMs <= 0 || DirectoryAnswer.Parse(answer.Message.Span) is not { HasApplied: false })
            {
                return answer;
            }

            await changed.WaitAsync(TimeSpan.FromMilliseconds(leftMs), time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task<ulong?> TakeLeaseStepAsync(Organisation own, DirectoryFrame question, CancellationToken cancellationToken)
    {
        LeaseQueue queue = leases.GetOrAdd(own.Name, static _ => new LeaseQueue((ulong)Random.Shared.NextInt64()));
        for (long end = time.MonotonicMs + WaitMaxMs; ;)
        {
            cancellationToken.ThrowIfCancellationRequested();
            Task changed = queue.Changed.Next;
            ulong? term = queue.Take(question.Step, question.Ticket, time.MonotonicMs);
            long leftMs = end - time.MonotonicMs;
            if (term is not null || question.Step != LeaseStep.Request || leftMs <= 0)
            {
                return term;
            }

            await changed.WaitAsync(TimeSpan.FromMilliseconds(leftMs), time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
