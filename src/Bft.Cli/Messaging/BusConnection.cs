using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>Runs a command that uses a <see cref="MessageBus"/>, and explains how it failed.</summary>
internal static class BusConnection
{
    public static async Task<ExitCode> RunAsync(Session session, Func<Connection, MessageBus, Task<ExitCode>> run)
    {
        await using Connection connection = Connection.Open(session);
        await using MessageBus bus = connection.Client.CreateBus(new BusOptions
        {
            Publishing = new PublisherOptions { DisposeTimeout = TimeSpan.Zero },
            OnUnanswerable = (_, problem) => session.Note($"A sender cannot be answered. {OnOneLine(problem)}"),
        });
        return await ExplainingAsync(() => run(connection, bus));
    }

    /// <summary>Keeps the lines that an error asks the user to add to cluster.yaml.</summary>
    public static async Task<T> ExplainingAsync<T>(Func<Task<T>> call)
    {
        try
        {
            return await call();
        }
        catch (PolicyException problem)
        {
            throw new CommandException(ExitCode.Invalid, problem.Message) { HasLines = true };
        }
    }

    /// <summary>Waits for the witnesses' part of a call, with the timeout and diagnosis that `bft publish` has.</summary>
    public static async Task<T> CertifyAsync<T>(Session session, Connection connection, TimeSpan? timeout, Func<CancellationToken, Task<T>> call)
    {
        await using Patience patience = new(
            connection.Watch, timeout, TimeSpan.FromSeconds(60), () => true, "nothing was certified", session.Interrupted);
        try
        {
            return await call(patience.Token);
        }
        catch (OperationCanceledException) when (patience.Failure is { } failure)
        {
            throw new CommandException(failure.Code, $"{failure.Message} The message may still be delivered.");
        }
    }

    /// <summary>Waits for a call that has a timeout of its own. If too few witnesses answered, that is the cause to name.</summary>
    public static async Task<T> AnswerAsync<T>(Connection connection, TimeSpan timeout, Task<T> call)
    {
        try
        {
            return await call;
        }
        catch (ReplyTimeoutException) when (connection.Watch.WhyNothing(timeout, "nothing was certified") is { Code: not ExitCode.Timeout } cause)
        {
            throw new CommandException(cause.Code, cause.Message);
        }
    }

    private static string OnOneLine(PolicyException problem) => problem.Message.Replace("\n ", "", StringComparison.Ordinal);
}
