using System.Net.Sockets;
using Bft.Grpc.Tests.Contracts;
using Grpc.Core;
using Grpc.Net.Client;

namespace Bft.Grpc.Tests.Substitute;

public sealed class LostConnectionTests
{
    [Fact]
    public async Task A_socket_error_that_the_handler_does_not_wrap_is_unavailable()
    {
        using NotConnected handler = new();
        using GrpcChannel channel = GrpcChannel.ForAddress("http://localhost", new GrpcChannelOptions { HttpHandler = handler });

        Assert.Equal(StatusCode.Unavailable, (await EchoHost.FailureOf(new Echo.EchoClient(channel).UnaryAsync(new Note()).ResponseAsync)).StatusCode);
    }

    /// <summary>What SocketsHttpHandler does in a race with a reset, which no test can time.</summary>
    private sealed class NotConnected : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken) =>
            Task.FromException<HttpResponseMessage>(new SocketException((int)SocketError.NotConnected));
    }
}
