using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Receipts;

namespace Bft.Compatibility.Tests;

/// <summary>Takes a cluster that the release wrote through four changes under load, until none of its first witnesses is left.</summary>
[Trait("Category", "Long")]
public sealed class CommitteeJourneyTests(ITestOutputHelper output) : IAsyncLifetime
{
    private readonly ProcessCluster _cluster = new(TimeSpan.FromMinutes(20));
    private readonly List<LoadPublisher> _publishers = [];
    private readonly List<CheckingSubscriber> _readers = [];
    private string _released = "";

    private Operators Operators => field ??= new Operators(_cluster);

    [ReleasedBuildFact]
    public async Task All_first_witnesses_are_replaced_and_nothing_is_lost_or_repeated()
    {
        await BeginAsync();
        Read("old", _released);
        await WhenNewLinesArriveAsync();

        await ChangeFourTimesAsync();

        await EndAsync();
        Assert.All(_readers, reader => Assert.Equal((0, 1), (reader.Repeats, reader.StreamCount)));
    }

    [ReleasedBuildFact]
    public async Task The_same_holds_when_a_party_is_killed_at_each_step()
    {
        await BeginAsync();
        CheckingSubscriber victim = Read("victim", Programs.Bft);
        LoadPublisher feed = Publish("other");
        int kills = 0;
        Operators.AtStep = async (step, witness) =>
        {
            if (step == "deciding")
            {
                // The witness dies the moment that it has learned of the change.
                ChildProcess process = Operators.Witnesses[witness];
                int changes = ChangesSeenBy(process);
                while (ChangesSeenBy(process) == changes)
                {
                    await Task.Delay(1, _cluster.Timeout);
                }

                await Task.WhenAll(process.KillAsync(), victim.KillAsync(), feed.KillAsync());
                victim.Start(Programs.Bft);
                feed = Publish($"other.{kills}");
            }

            kills++;
            await Operators.RestartAsync(witness);
        };

        await ChangeFourTimesAsync();
        await EndAsync();
        output.WriteLine($"Witnesses were killed {kills} times.");

        static int ChangesSeenBy(ChildProcess witness) => witness.Output.Count(line => line.Contains("The committee has changed. Epoch", StringComparison.Ordinal));
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _cluster.DisposeAsync();

    private IEnumerable<LoadPublisher> Running => _publishers.Where(publisher => !publisher.Process.HasExited);

    /// <summary>The release writes the first data. Witness 3 is never upgraded, because the first change removes it.</summary>
    private async Task BeginAsync()
    {
        _released = await ReleasedBuild.Last.ProgramAsync();
        await _cluster.InitAsync(_released, "client", "feed", "other");
        File.Copy(_cluster.Folder.Yaml, _cluster.Folder.PathOf(Directory.CreateDirectory(_cluster.Folder.PathOf("first")).Name + "/cluster.yaml"));
        ClusterFolder.Witnesses.ToList().ForEach(index => Operators.Start(index, _released));
        await _cluster.WhenServingAsync(Operators.Witnesses.Values);
        LoadPublisher feed = Publish("feed", _released);
        Read("throughout", Programs.Bft);
        await WhenNewLinesArriveAsync();
        await feed.FinishAsync();
        feed.Start(Programs.Bft);
        foreach (int index in new[] { 0, 1, 2 })
        {
            await Operators.RestartAsync(index);
        }
    }

    private async Task ChangeFourTimesAsync()
    {
        await Operators.KillAsync(3);
        await Operators.ChangeAsync([0, 1, 2], ["--remove", "3", .. await Operators.CreateAsync(4)]);
        await WhenNewLinesArriveAsync();

        await Operators.ChangeAsync([1, 2, 4], await Operators.RotateAsync(1));
        File.Move(_cluster.Folder.PathOf("witness-1/witness.key.next"), _cluster.Folder.PathOf("witness-1/witness.key"), overwrite: true);
        await Operators.RestartAsync(1);
        await WhenNewLinesArriveAsync();

        await Operators.ChangeAsync([4, 0, 1], await Operators.CreateAsync(5, 6, 7));
        await WhenNewLinesArriveAsync();

        await Operators.BftAsync("committee", "export", "--identity", "client");
        await Operators.ChangeAsync([0, 1, 5, 6, 7], "--remove", "0", "--remove", "1", "--remove", "2");
        await WhenNewLinesArriveAsync();
        Assert.Equal([4, 5, 6, 7], Operators.Witnesses.Keys);
    }

    private async Task EndAsync()
    {
        LoadPublisher[] running = [.. Running];
        await Task.WhenAll(running.Select(publisher => publisher.FinishAsync()));
        CheckingSubscriber late = Read("late", Programs.Bft);
        foreach (LoadPublisher publisher in _publishers)
        {
            int proven = publisher.Runs.Sum(ProvenLines);
            Assert.True(!running.Contains(publisher) || proven == publisher.Sent, $"{publisher.Name} has receipts for {proven} of {publisher.Sent} lines.");
            await WhenReceivedAsync([(publisher.Name, proven)]);
            output.WriteLine($"Publisher '{publisher.Name}': {proven} lines were proven and delivered.");
        }

        await Operators.BftAsync("export", LoadPublisher.Topic, "--identity", "client", "--out", "load.export");
        foreach (string proof in new[] { "load.export", "feed-1.receipt" })
        {
            string[] verified = await Operators.BftAsync("verify", proof, "--cluster", "first/cluster.yaml", "--json");
            Assert.Equal(4, verified.Events("verified").Single().GetProperty("epoch").GetInt32());
        }

        await Operators.BftAsync("evidence", "--identity", "client");
        Assert.Equal(late.ReceivedFrom("feed"), _publishers[0].Sent);
    }

    /// <summary>Verifies each whole receipt of a run with the first cluster.yaml alone.</summary>
    private int ProvenLines(string run)
    {
        ReceiptVerifier verifier = new(ClusterFile.Load(_cluster.Folder.PathOf("first/cluster.yaml")).Committee, Ed25519.Instance);
        string path = _cluster.Folder.PathOf($"{run}.receipt");
        ReadOnlyMemory<byte> rest = File.Exists(path) ? File.ReadAllBytes(path) : [];
        int lines = 0;
        while (Receipt.TryParse(rest, out Receipt? receipt, out int length))
        {
            Assert.True(verifier.TryVerify(receipt, out VerifiedReceipt? verified, out _));
            lines += verified.Messages.Count;
            rest = rest[length..];
        }

        return lines;
    }

    private LoadPublisher Publish(string name, string? program = null)
    {
        _publishers.Add(new LoadPublisher(_cluster, name));
        _publishers[^1].Start(program ?? Programs.Bft);
        return _publishers[^1];
    }

    private CheckingSubscriber Read(string cursor, string program)
    {
        _readers.Add(new CheckingSubscriber(_cluster, cursor));
        _readers[^1].Start(program);
        return _readers[^1];
    }

    private Task WhenNewLinesArriveAsync() => WhenReceivedAsync([.. Running.Select(publisher => (publisher.Name, publisher.Sent + 500))]);

    private Task WhenReceivedAsync((string Name, int Count)[] wanted) => _cluster.UntilAsync(
        $"every reader has these lines: {string.Join(", ", wanted)}",
        () => _readers.TrueForAll(reader => wanted.All(each => reader.ReceivedFrom(each.Name) >= each.Count)),
        [.. Operators.Witnesses.Values, .. _readers.Select(reader => reader.Process), .. Running.Select(publisher => publisher.Process)]);
}
