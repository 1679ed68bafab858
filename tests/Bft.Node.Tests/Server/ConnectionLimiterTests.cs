using System.Globalization;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using Bft.Crypto;
using Bft.Protocol.Membership;
using Grpc.Core;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Bft.Node.Tests.Server;

public sealed class ConnectionLimiterTests
{
    private static readonly PublicKey Client = new([.. Enumerable.Repeat((byte)1, PublicKey.Length)]);
    private static readonly PublicKey Other = new([.. Enumerable.Repeat((byte)2, PublicKey.Length)]);
    private readonly EdgeLimits _limits;
    private readonly ConnectionLimiter _limiter;
    private readonly Dictionary<DefaultConnectionContext, TaskCompletionSource> _ends = [];

    public ConnectionLimiterTests()
    {
        _limits = EdgeLimits.Default with { StrangersMax = 2, UnreadBytesMax = 1000, UnauthenticatedBytesMax = 100, ConnectionsPerIdentityMax = 2, PendingCallsPerAddressMax = 2 };
        _limiter = new ConnectionLimiter(_limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
    }

    [Fact]
    public void The_oldest_connection_without_a_session_gives_way()
    {
        DefaultConnectionContext[] connections = [Enter(), Enter(), Enter()];
        AssertAborted(connections[0]);
        Assert.False(connections[1].ConnectionClosed.IsCancellationRequested);
        Assert.False(connections[2].ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void With_few_places_a_handshake_gives_way_to_another_address_but_not_to_its_own()
    {
        EdgeLimits lowered = DescriptorBudget.ScaleConnections(_limits with { HelloTimeout = TimeSpan.FromHours(1) }, 0.1, peers: 3);
        ConnectionLimiter limiter = new(lowered, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        DefaultConnectionContext[] opening = [EnterTo(limiter, "10.0.0.1"), EnterTo(limiter, "10.0.0.1")];

        AssertAborted(EnterTo(limiter, "10.0.0.1"));
        Assert.All(opening, connection => Assert.False(VisitorOf(connection).IsGone));

        VisitorOf(opening[1]).HasHadCall = true;
        EnterTo(limiter, "10.0.0.1");
        AssertAborted(opening[1]);

        EnterTo(limiter, "10.0.0.2");
        AssertAborted(opening[0]);
    }

    [Fact]
    public void A_connection_with_a_session_keeps_its_place_until_the_last_one_ends()
    {
        DefaultConnectionContext client = Enter();
        ConnectionState state = VisitorOf(client);
        Assert.True(_limiter.TryAdmit(state, Client, out _));
        Assert.True(_limiter.TryAdmit(state, Client, out _));
        _limiter.OnSessionEnded(state);
        DefaultConnectionContext[] strangers = [Enter(), Enter(), Enter()];
        AssertAborted(strangers[0]);
        Assert.False(client.ConnectionClosed.IsCancellationRequested);

        _limiter.OnSessionEnded(state); // back, and the youngest
        AssertAborted(strangers[1]);
        Enter();
        AssertAborted(strangers[2]);
        Enter();
        AssertAborted(client);
    }

    [Fact]
    public void A_session_that_ends_after_its_connection_takes_no_place_among_strangers()
    {
        DefaultConnectionContext client = Enter();
        ConnectionState state = VisitorOf(client);
        Assert.True(_limiter.TryAdmit(state, Client, out _));
        Leave(client);

        _limiter.OnSessionEnded(state);

        DefaultConnectionContext[] strangers = [Enter(), Enter(), Enter()];
        AssertAborted(strangers[0]);
    }

    [Fact]
    public void A_key_that_is_proven_on_a_connection_that_is_over_loses_no_place()
    {
        for (int i = 0; i < _limits.ConnectionsPerIdentityMax; i++)
        {
            DefaultConnectionContext client = Enter();
            Leave(client);
            Assert.False(_limiter.TryAdmit(VisitorOf(client), Client, out _));
        }

        Assert.True(_limiter.TryAdmit(VisitorOf(Enter()), Client, out _));
    }

    [Fact]
    public void Few_keys_cannot_take_all_places_and_nobody_is_displaced_in_turn()
    {
        ConnectionLimiter limiter = new(_limits with { ConnectionsMax = 6, ConnectionsPerIdentityMax = 6 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState[] greedy = [.. Enumerable.Range(0, 4).Select(_ => Own(Client)!)];
        ConnectionState[] honest = [Own(Other)!, Own(Other)!];
        PublicKey late = KeyOf(3);

        Assert.NotNull(Own(late));
        Assert.Single(greedy, state => state.IsGone);
        Assert.NotNull(Own(late));
        Assert.Equal(2, greedy.Count(state => state.IsGone));
        Assert.Null(Own(late)); // each has two
        Assert.Null(Own(Client));
        Assert.DoesNotContain(honest, state => state.IsGone);

        // A witness has its place, whoever has the others, and keeps it.
        ConnectionState[] peers = [Own(KeyOf(4), isPeer: true)!, Own(KeyOf(4), isPeer: true)!];
        Assert.Null(Own(KeyOf(5))); // nobody has more than it needs
        Assert.DoesNotContain(peers, state => state.IsGone);

        ConnectionState? Own(PublicKey key, bool isPeer = false)
        {
            ConnectionState state = VisitorOf(EnterTo(limiter, "10.0.0.1"));
            return limiter.TryAdmit(state, key, out _, isPeer) ? state : null;
        }

        static PublicKey KeyOf(byte number) => new([.. Enumerable.Repeat(number, PublicKey.Length)]);
    }

    [Fact]
    public void Strangers_take_no_place_of_a_client()
    {
        ConnectionLimiter limiter = new(_limits with { ConnectionsMax = 2 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState[] clients = [VisitorOf(EnterTo(limiter, "10.0.0.1")), VisitorOf(EnterTo(limiter, "10.0.0.1"))];
        Assert.All(clients, state => Assert.True(limiter.TryAdmit(state, Client, out _)));

        ConnectionState[] strangers = [.. Enumerable.Range(0, 10).Select(i => VisitorOf(EnterTo(limiter, $"10.0.0.{i}")))];

        Assert.DoesNotContain(clients, state => state.IsGone);
        Assert.Equal(2, strangers.Count(state => !state.IsGone));
    }

    [Fact]
    public void A_replaced_TLS_key_ends_the_connections_under_the_old_one_and_no_others()
    {
        DefaultConnectionContext[] connections = [Enter(), Enter()];
        Assert.True(_limiter.TryAdmit(VisitorOf(connections[0]), Client, out _));
        DefaultConnectionContext local = Enter();
        for (int i = 0; i < 2; i++)
        {
            VisitorOf(connections[i]).HasTls = true;
            VisitorOf(connections[i]).Pin = Sha256.Hash([(byte)i]);
        }

        _limiter.KeepOnly(Sha256.Hash([1]));

        AssertAborted(connections[0]);
        Assert.False(connections[1].ConnectionClosed.IsCancellationRequested);
        Assert.False(local.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public async Task A_connection_that_ended_takes_no_place()
    {
        DefaultConnectionContext first = Enter();
        await _limiter.ServeAsync(new DefaultConnectionContext(), _ => Task.CompletedTask);
        Enter();
        Assert.False(first.ConnectionClosed.IsCancellationRequested);
        Enter();
        AssertAborted(first);
    }

    [Fact]
    public void The_address_with_most_strangers_makes_room_before_others_do()
    {
        DefaultConnectionContext[] connections = [Enter("10.0.0.1"), Enter("10.0.0.2"), Enter("10.0.0.2")];
        AssertAborted(connections[1]);
        Assert.False(connections[0].ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void Who_has_a_session_is_no_stranger_of_its_address_any_more()
    {
        Assert.True(_limiter.TryAdmit(VisitorOf(Enter("10.0.0.1")), Client, out _));
        Assert.True(_limiter.TryAdmit(VisitorOf(Enter("10.0.0.1")), Other, out _));

        DefaultConnectionContext[] strangers = [Enter("10.0.0.2"), Enter("10.0.0.2"), Enter("10.0.0.1")];

        AssertAborted(strangers[0]);
        Assert.False(strangers[2].ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void Addresses_of_one_IPv6_network_count_as_one()
    {
        DefaultConnectionContext[] connections = [Enter("10.0.0.1"), Enter("2001:db8::1"), Enter("2001:db8::2")];
        AssertAborted(connections[1]);
        Assert.Equal("2001:db8:0:0::/64", $"{VisitorOf(connections[1]).Address}");
        Assert.Equal("10.0.0.1", $"{VisitorOf(connections[0]).Address}");
        Assert.Equal(VisitorOf(connections[0]).Address, NetworkPart.Of(new IPEndPoint(IPAddress.Parse("::ffff:10.0.0.1"), 1)));
    }

    [Fact]
    public void Of_the_Unix_socket_each_user_counts_as_an_address()
    {
        Assert.Equal("unix:user-1000", $"{NetworkPart.OfUser(1000)}");
        Assert.NotEqual(NetworkPart.OfUser(1000), NetworkPart.OfUser(1001));
        Assert.True(NetworkPart.OfUser(uint.MaxValue).IsLocal);
        Assert.DoesNotContain(new[] { "127.0.0.1", "255.255.255.255", "::1", "2001:db8::1" }, address => NetworkPart.Of(new IPEndPoint(IPAddress.Parse(address), 1)).IsLocal);
    }

    [Fact]
    public void A_connection_that_never_came_to_TLS_is_an_offence_but_on_the_Unix_socket_where_there_is_none()
    {
        ConnectionLimiter limiter = new(_limits with { OffencesMax = Offence.Unfinished }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        using Socket socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        DefaultConnectionContext local = new();
        local.Features.Set<IConnectionSocketFeature>(new OnSocket(socket));
        DefaultConnectionContext remote = new() { RemoteEndPoint = new IPEndPoint(IPAddress.Loopback, 1) };
        foreach (DefaultConnectionContext connection in new[] { local, remote })
        {
            EnterTo(limiter, connection);
            Leave(connection);
        }

        Assert.True(VisitorOf(local).Address.IsLocal);
        Assert.Equal(TimeSpan.Zero, limiter.Addresses.Remaining(VisitorOf(local).Address, TimeProvider.System.MonotonicMs));
        Assert.NotEqual(TimeSpan.Zero, limiter.Addresses.Remaining(VisitorOf(remote).Address, TimeProvider.System.MonotonicMs));
    }

    [Fact]
    public void A_connection_that_had_to_make_room_before_it_came_to_TLS_is_no_offence()
    {
        ConnectionLimiter limiter = new(_limits with { OffencesMax = Offence.Unfinished, StrangersMax = 1 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        DefaultConnectionContext displaced = EnterTo(limiter, "10.0.0.1");
        EnterTo(limiter, "10.0.0.2");
        AssertAborted(displaced);

        Leave(displaced);

        Assert.Equal(TimeSpan.Zero, limiter.Addresses.Remaining(VisitorOf(displaced).Address, TimeProvider.System.MonotonicMs));
    }

    [Fact]
    public void An_address_has_no_more_connections_than_it_may()
    {
        EdgeLimits limits = _limits with { ConnectionsPerAddressMax = 1 };
        ConnectionLimiter limiter = new(limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        DefaultConnectionContext first = EnterTo(limiter, "10.0.0.1");
        EnterTo(limiter, "10.0.0.2");
        DefaultConnectionContext second = EnterTo(limiter, "10.0.0.1");
        AssertAborted(first); // a stranger gives way
        Leave(first);
        Assert.True(limiter.TryAdmit(VisitorOf(second), Client, out _));
        AssertAborted(EnterTo(limiter, "10.0.0.1")); // a client does not
        Assert.False(second.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void An_identity_has_no_more_connections_than_it_may()
    {
        Assert.True(_limiter.TryAdmit(VisitorOf(Enter()), Client, out _));
        DefaultConnectionContext second = Enter();
        Assert.True(_limiter.TryAdmit(VisitorOf(second), Client, out _));
        ConnectionState third = VisitorOf(Enter());
        Assert.False(_limiter.TryAdmit(third, Client, out _));
        Assert.True(_limiter.TryAdmit(third, Other, out _));
        Leave(second);
        Assert.True(_limiter.TryAdmit(VisitorOf(Enter()), Client, out _));
    }

    [Fact]
    public void A_connection_counts_for_the_identity_that_was_proven_on_it_last()
    {
        ConnectionState[] states = [VisitorOf(Enter()), VisitorOf(Enter())];
        Assert.All(states, state => Assert.True(_limiter.TryAdmit(state, Client, out _)));
        Assert.All(states, state => Assert.True(_limiter.TryAdmit(state, Other, out _)));
        ConnectionState third = VisitorOf(Enter());
        Assert.False(_limiter.TryAdmit(third, Other, out _));
        Assert.True(_limiter.TryAdmit(third, Client, out _));
    }

    [Fact]
    public void What_comes_late_on_a_stream_that_ended_counts_no_more()
    {
        ConnectionState state = VisitorOf(Enter());
        state.Begin(3);
        state.OnBody(3, 40);
        state.End(3);
        state.OnBody(3, 40); // was under way
        state.OnBody(1, 10); // below one that was served: it can't begin any more
        Assert.Equal(0, _limiter.UnreadBytes);
    }

    /// <summary>Else the next one to pay for what lies unread would be an innocent one.</summary>
    [Fact]
    public void What_comes_late_on_a_connection_that_was_ended_counts_no_more()
    {
        ConnectionState state = VisitorOf(Enter());
        state.OnBody(1, 40);
        state.Expel("a test");
        state.OnBody(1, 40);
        state.OnBody(3, 10);
        Assert.Equal(0, _limiter.UnreadBytes);
    }

    [Fact]
    public void Calls_that_wait_for_a_hello_are_counted_by_address_until_a_session_is_open()
    {
        ConnectionState state = VisitorOf(Enter("10.0.0.1"));
        BodyReader[] calls = [.. Enumerable.Range(0, 3).Select(i => new BodyReader(new Pipe().Reader, state, (2 * i) + 1))];
        Assert.True(_limiter.TryBegin(state, calls[0], out _));
        Assert.True(_limiter.TryBegin(state, calls[1], out _));
        Assert.False(_limiter.TryBegin(state, calls[2], out string? refusal));
        Assert.Contains("address", refusal, StringComparison.Ordinal);
        Assert.True(_limiter.TryAdmit(state, Client, out _));
        Assert.True(_limiter.TryBegin(state, calls[2], out _));
        _limiter.End(state, calls[1]);
        Assert.True(_limiter.TryBegin(state, calls[1], out _));
    }

    [Theory]
    [InlineData(2, 9, 9, "limit on open calls")]
    [InlineData(9, 2, 9, "The witness has too many unauthenticated calls")]
    [InlineData(9, 9, 2, "This connection")]
    public void Calls_are_bounded_in_all_and_those_that_wait_for_a_hello_here_and_on_a_connection(int all, int waiting, int onConnection, string why)
    {
        EdgeLimits limits = EdgeLimits.Default with { CallsMax = all, PendingCallsMax = waiting, PendingCallsPerConnectionMax = onConnection };
        ConnectionLimiter limiter = new(limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        DefaultConnectionContext connection = new();
        _ = limiter.ServeAsync(connection, _ => new TaskCompletionSource().Task);
        ConnectionState state = VisitorOf(connection);
        BodyReader[] calls = [.. Enumerable.Range(0, 3).Select(i => new BodyReader(new Pipe().Reader, state, (2 * i) + 1))];
        Assert.True(limiter.TryBegin(state, calls[0], out _));
        Assert.True(limiter.TryBegin(state, calls[1], out _));

        Assert.False(limiter.TryBegin(state, calls[2], out string? refusal));

        Assert.Contains(why, refusal, StringComparison.Ordinal);
        limiter.End(state, calls[0]);
        Assert.True(limiter.TryBegin(state, calls[2], out _));
    }

    [Fact]
    public void A_stranger_that_sends_more_than_a_hello_is_thrown_out()
    {
        DefaultConnectionContext stranger = Enter();
        VisitorOf(stranger).OnBody(1, 100);
        Assert.Equal(100, _limiter.UnreadBytes);
        VisitorOf(stranger).OnBody(1, 1);
        AssertAborted(stranger);
        Assert.Equal(0, _limiter.UnreadBytes);
    }

    [Fact]
    public void What_lies_unread_is_bounded_and_the_identity_that_has_most_pays()
    {
        DefaultConnectionContext[] connections = [Enter(), Enter(), new()];
        Assert.True(_limiter.TryAdmit(VisitorOf(connections[0]), Client, out _));
        Assert.True(_limiter.TryAdmit(VisitorOf(connections[1]), Other, out _));
        connections[2] = Enter();
        Assert.True(_limiter.TryAdmit(VisitorOf(connections[2]), Other, out _));
        VisitorOf(connections[0]).OnBody(1, 400);
        VisitorOf(connections[1]).OnBody(1, 250);
        VisitorOf(connections[2]).OnBody(1, 300);
        VisitorOf(connections[1]).OnTaken(1, 10);
        VisitorOf(connections[1]).OnBody(1, 61); // 601 of 1,001
        AssertAborted(connections[1]);
        Assert.Equal(700, _limiter.UnreadBytes);
        Assert.False(connections[0].ConnectionClosed.IsCancellationRequested);
        Assert.False(connections[2].ConnectionClosed.IsCancellationRequested);
        VisitorOf(connections[0]).End(1);
        VisitorOf(connections[1]).End(1);
        Assert.Equal(300, _limiter.UnreadBytes);
    }

    [Fact]
    public void Of_what_lies_unread_on_a_connection_that_several_share_each_has_its_part()
    {
        (DefaultConnectionContext shared, DefaultConnectionContext own) = (Enter(), Enter());
        Begin(shared, 1, Client);
        Begin(shared, 3, Other);
        Begin(own, 1, new PublicKey([.. Enumerable.Repeat((byte)3, PublicKey.Length)]));
        VisitorOf(shared).OnBody(1, 300);
        VisitorOf(shared).OnBody(3, 300);

        VisitorOf(own).OnBody(1, 401);

        AssertAborted(own);
        Assert.False(shared.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public async Task What_a_call_does_wrong_is_held_against_no_other_key_on_its_connection()
    {
        ConnectionLimiter limiter = new(EdgeLimits.Default with { OffencesMax = Offence.Hostile }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState state = VisitorOf(EnterTo(limiter, "10.0.0.1"));
        Assert.True(limiter.TryAdmit(state, Client, out _));

        await FailAsync(limiter, state, 1, caller: null);
        Assert.NotEqual(TimeSpan.Zero, limiter.Addresses.Remaining(state.Address, TimeProvider.System.MonotonicMs));
        await FailAsync(limiter, state, 3, Other);
        Assert.NotEqual(TimeSpan.Zero, limiter.Identities.Remaining(Other, TimeProvider.System.MonotonicMs));

        Assert.Equal(TimeSpan.Zero, limiter.Identities.Remaining(Client, TimeProvider.System.MonotonicMs));
    }

    [Fact]
    public async Task A_message_that_stays_unfinished_is_held_against_the_key_of_its_call()
    {
        ConnectionLimiter limiter = new(EdgeLimits.Default with { OffencesMax = Offence.Overdue }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        DefaultConnectionContext shared = EnterTo(limiter, "10.0.0.1");
        Pipe pipe = new();
        BodyReader body = new(pipe.Reader, VisitorOf(shared), 1) { Caller = Other };
        Assert.True(limiter.TryBegin(VisitorOf(shared), body, out _));
        Assert.True(limiter.TryAdmit(VisitorOf(shared), Other, out _));
        Assert.True(limiter.TryAdmit(VisitorOf(shared), Client, out _));
        await pipe.Writer.WriteAsync(new byte[1]);
        ReadResult read = await body.ReadAsync();
        body.AdvanceTo(read.Buffer.Start, read.Buffer.End);

        limiter.Sweep(TimeProvider.System.MonotonicMs + 31_000);

        AssertAborted(shared);
        Assert.Equal(TimeSpan.Zero, limiter.Identities.Remaining(Client, TimeProvider.System.MonotonicMs));
        Assert.NotEqual(TimeSpan.Zero, limiter.Identities.Remaining(Other, TimeProvider.System.MonotonicMs));
    }

    [Fact]
    public void Who_says_nothing_about_himself_goes_after_two_minutes()
    {
        DefaultConnectionContext client = Enter();
        Assert.True(_limiter.TryAdmit(VisitorOf(client), Client, out _));
        DefaultConnectionContext stranger = Enter();
        _limiter.Sweep(TimeProvider.System.MonotonicMs + 119_000);
        Assert.False(stranger.ConnectionClosed.IsCancellationRequested);
        _limiter.Sweep(TimeProvider.System.MonotonicMs + 121_000);
        AssertAborted(stranger);
        Assert.False(client.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public async Task A_message_that_comes_byte_by_byte_costs_the_connection()
    {
        (DefaultConnectionContext connection, Pipe pipe, BodyReader body) = BeginCall();
        for (int i = 0; i < 3; i++)
        {
            await pipe.Writer.WriteAsync(new byte[1]);
            ReadResult read = await body.ReadAsync();
            body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }

        _limiter.Sweep(TimeProvider.System.MonotonicMs + 29_000);
        Assert.False(connection.ConnectionClosed.IsCancellationRequested);
        _limiter.Sweep(TimeProvider.System.MonotonicMs + 31_000);
        AssertAborted(connection);
    }

    [Fact]
    public async Task A_message_that_came_whole_is_never_overdue()
    {
        (DefaultConnectionContext connection, Pipe pipe, BodyReader body) = BeginCall();
        await pipe.Writer.WriteAsync(new byte[10]);
        ReadResult read = await body.ReadAsync();
        body.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        read = await ReadMoreAsync(pipe, body);
        body.AdvanceTo(read.Buffer.GetPosition(15)); // the rest waits for us, not for the sender
        _limiter.Sweep(TimeProvider.System.MonotonicMs + 10_000_000);
        Assert.False(connection.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void A_banned_address_keeps_its_sessions_and_has_a_narrow_way_in()
    {
        DefaultConnectionContext client = Enter("10.0.0.1");
        Assert.True(_limiter.TryAdmit(VisitorOf(client), Client, out _));
        // Ten are a ban, or eleven: offences fade meanwhile.
        while (_limiter.Addresses.Remaining(VisitorOf(client).Address, TimeProvider.System.MonotonicMs) == TimeSpan.Zero)
        {
            VisitorOf(Enter("10.0.0.1")).Expel("a test says so");
        }

        DefaultConnectionContext[] more = [.. Enumerable.Range(0, 20).Select(_ => Enter("10.0.0.1"))];
        Assert.InRange(more.Count(connection => connection.Features.Get<ConnectionState>() is not null), 1, 3);
        Assert.NotNull(Enter("10.0.0.2").Features.Get<ConnectionState>());
        Assert.False(client.ConnectionClosed.IsCancellationRequested);
    }

    [Fact]
    public void What_a_client_does_wrong_is_held_against_its_key_and_not_against_its_address()
    {
        for (int i = 0; i < 11; i++) // ten are a ban, or eleven: offences fade meanwhile
        {
            DefaultConnectionContext connection = Enter("10.0.0.1");
            Assert.True(_limiter.TryAdmit(VisitorOf(connection), Client, out _));
            VisitorOf(connection).Expel("a test says so");
            Leave(connection);
        }

        Assert.NotEqual(TimeSpan.Zero, _limiter.Identities.Remaining(Client, TimeProvider.System.MonotonicMs));
        Assert.Equal(TimeSpan.Zero, _limiter.Identities.Remaining(Other, TimeProvider.System.MonotonicMs));
        Assert.Equal(TimeSpan.Zero, _limiter.Addresses.Remaining(NetworkPart.Of(new IPEndPoint(IPAddress.Parse("10.0.0.1"), 1)), TimeProvider.System.MonotonicMs));
    }

    [Theory]
    [InlineData("3", 1)] // INVALID_ARGUMENT: messages that no client sends
    [InlineData("8", 40)] // RESOURCE_EXHAUSTED
    [InlineData("13", 40)] // INTERNAL: cut off, compressed
    [InlineData("0", 0)]
    public async Task How_a_call_ended_counts_against_who_made_it(string status, int toBan)
    {
        EdgeLimits limits = EdgeLimits.Default with { OffencesMax = Offence.Hostile };
        ConnectionLimiter limiter = new(limits, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState state = VisitorOf(EnterTo(limiter, "10.0.0.1"));
        Bans<NetworkPart> bans = limiter.Addresses;
        int calls = 0;
        while (calls < 50 && bans.Remaining(state.Address, TimeProvider.System.MonotonicMs) == TimeSpan.Zero)
        {
            DefaultHttpContext http = new();
            http.Features.Set(state);
            http.Features.Set<IHttp2StreamIdFeature>(new NumberedRequest((2 * calls++) + 1));
            await new CallAdmission(limiter).ServeAsync(http, served =>
            {
                state.OnBody(served.Features.GetRequiredFeature<IHttp2StreamIdFeature>().StreamId, 10); // and nobody reads it
                served.Response.Headers["grpc-status"] = status;
                return Task.CompletedTask;
            });
        }

        Assert.InRange(calls, toBan == 0 ? 50 : toBan, toBan == 0 ? 50 : toBan + 1); // offences fade meanwhile
        Assert.Equal(0, limiter.UnreadBytes);
    }

    [Fact]
    public void Who_is_held_off_is_told_for_how_long()
    {
        ConnectionLimiter limiter = new(EdgeLimits.Default with { OffencesMax = Offence.Hostile, BanMin = TimeSpan.FromMinutes(2) }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        Sessions.ThrowIfBanned(limiter, Client);
        limiter.Offend(Client, Offence.Hostile, "a test says so");

        RpcException refused = Assert.Throws<RpcException>(() => Sessions.ThrowIfBanned(limiter, Client));

        Assert.InRange(int.Parse(refused.Trailers.Get("bft-retry-after-ms")!.Value, CultureInfo.InvariantCulture), 60_000, 120_000);
        Sessions.ThrowIfBanned(limiter, Other);
    }

    [Fact]
    public void What_strangers_make_happen_fills_no_log()
    {
        using StringWriter log = new();
        ConnectionLimiter limiter = new(EdgeLimits.Default with { OffencesMax = Offence.Hostile }, new NodeLog(log, new WitnessIndex(0)), TimeProvider.System);
        long begun = TimeProvider.System.MonotonicMs;

        for (int i = 0; i < 200; i++)
        {
            limiter.Offend(new PublicKey([.. Enumerable.Repeat((byte)i, PublicKey.Length)]), Offence.Hostile, "a test says so");
        }

        Assert.InRange(log.ToString().Split('\n').Length - 1, 1, 1 + ((TimeProvider.System.MonotonicMs - begun) / 1000));
    }

    private void Begin(DefaultConnectionContext connection, int stream, PublicKey caller)
    {
        ConnectionState state = VisitorOf(connection);
        Assert.True(_limiter.TryBegin(state, new BodyReader(new Pipe().Reader, state, stream) { Caller = caller }, out _));
        Assert.True(_limiter.TryAdmit(state, caller, out _));
    }

    /// <summary>A call with messages that no client sends.</summary>
    private static Task FailAsync(ConnectionLimiter limiter, ConnectionState state, int stream, PublicKey? caller)
    {
        DefaultHttpContext http = new();
        http.Features.Set(state);
        http.Features.Set<IHttp2StreamIdFeature>(new NumberedRequest(stream));
        return new CallAdmission(limiter).ServeAsync(http, served =>
        {
            served.Features.GetRequiredFeature<BodyReader>().Caller = caller;
            served.Response.Headers["grpc-status"] = "3";
            return Task.CompletedTask;
        });
    }

    private sealed record NumberedRequest(int StreamId) : IHttp2StreamIdFeature;

    private sealed record OnSocket(Socket Socket) : IConnectionSocketFeature;

    /// <summary>A client's connection with one call on it, whose body comes through the pipe.</summary>
    private (DefaultConnectionContext Connection, Pipe Body, BodyReader Reader) BeginCall()
    {
        DefaultConnectionContext connection = Enter();
        ConnectionState state = VisitorOf(connection);
        Pipe pipe = new();
        BodyReader body = new(pipe.Reader, state, 1);
        Assert.True(_limiter.TryBegin(state, body, out _));
        Assert.True(_limiter.TryAdmit(state, Client, out _));
        return (connection, pipe, body);
    }

    private static async Task<ReadResult> ReadMoreAsync(Pipe pipe, BodyReader body)
    {
        await pipe.Writer.WriteAsync(new byte[10]);
        return await body.ReadAsync();
    }

    [Fact]
    public async Task A_large_message_has_a_second_more_for_each_16_KiB()
    {
        (DefaultConnectionContext connection, Pipe pipe, BodyReader body) = BeginCall();
        _ = pipe.Writer.WriteAsync(new byte[1024 * 1024]).AsTask(); // ends when it is taken
        ReadResult read = await body.ReadAsync();
        body.AdvanceTo(read.Buffer.Start, read.Buffer.End);

        _limiter.Sweep(TimeProvider.System.MonotonicMs + 60_000);
        Assert.False(connection.ConnectionClosed.IsCancellationRequested);
        _limiter.Sweep(TimeProvider.System.MonotonicMs + 95_000);
        AssertAborted(connection);
    }

    /// <summary>f witnesses that lie would take all places, and a client would go for each connection that they may not even have.</summary>
    [Fact]
    public void A_peer_that_has_more_connections_than_it_needs_is_displaced_like_others_and_displaces_nobody_for_a_connection_that_it_may_not_have()
    {
        ConnectionLimiter limiter = new(_limits with { ConnectionsMax = 12, ConnectionsPerIdentityMax = 10 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState[] peer = [.. Enumerable.Range(0, 10).Select(_ => Admitted(Client, isPeer: true)!)];
        ConnectionState[] others = [Admitted(Other)!, Admitted(Other)!];

        Assert.Null(Admitted(Client, isPeer: true));
        Assert.DoesNotContain(others, state => state.IsGone);

        Assert.NotNull(Admitted(new PublicKey([.. Enumerable.Repeat((byte)3, PublicKey.Length)])));
        Assert.Single(peer, state => state.IsGone);
        Assert.DoesNotContain(others, state => state.IsGone);

        ConnectionState? Admitted(PublicKey key, bool isPeer = false)
        {
            ConnectionState state = VisitorOf(EnterTo(limiter, "10.0.0.1"));
            return limiter.TryAdmit(state, key, out _, isPeer) ? state : null;
        }
    }

    [Fact]
    public void A_peer_keeps_the_connections_that_it_needs_though_it_has_most()
    {
        ConnectionLimiter limiter = new(_limits with { ConnectionsMax = 6, ConnectionsPerIdentityMax = 10 }, new NodeLog(TextWriter.Null, new WitnessIndex(0)), TimeProvider.System);
        ConnectionState[] peer = [.. Enumerable.Range(0, 4).Select(_ => Admitted(Client, isPeer: true)!)];
        Assert.NotNull(Admitted(Other));
        Assert.NotNull(Admitted(Other));

        Assert.Null(Admitted(new PublicKey([.. Enumerable.Repeat((byte)3, PublicKey.Length)])));
        Assert.DoesNotContain(peer, state => state.IsGone);

        ConnectionState? Admitted(PublicKey key, bool isPeer = false)
        {
            ConnectionState state = VisitorOf(EnterTo(limiter, "10.0.0.1"));
            return limiter.TryAdmit(state, key, out _, isPeer) ? state : null;
        }
    }

    private static ConnectionState VisitorOf(DefaultConnectionContext connection) => connection.Features.Get<ConnectionState>()!;

    private DefaultConnectionContext Enter(string address = "10.0.0.1") => EnterTo(_limiter, address);

    private DefaultConnectionContext EnterTo(ConnectionLimiter limiter, string address)
    {
        DefaultConnectionContext connection = new() { RemoteEndPoint = new IPEndPoint(IPAddress.Parse(address), 1) };
        EnterTo(limiter, connection);
        return connection;
    }

    private void EnterTo(ConnectionLimiter limiter, DefaultConnectionContext connection)
    {
        TaskCompletionSource end = new();
        _ends[connection] = end;
        _ = limiter.ServeAsync(connection, _ => end.Task);
    }

    private void Leave(DefaultConnectionContext connection) => _ends[connection].SetResult();

    /// <summary>The abort is another thread's work.</summary>
    private static void AssertAborted(ConnectionContext connection) =>
        Assert.True(connection.ConnectionClosed.WaitHandle.WaitOne(TimeSpan.FromSeconds(30)));
}
