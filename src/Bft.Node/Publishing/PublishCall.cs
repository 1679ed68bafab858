using Bft.Protocol.Membership;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node;

/// <summary>Reads one publish call. Each frame waits for admission, is validated, and then goes to the core.</summary>
internal sealed class PublishCall(
    AuthenticatedCaller session, Committee committee, AdmissionQueue admissions, PublishValidator validator, CoreMailbox core,
    Outbox<IPublishReply> outbox, WaitingMemory memory)
{
    /// <summary>A run ends with its last certificate, which it may hand over twice, and its release.</summary>
    private const int CreditFrames = 3;
    private const int CreditBytesMax = 32 * 1024;

    private readonly Queue<Asked> _waiting = new(); // bound: AdmissionQueue.MayAskAhead
    private AdmissionQueue.Admission? _last;
    private long _waitingBytes;
    private int _credit;

    /// <exception cref="RpcException">The client sent what no client should send.</exception>
    public async Task ReadAllAsync(IAsyncStreamReader<IPublishRequest> requests, CancellationToken cancellationToken)
    {
        using CancellationTokenSource over = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<Asked?>? reading = null;
        bool isRead = false;
        try
        {
            while (true)
            {
                if (reading is null && !isRead && (_waiting.Count == 0 || MayReadAhead()))
                {
                    reading = ReadAsync(requests, over.Token);
                }

                if (_waiting.TryPeek(out Asked first))
                {
                    Task given = first.Admission.Given;
                    await (reading is null ? given.WaitAsync(over.Token) : Task.WhenAny(given, reading));
                    if (given.IsCompleted)
                    {
                        _waiting.Dequeue();
                        _waitingBytes -= first.Admission.Cost.Bytes;
                        memory.Release(first.Admission.Cost.MemoryBytes);
                        Take(first);
                        continue;
                    }
                }

                if (reading is null)
                {
                    return;
                }

                if (await reading is { } next)
                {
                    _waiting.Enqueue(next);
                    _waitingBytes += next.Admission.Cost.Bytes;
                }
                else
                {
                    isRead = true;
                }

                reading = null;
            }
        }
        finally
        {
            await over.CancelAsync();
            await DropAsync(reading);
        }
    }

    private bool MayReadAhead() =>
        memory.HasRoom && admissions.MayAskAhead(session.Client, _waitingBytes - _waiting.Max(asked => asked.Admission.Cost.Bytes));

    /// <returns>Null at the end.</returns>
    private async Task<Asked?> ReadAsync(IAsyncStreamReader<IPublishRequest> requests, CancellationToken cancellationToken)
    {
        if (!await requests.MoveNext(cancellationToken))
        {
            return null;
        }

        IPublishRequest frame = requests.Current;
        PublishCost cost = CostOf(frame);
        memory.Take(cost.MemoryBytes);
        try
        {
            _last = await admissions.AskAsync(session.Client, cost, _last, cancellationToken);
        }
        catch
        {
            memory.Release(cost.MemoryBytes);
            throw;
        }

        return new Asked(frame, _last);
    }

    /// <summary>P8: a run waits only a second for its release, and its last batch may take longer than that to pay for.</summary>
    private PublishCost CostOf(IPublishRequest frame)
    {
        PublishCost cost = PublishCost.Of(frame, committee);
        bool isOnCredit = _credit > 0 && cost.Bytes <= CreditBytesMax
            && frame is CertifiedFrame { Statements.Count: 0 } or ClaimFrame { Step: ClaimStep.Release or ClaimStep.Withdraw };
        _credit = isOnCredit ? _credit - 1 : CreditFrames;
        return cost with { IsOnCredit = isOnCredit };
    }

    private void Take(Asked asked)
    {
        AdmissionQueue.Admission? admission = asked.Admission;
        try
        {
            ValidatedFrame taken = validator.Take(asked.Frame);
            if (taken.Fault is { } fault)
            {
                throw new RpcException(new Status(StatusCode.InvalidArgument, fault));
            }

            if (taken.Reply is { } reply)
            {
                outbox.Post(reply, taken.ReplyBytes);
                if (reply is RefusalFrame refusal)
                {
                    admissions.Instruments?.OnRefused(refusal.Reason);
                }
            }

            if (taken.Offence is { } offence)
            {
                session.Offend(Offence.Hostile, offence);
            }

            if (taken.Input is { } input)
            {
                (input.Grant, admission) = (admission, null);
                core.Post(input);
            }
        }
        finally
        {
            admission?.Dispose();
        }
    }

    /// <summary>What was asked for and is not wanted any more.</summary>
    private async Task DropAsync(Task<Asked?>? reading)
    {
        while (_waiting.TryDequeue(out Asked asked))
        {
            Drop(asked);
        }

        if (reading is not null)
        {
            await ((Task)reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (reading is { IsCompletedSuccessfully: true, Result: { } late })
            {
                Drop(late);
            }
        }
    }

    private void Drop(Asked asked)
    {
        memory.Release(asked.Admission.Cost.MemoryBytes);
        asked.Admission.Dispose();
    }

    private readonly record struct Asked(IPublishRequest Frame, AdmissionQueue.Admission Admission);
}
