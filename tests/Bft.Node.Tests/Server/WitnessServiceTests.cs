using Bft.Crypto;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Wire;
using Bft.Wire.Frames;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;

namespace Bft.Node.Tests.Server;

/// <summary>What calls take of a witness while they last. The real server, without a core: the test takes what it would.</summary>
public sealed class WitnessServiceTests : IAsyncLifetime
{
    private readonly LocalCluster _cluster = new();
    private readonly NodeIdentity _identity;
    private readonly NodeLifetime _lifetime;
    private readonly CoreMailbox _core = new();
    private readonly ByteBudget _input = new(1);
    private readonly PublisherCalls _publishers = new(EdgeLimits.Default, TimeProvider.System);
    private readonly PendingWriteBacks _handOvers = new();
    private readonly WebApplication _server;

    public WitnessServiceTests()
    {
        EdgeLimits limits = EdgeLimits.Default;
        _identity = NodeIdentity.Load(_cluster.OptionsOf(0));
        NodeLog log = new(TextWriter.Null, _identity.Index);
        _lifetime = new NodeLifetime(log, TimeProvider.System);
        ConnectionLimiter limiter = new(limits, log, TimeProvider.System);
        Sessions sessions = new(_identity, limits, limiter);
        BatchStore store = new();
        AdmissionQueue admissions = new(() => _identity.Cluster, new AdmissionBound(limits.AdmittedBytesShared, limits.AdmittedBytesAlone), TimeProvider.System);
        PeerLinks peers = new(_identity, peer => new PeerLink(peer, new PeerDialer(_identity, limits, log, TimeProvider.System), limits, _core, log, TimeProvider.System));
        _server = GrpcServer.Build(
            _identity,
            limits,
            limiter,
            new WitnessService(
                _identity, limits, sessions, store, _core, admissions, _publishers, _handOvers, new TopicSignals(),
                new SlowReaders(limits, TimeProvider.System), status: null!, listings: null!, new NodeInstruments(), _lifetime, TimeProvider.System)
            {
                Keeper = null!,
            },
            new PeerService(_identity, limits, sessions, store, _core, _input, peers, new RecordCounts(), _lifetime));
    }

    public async ValueTask InitializeAsync() => await _server.StartAsync();

    public async ValueTask DisposeAsync()
    {
        await _lifetime.StopAsync();
        await _server.DisposeAsync();
        _lifetime.Dispose();
        _identity.Dispose();
        await _cluster.DisposeAsync();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_publisher_s_call_that_listens_is_told_of_its_streams_until_it_is_over(bool isListening)
    {
        StreamHeader stream = new(_cluster.Committee.Cluster, _cluster.Publisher.PublicKey, new Topic("orders"), new Incarnation(1, 1));
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> call = await connection.OpenAsync(isListening ? connection.Witness.Publish(default) : connection.Witness.PublishWithoutListening(default), _cluster.Publisher);
        await call.WriteAsync(new InquiryFrame(stream.Topic));
        Next();
        Assert.Equal(isListening, Assert.Single(_publishers.Of(stream.Publisher)).AckFilter.Hears(new Slot(stream.Id, Sequence.Zero)));

        await call.CompleteAsync();
        Assert.Null(await call.NextAsync());

        Assert.Empty(_publishers.Of(stream.Publisher));
    }

    /// <summary>Else a receiver that hands over and comes back would be heard sixty-four times, and then never again.</summary>
    [Fact]
    public async Task Open_calls_keep_no_old_directory_in_memory()
    {
        WeakReference old = UseNewDirectory();
        using TestConnection connection = new(_cluster, 0);
        using IDisposable publishing = await connection.PublishAsync(_cluster.Publisher);
        using IDisposable fetching = await connection.FetchAsync(_cluster.Reader);
        UseNewDirectory();

        await Eventually.TrueAsync(() =>
        {
            GC.Collect();
            return !old.IsAlive;
        });

        WeakReference UseNewDirectory()
        {
            _identity.Use(new Configuration.ClusterDirectory(Sharing.TwoOrganisations.Cluster.Ownership));
            return new WeakReference(_identity.Cluster.Directory);
        }
    }

    [Fact]
    public async Task R5_what_was_handed_over_on_a_call_takes_no_place_when_that_is_over()
    {
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IPublishRequest, IPublishReply> call = await connection.PublishAsync(_cluster.Reader);
        await call.WriteAsync(new CertifiedFrame(_cluster.Certify(Batch(0), 1, 2, 3), []));
        Next();

        await call.CompleteAsync();
        Assert.Null(await call.NextAsync());

        Assert.All(Enumerable.Range(1, PendingWriteBacks.StreamsPerClientMax), stream => Assert.True(_handOvers.TryEnter(Batch(stream), _cluster.Reader.PublicKey, (_, _) => { })));

        static BatchRef Batch(int stream)
        {
            Digest digest = Sha256.Hash(BitConverter.GetBytes(stream));
            return new BatchRef(new StreamId(digest), Sequence.Zero, digest);
        }
    }

    [Fact]
    public async Task C3_what_a_peer_tells_counts_among_all_that_peers_have_under_way_until_the_core_is_done_with_it()
    {
        using TestConnection connection = new(_cluster, 0);
        using TestCall<IExchangeRequest, IExchangeReply> call = await connection.OpenAsync(connection.Peer.Exchange(new CallOptions()), _cluster.WitnessSigner(1));
        await call.WriteAsync(new HeartbeatFrame());
        CoreInput told = Next();

        Task<IDisposable> next = _input.TakeAsync(1, CancellationToken.None).AsTask();
        Assert.False(next.IsCompleted);
        told.Free();
        await next.WaitAsync(LocalCluster.Patience);
    }

    private CoreInput Next()
    {
        List<CoreInput> inputs = [];
        _core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        return Assert.Single(inputs);
    }
}
