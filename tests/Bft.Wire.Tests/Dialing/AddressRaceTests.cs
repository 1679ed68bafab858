using System.Net;
using System.Net.Sockets;
using Bft.Wire.Dialing;

namespace Bft.Wire.Tests.Dialing;

public sealed class AddressRaceTests
{
    private static readonly IPAddress Second = IPAddress.Parse("127.0.0.2");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_address_that_refuses_or_drops_packets_does_not_keep_the_next_from_being_tried(bool drops)
    {
        using Socket first = Bound(IPAddress.Loopback, 0);
        int port = ((IPEndPoint)first.LocalEndPoint!).Port;
        using Socket second = Bound(Second, port);
        second.Listen();
        using Socket filler = new(SocketType.Stream, ProtocolType.Tcp);
        if (drops)
        {
            // Linux ignores further attempts while the backlog is full.
            first.Listen(0);
            await filler.ConnectAsync(first.LocalEndPoint!);
        }

        using CancellationTokenSource limit = new(TimeSpan.FromSeconds(30));
        using Socket connected = await AddressRace.ConnectAsync([IPAddress.Loopback, Second], port, limit.Token);

        Assert.Equal(Second, ((IPEndPoint)connected.RemoteEndPoint!).Address.MapToIPv4());
    }

    [Fact]
    public async Task When_all_addresses_refuse_that_is_the_error()
    {
        using Socket reserved = Bound(IPAddress.Loopback, 0);
        int port = ((IPEndPoint)reserved.LocalEndPoint!).Port;
        using Socket alsoReserved = Bound(Second, port);

        SocketException error = await Assert.ThrowsAsync<SocketException>(
            () => AddressRace.ConnectAsync([IPAddress.Loopback, Second], port, CancellationToken.None));

        Assert.Equal(SocketError.ConnectionRefused, error.SocketErrorCode);
    }

    private static Socket Bound(IPAddress address, int port)
    {
        Socket socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(address, port));
        return socket;
    }
}
