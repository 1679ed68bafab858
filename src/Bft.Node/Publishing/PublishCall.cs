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
    private BatchFrame? _carrier; // its certificate went ahead
    private long _waitingBytes;
    private int _credit;
    private bool _isState; // as of its last batch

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
                        memory.Free(first.Admission.Cost.MemoryBytes);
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
            TakeCarrier()?.Batch.BodyOwner?.Dispose();
        }
    }

    private bool MayReadAhead() =>
        memory.HasRoom && admissions.MayAskAhead(session.Client, _waitingBytes - _waiting.Max(asked => asked.Admission.Cost.Bytes));

    /// <returns>Null at the end.</returns>
    private async Task<Asked?> ReadAsync(IAsyncStreamReader<IPublishRequest> requests, CancellationToken cancellationToken)
    {
        IPublishRequest? frame = TakeCarrier();
        if (frame is null)
        {
            if (!await requests.MoveNext(cancellationToken))
            {
                return null;
            }

            frame = Split(requests.Current);
        }

        PublishCost cost = CostOf(frame);
        memory.Take(cost.MemoryBytes);
        try
        {
            _last = await admissions.AskAsync(session.Client, cost, _last, cancellationToken);
        }
        catch
        {
            memory.Free(cost.MemoryBytes);
            throw;
        }

        return new Asked(frame, _last);
    }

    /// <summary>P5: a carried certificate goes ahead alone if its batch may have to wait.</summary>
    private IPublishRequest Split(IPublishRequest frame)
    {
        if (frame is not BatchFrame { HandOver: { } handOver } both || !admissions.MayDelay(session.Client))
        {
            return frame;
        }

        memory.Take(both.Batch.Body.Length);
        _carrier = both with { HandOver = null };
        return handOver;
    }

    private BatchFrame? TakeCarrier()
    {
        if (_carrier is not { } carrier)
        {
            return null;
        }

        _carrier = null;
        memory.Free(carrier.Batch.Body.Length);
        return carrier;
    }

    /// <summary>P8: a run waits only a second for its release, and its last batch may take longer than that to pay for.</summary>
    private PublishCost CostOf(IPublishRequest frame)
    {
        PublishCost cost = PublishCost.Of(frame, committee);
        bool isOnCredit = _credit > 0 && cost.Bytes <= CreditBytesMax
            && frame is CertifiedFrame { Statements.Count: 0 } or ClaimFrame { Step: ClaimStep.Release or ClaimStep.Withdraw };
        _credit = isOnCredit ? _credit - 1 : CreditFrames;
        if (frame is BatchFrame)
        {
            _isState = cost.IsState;
        }

        return cost with { IsOnCredit = isOnCredit, IsState = _isState };
    }

    private void Take(Asked asked)
    {
        CoreInput? first = null, last = null;
        try
        {
            CertifiedFrame? handOver = (asked.Frame as BatchFrame)?.HandOver;
            first = handOver is null ? null : Validate(handOver);
            last = Validate(asked.Frame);
            (last as BatchInput)?.IsCertificateLate = handOver is not null || asked.Frame is BatchFrame { DefersCertificate: true };
        }
        finally
        {
            Post(first, last, asked.Admission);
        }
    }

    /// <summary>A certificate and the batch that brought it reach the core together, so that one flush stores both.</summary>
    private void Post(CoreInput? first, CoreInput? last, AdmissionQueue.Admission admission)
    {
        if ((last ?? first) is not { } holder)
        {
            admission.Dispose();
            return;
        }

        holder.Grant = admission;
        core.Post(first is null || last is null ? [holder] : [first, last]);
    }

    private CoreInput? Validate(IPublishRequest frame)
    {
        ValidatedFrame taken = validator.Take(frame);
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

        return taken.Input;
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
        memory.Free(asked.Admission.Cost.MemoryBytes);
        asked.Admission.Dispose();
    }

    private readonly record struct Asked(IPublishRequest Frame, AdmissionQueue.Admission Admission);
}
