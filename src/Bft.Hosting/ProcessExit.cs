using Bft.Client;

namespace Bft.Hosting;

/// <summary>Ends the process with exit code 1 when Bft has made the host fail.</summary>
/// <remarks>
/// The host logs the cause and throws it. A program that catches that would exit with 0. One that does not would be aborted
/// by the runtime, with code 134 and a core dump, as if it had crashed.
/// </remarks>
internal static class ProcessExit
{
    private static volatile bool _hasFailed;

    public static void OnFailure()
    {
        _hasFailed = true;
        Watch();
        if (Environment.ExitCode == 0)
        {
            Environment.ExitCode = 1;
        }
    }

    /// <summary>Puts this handler behind the application's own, because it does not return.</summary>
    public static void Watch()
    {
        AppDomain.CurrentDomain.UnhandledException -= OnUnhandled;
        AppDomain.CurrentDomain.UnhandledException += OnUnhandled;
    }

    /// <summary>A client also throws while the host disposes it, if it cannot save its messages.</summary>
    private static void OnUnhandled(object sender, UnhandledExceptionEventArgs unhandled)
    {
        if (_hasFailed || unhandled.ExceptionObject is BftException)
        {
            Console.Error.WriteLine(unhandled.ExceptionObject);
            Environment.Exit(Environment.ExitCode == 0 ? 1 : Environment.ExitCode);
        }
    }
}
