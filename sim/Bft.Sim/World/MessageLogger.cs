using Microsoft.Extensions.Logging;

namespace Bft.Sim;

/// <summary>Hands the message of each event to a callback. The simulator puts them into its trace.</summary>
internal sealed class MessageLogger(Action<string> onMessage) : ILogger
{
    public bool IsEnabled(LogLevel logLevel) => true;

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull => null;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        onMessage(formatter(state, exception));
}
