using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Messaging;

namespace Bft.Cli.Messaging;

/// <summary>Runs a command that uses a <see cref="MessageBus"/>, and explains how it failed.</summary>
internal static class BusConnection
{
    public static Func<Session, Task> Running(Func<Session, Connection, MessageBus, Task> run) => async session =>
    {
        await using Connection connection = Connection.Open(session);
        await using MessageBus bus = connection.CreateBus(new PublisherOptions { DisposeTimeout = TimeSpan.Zero });
        await run(session, connection, bus);
    };

    /// <summary>Waits for the witnesses' part of a call, with the timeout and diagnosis that `bft publish` has.</summary>
    public static Task<T> CertifyAsync<T>(Session session, Connection connection, TimeSpan? timeout, Func<CancellationToken, Task<T>> call) =>
        CallAsync(session, connection, timeout, call, "nothing was certified", "The message may still be delivered.");

    /// <summary>Waits for a call that would wait for the witnesses for ever, by default for a minute without progress.</summary>
    /// <param name="session">The command.</param>
    /// <param name="connection">The call's connection.</param>
    /// <param name="timeout">What --timeout says, or null.</param>
    /// <param name="call">The call.</param>
    /// <param name="what">What did not happen, as the beginning of the error's first sentence.</param>
    /// <param name="outcome">The error's last sentence.</param>
    public static async Task<T> CallAsync<T>(
        Session session, Connection connection, TimeSpan? timeout, Func<CancellationToken, Task<T>> call, string what, string outcome)
    {
        await using IdleTimeout idleTimeout = new(connection.Watch, timeout, TimeSpan.FromMinutes(1), () => true, what, session.Interrupted);
        Task<T> calling = call(idleTimeout.Token);
        await idleTimeout.ExplainingAsync(calling, () => outcome);
        return await calling;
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
}
