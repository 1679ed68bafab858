using Bft.Bench.Load;
using Bft.Cli;

namespace Bft.Bench.Commands;

/// <summary>Gives the failures of a measurement their exit codes.</summary>
internal static class Measurement
{
    public static Func<Session, Task<ExitCode>> Running(Func<Session, Task<ExitCode>> run) => async session =>
    {
        try
        {
            return await run(session);
        }
        catch (LoadFailedException error)
        {
            throw new CommandException(ExitCode.Invalid, error.Message);
        }
        catch (Exception) when (session.Interrupted.IsCancellationRequested)
        {
            // After a signal, the calls in progress fail with many kinds of exception.
            throw new OperationCanceledException(session.Interrupted);
        }
    };
}
