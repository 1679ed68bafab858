using System.Net;
using System.Net.Sockets;
using Bft.ServiceDefaults;

namespace Bft.Gateway.Tests;

public sealed class PeerLoginTests
{
    [Fact]
    public void An_own_connection_is_admitted_until_its_client_has_closed_it()
    {
        using Socket listener = Listen();
        using Socket client = new(SocketType.Stream, ProtocolType.Tcp);
        client.Connect(listener.LocalEndPoint!);
        using Socket accepted = listener.Accept();
        IPEndPoint server = (IPEndPoint)accepted.LocalEndPoint!, peer = (IPEndPoint)accepted.RemoteEndPoint!;

        Assert.Null(PeerLogin.WhyRefused(server, peer));
        client.Close();
        Assert.NotNull(PeerLogin.WhyRefused(server, peer));
    }

    [Fact]
    public void An_own_listener_on_the_port_of_a_client_does_not_stand_in_for_it()
    {
        using Socket server = Listen(), other = Listen();

        Assert.NotNull(PeerLogin.WhyRefused((IPEndPoint)server.LocalEndPoint!, (IPEndPoint)other.LocalEndPoint!));
    }

    private static Socket Listen()
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        socket.Listen();
        return socket;
    }
}
