using System.Diagnostics;
using System.Globalization;
using Bft.Client;
using Bft.Cluster.Tests.Support;
using Bft.Protocol.Bodies;

namespace Bft.Cluster.Tests.Faults;

/// <summary>Links that delay, hold back, vanish and cut, between processes that all work.</summary>
public sealed class LinkTests(LinkedCluster linked, ITestOutputHelper output) : IClassFixture<LinkedCluster>, IAsyncLifetime
{
    private const int Slow = 3;
    private readonly ProcessCluster _cluster = linked.Cluster;
    private readonly Network _network = linked.Network;
    private readonly AckBook _book = new(linked.Cluster.File.Committee);
    private AckTap _tap = null!;
    private Traffic _traffic = null!;

    public async ValueTask InitializeAsync()
    {
        Set(_network.All(), Weather.Fair);
        _tap = new AckTap(_cluster, "publisher", _book); // past the links: it hears what is said, whatever they do
        _traffic = await Traffic.StartAsync(_cluster, _network.ForWriters, _network.ForReaders);
        await _traffic.ProgressAsync("before anything happens");
    }

    public async ValueTask DisposeAsync()
    {
        await _traffic.DisposeAsync();
        await _tap.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task One_witness_200_ms_away_is_on_nobodys_way()
    {
        Weather far = new(Delay: TimeSpan.FromMilliseconds(200));
        Set(_network.Of(Slow), far);
        await using BftClient client = _cluster.Connect("second", _network.ForWriters);
        await using Publisher publisher = await client.OpenPublisherAsync(ProcessCluster.NewTopic(), new PublisherOptions { KeepJournal = false }, ProcessCluster.Deadline);
        List<double> times = [];
        for (int i = 0; i < 50; i++)
        {
            long start = Stopwatch.GetTimestamp();
            await publisher.PublishAsync(new Message("soon"u8.ToArray()), ProcessCluster.Deadline);
            times.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        times.Sort();
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"median {times[25]:0} ms, best {times[0]:0} ms, with one witness 400 ms away and back"));
        Assert.InRange(times[0], 0, 399); // however busy the machine is: had a publish to wait for that witness, none could be faster
        await _traffic.ProgressAsync("with one witness far away");
        await FinishAsync();
        await LevelAsync();
    }

    [Fact]
    public async Task A_witness_that_is_cut_off_and_comes_back_catches_up()
    {
        Array.ForEach([.. _network.Of(Slow)], link => link.Cut());
        await _traffic.ProgressAsync("with one witness cut off");
        await _traffic.ProgressAsync("with one witness cut off, again");
        Set(_network.Of(Slow), Weather.Fair);
        await LevelAsync();
        await FinishAsync();
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task A_witness_into_which_packets_vanish_is_on_nobodys_way_and_one_that_hears_but_is_not_heard_neither()
    {
        Set(_network.Of(Slow), Weather.Blackhole);
        await _traffic.ProgressAsync("with packets of one witness vanishing");
        Set(_network.Of(Slow), Weather.Fair);
        await LevelAsync();

        foreach (int party in Enumerable.Range(0, Network.Readers + 1).Where(party => party != Slow))
        {
            _network[party, Slow].Set(there: Weather.Fair, back: Weather.Blackhole);
            if (party < ProcessCluster.Count)
            {
                _network[Slow, party].Set(there: Weather.Blackhole, back: Weather.Fair);
            }
        }

        await _traffic.ProgressAsync("with one witness unheard");
        Set(_network.Of(Slow), Weather.Fair);
        await LevelAsync();
        await FinishAsync();
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Two_and_two_that_do_not_hear_one_another_wait_and_all_is_delivered_within_seconds_of_the_heal()
    {
        // Writers are with the one half, readers with the other: neither has a quorum.
        Set(_network.Around(0, 1, Network.Writers), Weather.Blackhole);
        int[] before = [.. _traffic.Writers.Select(writer => writer.Sent)];
        await Wait.UntilAsync(() => _traffic.Writers.Index().All(pair => pair.Item.Sent > before[pair.Index] + 20), "publishers take messages without a quorum");
        int receipts = await SettledAsync();
        await Wait.PassAsync(TimeSpan.FromSeconds(3));
        Assert.Equal(receipts, _traffic.Receipts);

        Stopwatch heal = Stopwatch.StartNew();
        Set(_network.All(), Weather.Fair);
        await _traffic.DeliveredAsync("after two halves have found one another");
        output.WriteLine(string.Create(CultureInfo.InvariantCulture, $"delivered to all {heal.Elapsed.TotalSeconds:0.0} s after the heal"));
        await FinishAsync();
        await LevelAsync();
    }

    [Fact]
    [Trait("Category", "CI")]
    public async Task Links_that_come_and_go_lose_nothing()
    {
        Random random = new();
        for (int change = 0; change < TestRun.Size(10, 40); change++)
        {
            // One witness at a time; the weather at its links differs.
            int witness = change / 10;
            foreach (Link link in _network.Of(witness))
            {
                switch (random.Next(6))
                {
                    case 0:
                        link.Cut();
                        break;
                    case 1:
                        link.HalfOpen();
                        break;
                    case 2:
                        link.Set(Weather.Blackhole, Weather.Fair);
                        break;
                    case 3:
                        link.Set(new Weather(Delay: TimeSpan.FromMilliseconds(random.Next(300)), BytesPerSecond: 100_000));
                        break;
                    default:
                        link.Set(Weather.Fair);
                        break;
                }
            }

            await Wait.PassAsync(TimeSpan.FromMilliseconds(random.Next(50, 400)));
            if (change % 10 == 9)
            {
                await _traffic.ProgressAsync($"while the links of witness {witness} come and go");
                Set(_network.Of(witness), Weather.Fair);
                await LevelAsync();
            }
        }

        await FinishAsync();
    }

    private static void Set(IEnumerable<Link> links, Weather weather) => Array.ForEach([.. links], link => link.Set(weather));

    /// <summary>What was under way when the links changed has arrived.</summary>
    private async Task<int> SettledAsync()
    {
        int receipts = -1;
        while (receipts != _traffic.Receipts)
        {
            receipts = _traffic.Receipts;
            await Wait.PassAsync(TimeSpan.FromSeconds(1));
        }

        return receipts;
    }

    /// <summary>Each witness, asked past the links, has stored what the others had when this began.</summary>
    private Task LevelAsync() => Levels.ReachedAsync(_cluster);

    private async Task FinishAsync()
    {
        await _traffic.FinishAsync();
        _book.AssertNoDoubles();
    }
}

/// <summary>One cluster with links between its parties, for all tests that stop none of its witnesses.</summary>
public sealed class LinkedCluster : IAsyncLifetime
{
    public ProcessCluster Cluster { get; private set; } = null!;

    internal Network Network { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Cluster = await ProcessCluster.MadeAsync();
        Network = Network.Of(Cluster);
        await Cluster.StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await Cluster.DisposeAsync();
        await Network.DisposeAsync();
    }
}
