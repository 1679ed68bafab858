using System.IO.Pipelines;
using System.Net;
using Bft.Crypto;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using static Bft.Node.Tests.Sharing.TwoOrganisations;

namespace Bft.Node.Tests.Sharing;

public sealed class SharedConnectionsTests
{
    private readonly ConnectionLimiter _limiter = new(
        EdgeLimits.Default with { ConnectionsMax = 8, PendingCallsMax = 30, UnreadBytesMax = 1000 }, NullLogger.Instance, TimeProvider.System)
    {
        Parties = Shared,
    };

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void D8_calls_without_a_hello_keep_out_no_other_party_and_no_new_connection(bool areAuthenticated)
    {
        ConnectionState greedy = Connect(areAuthenticated ? Greedy[0] : null);
        Assert.Equal(30, Enumerable.Range(0, 40).Count(_ => TryBegin(greedy)));

        Assert.All([Acme, GreedyAdmins[0], Cluster.Witnesses[1].Key], key => Assert.True(TryBegin(Connect(key))));
        Assert.Equal(!areAuthenticated, TryBegin(Connect(Greedy[1])));
    }

    [Fact]
    public void D8_unread_requests_close_a_connection_of_the_organisation_with_the_most()
    {
        ConnectionState acme = Connect(Acme);
        acme.OnBody(1, 400);
        ConnectionState[] greedy = [.. Greedy[..2].Concat(GreedyAdmins[..2]).Select(key => Connect(key))];
        foreach (ConnectionState connection in greedy)
        {
            connection.OnBody(1, 160);
        }

        Assert.False(acme.IsGone);
        Assert.Single(greedy, connection => connection.IsGone);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void D8_admins_count_as_one_for_connections_but_apart_from_their_clients(bool areAdmins)
    {
        ConnectionState[] all = [.. (areAdmins ? GreedyAdmins : Greedy[..8]).Select(key => Connect(key))];

        Connect(areAdmins ? Acme : GreedyAdmins[0]);
        Assert.Single(all, connection => connection.IsGone);
    }

    private bool TryBegin(ConnectionState state) => _limiter.TryBegin(state, new BodyReader(new Pipe().Reader, state, 1), out _);

    private ConnectionState Connect(PublicKey? client)
    {
        DefaultConnectionContext connection = new() { RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, 1) };
        _ = _limiter.ServeAsync(connection, _ => new TaskCompletionSource().Task);
        ConnectionState state = connection.Features.Get<ConnectionState>()!;
        if (client is { } key)
        {
            Assert.True(TryBegin(state));
            Assert.True(_limiter.TryAdmit(state, key, out _));
        }

        return state;
    }
}
