using System.Diagnostics;
using Bft.Cli.Tests.Gateway;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Soak;

/// <summary>Runs a cluster and its clients for an hour, or for BFT_SOAK_MINUTES, and checks that nothing keeps growing.</summary>
[Collection(nameof(SoakTests))]
[CollectionDefinition(nameof(SoakTests), DisableParallelization = true)]
public sealed class SoakTests(ITestOutputHelper output) : IDisposable
{
    private const string Retention = "--retain-age 2m --retain-history-age 2m";

    private readonly TestCluster _cluster = new("client", "loader", "reader", "worker", "responder", "gateway", "spare");
    private readonly Dictionary<string, BftProcess> _clients = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    private readonly Growth _growth = new(TimeSpan.FromMinutes(Minutes));

    private static int Minutes => int.TryParse(Environment.GetEnvironmentVariable("BFT_SOAK_MINUTES"), null, out int minutes) ? minutes : 60;

    public void Dispose()
    {
        _clients.Values.ToList().ForEach(client => client.Dispose());
        _http.Dispose();
        _cluster.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Memory_disk_open_files_and_start_times_are_flat_in_the_second_half()
    {
        await StartAsync();
        using TestGateway gateway = await Gateway("gateway").StartAsync(), spare = await Gateway("spare").StartAsync();
        Task<int> load = LoadAsync(gateway);
        Task disks = SampleDisksAsync();
        using PeriodicTimer rounds = new(TimeSpan.FromSeconds(30));
        try
        {
            for (int round = 0; !load.IsCompleted; round++, await rounds.WaitForNextTickAsync())
            {
                await StartReferenceAsync();
                await ComeAndGoAsync(round, gateway);
                Sample(gateway, spare);
                await (round % 2 == 0 ? RestartWitnessAsync() : RestartAsync(spare));
            }

            string[] jobs = [.. Enumerable.Range(0, await load).Select(job => $"job {job}")];
            await disks;
            await _clients["reader"].SeenAsync(jobs[^1]);
            await _clients["worker"].SeenAsync(jobs[^1]);
            Assert.Equal(jobs, LinesOf("reader").Where(IsJob));
            Assert.Empty(jobs.Except(LinesOf("worker")));
            Assert.All(_growth.Results, result => Assert.True(result.IsFlat, result.Line));
        }
        finally
        {
            output.WriteLine(string.Join('\n', _growth.Results.Select(result => result.Line)));
            output.WriteLine(string.Join('\n', _clients.Keys.SelectMany(name =>
                LinesOf(name).Where(line => !IsJob(line)).TakeLast(10).Select(line => $"{name}: {line}"))));
        }
    }

    private static bool IsJob(string line) => line.StartsWith("job ", StringComparison.Ordinal);

    private string[] LinesOf(string client) => _clients[client].Written().Split('\n', StringSplitOptions.RemoveEmptyEntries);

    private Task<BftResult> OkAsync(string line) => _cluster.OkAsync(line.Split(' '));

    private BftProcess Start(string line) => BftProcess.Start([.. line.Split(' '), "--cluster", _cluster.Yaml]);

    private TestGateway Gateway(string key) => new(_cluster, "--topic", "jobs", "--topic", "site-*", "--identity", key);

    private async Task StartAsync()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await OkAsync($"topic add bulk --publish loader --read loader {Retention}");
        await OkAsync($"topic add jobs --publish gateway --read * {Retention}");
        await OkAsync("group add mill --members worker,client");
        if (Minutes < 120)
        {
            // Every retention must be full by the second half, and a group's defaults take an hour for that.
            await OkAsync("topic add group/mill --retain-bytes 200000 --retain-history-age 2m");
        }

        _clients["loader"] = Start("publish bulk --lines - --quiet --identity loader");
        _clients["reader"] = Start("subscribe jobs --cursor soak --raw --identity reader");
        _clients["worker"] = Start("consume jobs --group mill --allow-gaps --raw --identity worker");
        _clients["responder"] = Start("reply --exec cat --identity responder");
    }

