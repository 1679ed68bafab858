using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Grpc.Core;

namespace Bft.Node.Tests.Tunnels;

public sealed class TunnelTests
{
    private readonly Tunnel _tunnel = new();

    [Fact]
    public void Q1_the_highest_bid_has_the_seat_and_frames_pass_only_between_it_and_the_others()
    {
        Caller leader = Join(), rival = Join(), worker = Join();
        _tunnel.OnBid(leader.Number, new BidFrame(Term: 7, Rank: 1), nowMs: 0);
        _tunnel.OnBid(rival.Number, new BidFrame(Term: 6, Rank: 9), nowMs: 0);

        _tunnel.OnRelay(worker.Number, new RelayFrame(0, "up"u8.ToArray()), nowMs: 1);
        _tunnel.OnRelay(leader.Number, new RelayFrame(worker.Number, "down"u8.ToArray()), nowMs: 1);
        _tunnel.OnRelay(rival.Number, new RelayFrame(worker.Number, "aside"u8.ToArray()), nowMs: 1);

        Assert.Equal((new SeatFrame(7, IsYours: true), new SeatFrame(7), new SeatFrame(7)), (leader.Seat, rival.Seat, worker.Seat));
        Assert.Equal(worker.Number, Assert.Single(leader.Relayed).Caller);
        Assert.Equal("down"u8, Assert.Single(worker.Relayed).Payload.Span);
        Assert.Empty(rival.Relayed);
    }

    [Fact]
    public void Q1_a_silent_bid_lapses_and_the_seat_is_then_offered_to_one_call_at_a_time()
    {
        Caller[] callers = [Join(), Join(), Join()];
        _tunnel.OnBid(callers[0].Number, new BidFrame(Term: 7, Rank: 1), nowMs: 0);
        _tunnel.OnTick(Tunnel.BidLifeMs);
        Assert.True(callers[0].Seat.IsYours);

        for (int offers = 1; offers <= callers.Length; offers++)
        {
            _tunnel.OnTick(Tunnel.BidLifeMs + (offers * 1000));
            Assert.Equal(offers, callers.Count(caller => caller.Seat.IsOffered));
        }

        Assert.All(callers, caller => Assert.Equal(0, caller.Seat.Term));
    }

    [Fact]
    public async Task Q1_a_witness_admits_only_a_key_that_may_write_the_records_and_read_the_jobs()
    {
        await using LocalCluster cluster = new();
        await cluster.StartAsync(0);
        using TestConnection connection = new(cluster, 0);

        Assert.True((await JoinAsync(cluster.Publisher, group: "orders", jobs: "plain.jobs")).IsOffered);
        RpcException noMember = await GrpcHost.FailureOf(JoinAsync(cluster.Reader, group: "orders", jobs: "plain.jobs"));
        RpcException noReader = await GrpcHost.FailureOf(JoinAsync(cluster.Publisher, group: "orders", jobs: "short"));

        Assert.Equal((StatusCode.PermissionDenied, StatusCode.PermissionDenied), (noMember.StatusCode, noReader.StatusCode));

        async Task<SeatFrame> JoinAsync(Ed25519Signer key, string group, string jobs)
        {
            using TestCall<ITunnelRequest, ITunnelReply> call = await connection.OpenAsync(connection.Witness.Tunnel(default), key);
            await call.WriteAsync(new JoinFrame(new Topic(group), new Topic(jobs)));
            return await call.NextAsync<SeatFrame>();
        }
    }

    private Caller Join()
    {
        List<ITunnelReply> frames = [];
        return new Caller(_tunnel.Join(frames.Add, nowMs: 0), frames);
    }

    private sealed record Caller(ulong Number, List<ITunnelReply> Frames)
    {
        public SeatFrame Seat => Frames.OfType<SeatFrame>().Last();

        public IEnumerable<RelayFrame> Relayed => Frames.OfType<RelayFrame>();
    }
}
