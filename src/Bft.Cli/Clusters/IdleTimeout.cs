using Bft.Cli.Output;

namespace Bft.Cli.Clusters;

/// <summary>Ends waiting that has become pointless: nothing moved for a given time, no witness was ever reached, or nobody wants what would come.</summary>
/// <remarks>Time counts while something is waited for, and begins anew with each sign of progress.</remarks>
internal sealed class IdleTimeout : IAsyncDisposable
{
    /// <summary>Without --timeout: a witness that starts needs a moment, one that is not there never answers.</summary>
    public static readonly TimeSpan FirstAnswer = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan SlowFirstAnswer = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan StepMax = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan StepWithoutLimitMax = TimeSpan.FromSeconds(2);

    private readonly WitnessWatch _watch;
    private readonly CancellationTokenSource _source;
    private readonly PeriodicTimer _timer;
    private readonly Task _watching;
    private long _since;

    /// <param name="watch">Knows who answers.</param>
    /// <param name="chosen">What --timeout says; null when it was not given.</param>
    /// <param name="byDefault">What it is otherwise; null: for ever.</param>
    /// <param name="isWaiting">Something is waited for now.</param>
    /// <param name="what">What did not happen: the beginning of a sentence.</param>
    /// <param name="interrupted">Ends the waiting too.</param>
    public IdleTimeout(WitnessWatch watch, TimeSpan? chosen, TimeSpan? byDefault, Func<bool> isWaiting, string what, CancellationToken interrupted)
    {
        _watch = watch;
        _timer = new PeriodicTimer(Step, watch.Time);
        _since = watch.Time.GetTimestamp();
        _source = CancellationTokenSource.CreateLinkedTokenSource(interrupted);
        _watching = WatchAsync(chosen ?? byDefault, chosen, isWaiting, what);
    }

    /// <summary>Cancelled when the time is over, or by a signal.</summary>
    public CancellationToken Token => _source.Token;

    /// <summary>Asked now and then: whether nobody wants any more what is waited for.</summary>
    public Func<bool> IsUnwanted { get; init; } = static () => false;

    /// <summary>It was given up because nobody wants it.</summary>
    public bool WasUnwanted { get; private set; }

    /// <summary>Why it was given up; null before, and after a signal.</summary>
    public CommandException? Failure { get; private set; }

    /// <summary>Something moved.</summary>
    public void OnProgress()
    {
        Volatile.Write(ref _since, _watch.Time.GetTimestamp());
        _watch.OnProgress();
    }

    /// <summary>Awaits work that uses <see cref="Token"/>. If that is given up, the command ends with the cause and the outcome.</summary>
    public async Task ExplainingAsync(Task work, Func<string> outcome)
    {
        try
        {
            await work;
        }
        catch (OperationCanceledException) when (Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} {outcome()}");
        }
        catch (OperationCanceledException) when (WasUnwanted)
        {
            throw new ClosedOutputException();
        }
    }

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _source.Dispose();
    }

    private async Task WatchAsync(TimeSpan? timeout, TimeSpan? chosenFirstAnswer, Func<bool> isWaiting, string what)
    {
        BusyLine? line = timeout is { } chosen ? new BusyLine(chosen, _watch.Cluster.Committee) : null;
        long since = 0;
        long changed = _since;
        bool wasWaiting = true;
        while (await _timer.WaitForNextTickAsync())
        {
            bool waits = isWaiting();
            if (waits != wasWaiting)
            {
                // A wait is timed from when it is noticed, so that a long step never shortens it.
                (wasWaiting, changed) = (waits, _watch.Time.GetTimestamp());
                Volatile.Write(ref _since, changed);
            }

            // What has lasted long is checked less often, so that an idle subscriber or a worker with a long job sleeps.
            TimeSpan step = _watch.Time.GetElapsedTime(waits ? Volatile.Read(ref _since) : changed) / 20;
            TimeSpan longest = timeout is null && _watch.WasReached ? StepWithoutLimitMax : StepMax;
            _timer.Period = step < Step ? Step : step > longest ? longest : step;
            if (IsUnwanted())
            {
                WasUnwanted = true;
                await _source.CancelAsync();
                return;
            }

            if (!waits)
            {
                OnProgress();
                continue;
            }

            Moved moved = _watch.Transferred();
            if (Volatile.Read(ref _since) is var latest && latest != since)
            {
                since = latest;
                line?.Restart(moved);
                continue;
            }

            TimeSpan waited = _watch.Time.GetElapsedTime(since);

            // A quorum is not required, because a witness seems lost while its connection is full of a batch.
            bool isBusy = line?.IsBusy(waited, moved) == true && _watch.WasReached && _watch.KnownCause is null;
            TimeSpan firstAnswer = chosenFirstAnswer ?? (_watch.WasConnected || _watch.IsStillDialing ? SlowFirstAnswer : FirstAnswer);
            TimeSpan? limit = _watch.WasReached ? timeout : firstAnswer;
            if (_watch.IsHopeless || (waited > limit && !isBusy))
            {
                Failure = _watch.WhyNothing(waited > limit ? limit.Value : waited, what);
                await _source.CancelAsync();
                return;
            }
        }
    }
}