    /// <summary>Fills a segment of each witness every two minutes, and returns the number of jobs.</summary>
    private async Task<int> LoadAsync(TestGateway gateway)
    {
        string bulk = string.Concat(Enumerable.Repeat(new string('x', 999) + '\n', 128));
        using PeriodicTimer ticks = new(TimeSpan.FromMilliseconds(250));
        int jobs = 0;
        while (await ticks.WaitForNextTickAsync() && !_growth.IsOver)
        {
            await _clients["loader"].Input.WriteAsync(bulk);
            await PostAsync(gateway, "jobs", $"job {jobs++}\n");
        }

        return jobs;
    }

    private async Task PostAsync(TestGateway gateway, string topic, string text)
    {
        using StringContent content = new(text);
        using HttpResponseMessage response =
            await _http.PostAsync(new Uri($"http://127.0.0.1:{gateway.HttpPort}/topics/{topic}"), content);
        Assert.True(response.IsSuccessStatusCode, $"{topic}: {await response.Content.ReadAsStringAsync()}");
    }

    private async Task ComeAndGoAsync(int round, TestGateway gateway)
    {
        (string guest, string topic) = ($"guest-{round}", $"site-{round}");
        await OkAsync($"client add {guest}");
        await OkAsync($"topic add {topic} --publish gateway --read *");
        await PostAsync(gateway, topic, "visited");
        Assert.Equal("ping", (await OkAsync($"request responder --message ping --identity {guest}")).Output.TrimEnd());
        using (BftProcess member = Start($"consume {topic} --group mill --raw --identity client"))
        {
            await member.SeenAsync("visited");
            _growth.OnStarted("worker", member.Id);
            member.Interrupt();
            await member.EndAsync();
        }

        await OkAsync($"topic remove {topic} --yes");
        await OkAsync($"client remove {guest} --yes");
    }

    private async Task StartReferenceAsync()
    {
        using TestCluster empty = new();
        await empty.StartAsync(0);
        _growth.OnReferenceStarted(empty.Witness(0).Id);
    }

    private async Task RestartWitnessAsync()
    {
        using (BftProcess old = _cluster.Witness(3))
        using (Process process = Process.GetProcessById(old.Id))
        {
            process.Kill();
            await old.EndAsync();
        }

        await _cluster.StartAsync(3);
        _growth.OnStarted("witness 3", _cluster.Witness(3).Id);
    }

    private async Task RestartAsync(TestGateway gateway)
    {
        await gateway.KillAsync();
        _growth.OnStarted("spare", (await gateway.StartAsync()).Process.Id);
    }

    private void Sample(TestGateway gateway, TestGateway spare)
    {
        for (int index = 0; index < 4; index++)
        {
            _growth.SampleProcess($"witness {index}", _cluster.Witness(index).Id);
        }

        foreach ((string name, BftProcess process) in
            _clients.Append(new("gateway", gateway.Process)).Append(new("spare", spare.Process)))
        {
            _growth.SampleProcess(name, process.Id);
        }
    }

    /// <summary>A journal can fill and be replaced within a round, so one sample a round would see a random part.</summary>
    private async Task SampleDisksAsync()
    {
        using PeriodicTimer seconds = new(TimeSpan.FromSeconds(1));
        while (await seconds.WaitForNextTickAsync() && !_growth.IsOver)
        {
            for (int index = 0; index < 4; index++)
            {
                _growth.SampleFolder($"witness {index}", _cluster.Folder.WitnessDirectory(index));
            }

            foreach (string name in _clients.Keys.Concat(["gateway", "spare"]))
            {
                _growth.SampleFolder(name, Path.GetDirectoryName(_cluster.Folder.ClientKey(name))!);
            }
        }
    }
}
