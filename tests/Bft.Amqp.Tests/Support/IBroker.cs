namespace Bft.Amqp.Tests.Support;

/// <summary>A server for AMQP 0-9-1 on 127.0.0.1, which has the virtual host / and accepts guest/guest.</summary>
public interface IBroker
{
    int Port { get; }

    /// <summary>Stops the broker cleanly, and waits until it takes clients on the same port again.</summary>
    Task RestartAsync();
}
