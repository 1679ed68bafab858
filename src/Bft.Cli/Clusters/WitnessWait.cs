using Bft.Client;
using Bft.Wire.Dialing;

namespace Bft.Cli.Clusters;

/// <summary>Asks the witnesses again while too few of them answer, for as long as a command's --timeout says.</summary>
/// <remarks>
/// The library gives up a question after a few seconds, or at once if the witnesses are stopped. When the time is over,
/// the command ends with the last failure, which names the missing witnesses.
/// </remarks>
/// <param name="session">The command's run.</param>
/// <param name="connection">Its client.</param>
/// <param name="chosen">What --timeout says, or null if it was not given.</param>
/// <param name="byDefault">The timeout without that option.</param>
internal sealed class WitnessWait(Session session, Connection connection, TimeSpan? chosen, TimeSpan byDefault)
{
    /// <summary>A question about an order may need this long when all witnesses answer, because it waits for a cut.</summary>
    public static TimeSpan OrderAnswerTime { get; } = TimeSpan.FromSeconds(10);

    public TimeSpan Timeout => chosen ?? byDefault;

    /// <summary>Without --timeout, a cluster in which no witness accepts a connection is given up after this time.</summary>
    public TimeSpan FirstAnswer { get; init; } = IdleTimeout.FirstAnswer;

    /// <summary>The failure after which the question was last repeated.</summary>
    public Exception? LastFailure { get; private set; }

    /// <summary>Waits for a question about an order, which a command asks before it has changed anything.</summary>
    public async Task<T> AskAsync<T>(Func<CancellationToken, Task<T>> question)
    {
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        Task<T> asking = RepeatAsync(question, stop.Token);
        BusyLine line = new(Timeout + OrderAnswerTime, connection.Cluster.Committee);
        if (!await line.WaitAsync(asking, connection.Watch.Transferred, session.Time))
        {
            await stop.CancelAsync();
        }

        try
        {
            return await asking;
        }
        catch (OperationCanceledException) when (!session.Interrupted.IsCancellationRequested)
        {
            throw LastFailure ?? connection.Watch.WhyNothing(Timeout, "the order could not be read");
        }
    }

    /// <summary>Repeats a question. The caller ends one that hangs.</summary>
    public Task<T> RepeatAsync<T>(Func<CancellationToken, Task<T>> question, CancellationToken cancellationToken)
    {
        long begun = session.Time.GetTimestamp();
        Retry retry = new(Backoff.Answers, session.Time)
        {
            When = failure => session.Time.GetElapsedTime(begun) < TimeoutAfter(failure),
            OnFailed = failure => LastFailure = failure,
        };
        return retry.RunAsync(question, cancellationToken);
    }

    private TimeSpan TimeoutAfter(Exception failure) => failure switch
    {
        TooFewAnswersException { IsRefusal: false, Answers: 0 } when !connection.Watch.WasConnected => chosen ?? FirstAnswer,
        TooFewAnswersException { IsRefusal: false } or EndNotReachedException => Timeout,
        _ => TimeSpan.Zero,
    };
}
