using Bft.Protocol.Membership;

namespace Bft.Sim;

/// <summary>The calls of one listing, subscription or publisher. It ignores the events of other calls.</summary>
internal interface IClientCalls
{
    /// <summary>Returns false if the call is not its own, or no longer wanted.</summary>
    bool OnOpened(Connection connection);

    void OnClosed(Connection connection);

    void OnMessage(Connection connection, byte[] bytes);

    void OnTick();

    void MoveTo(Committee newest);

    void Close();
}
