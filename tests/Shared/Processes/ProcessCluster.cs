using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Testing;

/// <summary>A cluster folder and the processes that run in it. Disposing kills them and deletes the folder.</summary>
/// <param name="timeout">Ends every wait of the test. It only guards against a hang, so it is generous.</param>
/// <param name="root">The folder of a cluster that another process runs. Such a cluster is not disposed.</param>
public sealed class ProcessCluster(TimeSpan timeout, string? root = null) : IAsyncDisposable
{
    public const int Count = ClusterFolder.WitnessCount;

    private readonly CancellationTokenSource _timeout = new(timeout);
    private readonly List<ChildProcess> _started = [];
    private readonly List<Task> _watched = [];
    private readonly List<SmallDisk> _disks = [];
    private readonly ChildProcess?[] _witnesses = new ChildProcess?[Count];
    private readonly string?[] _data = new string?[Count];
    private readonly string?[] _paths = new string?[Count];
    private readonly string[]?[] _options = new string[]?[Count];

    public static TimeSpan Patience => ChildProcess.StepTimeout;

    /// <summary>Ends one step of a test.</summary>
    public static CancellationToken Deadline => new CancellationTokenSource(Patience).Token;

    public ClusterFolder Folder { get; } = new(root);

    public string ClusterPath => Folder.Yaml;

    /// <summary>The cluster.yaml as <see cref="Read"/> found it last.</summary>
    public ClusterFile File { get; private set; } = null!;

    public CancellationToken Timeout => _timeout.Token;

    /// <summary>The process that <see cref="Launch"/> started.</summary>
    public ChildProcess this[int index] => _witnesses[index]!;

    /// <summary>Makes a cluster with <c>bft init</c>. No witness runs yet, and only the steps have deadlines.</summary>
    /// <param name="more">Clients beside those that every cluster has.</param>
    public static async Task<ProcessCluster> MadeAsync(params string[] more)
    {
        ProcessCluster cluster = new(System.Threading.Timeout.InfiniteTimeSpan);
        string[] clients = ["publisher", "reader", "second", "twin", .. more];
        await cluster.InitAsync(Programs.Bft, clients).WaitAsync(Patience);

        // Some tests need topics that no policy covers. The policies are not part of the cluster's id.
        string yaml = await System.IO.File.ReadAllTextAsync(cluster.ClusterPath);
        await System.IO.File.WriteAllTextAsync(
            cluster.ClusterPath, yaml.Replace("\"*\":", "\"plain.*\":", StringComparison.Ordinal));
        cluster.Read();
        Assert.False(cluster.File.HasPolicyFor(new Topic("uncovered")));
        Assert.All(cluster.File.Witnesses, witness => Assert.True(witness.Address.Port >= 10_000));
        return cluster;
    }

    public static async Task<ProcessCluster> StartedAsync()
    {
        ProcessCluster cluster = await MadeAsync();
        await cluster.StartAsync();
        return cluster;
    }

    /// <summary>A topic of a test's own.</summary>
    public static Topic NewTopic() => new($"plain.{Guid.NewGuid():n}");

    /// <summary>Runs <c>bft init</c> in the folder, and gives the witnesses free ports.</summary>
    public async Task InitAsync(string program, params string[] clients)
    {
        await RunAsync(program, ["init", "--out", ".", .. clients.SelectMany(client => new[] { "--client", client })]);
        Folder.UseFreePorts();
    }

    public void Read() => File = ClusterFile.Load(ClusterPath);

    /// <summary>A witness's data folder; a test may put it elsewhere before the witness starts.</summary>
    public string DataOf(int index) => _data[index] ?? Folder.WitnessData(index);

    public void PutData(int index, string folder) => _data[index] = folder;

    /// <summary>Puts a witness's data on a file system of this size, such as 256m, which goes with the cluster.</summary>
    public SmallDisk PutOnSmallDisk(int index, string size)
    {
        _disks.Add(new SmallDisk(size));
        PutData(index, _disks[^1].PathOf("data"));
        return _disks[^1];
    }

    /// <summary>Gives a witness more options of `bft node` from its next start on.</summary>
    public void PutOptions(int index, params string[] options) => _options[index] = options;

    /// <summary>Gives a witness a cluster.yaml of its own, in which it may see the others at other addresses.</summary>
    public void PutClusterPath(int index, string path) => _paths[index] = path;

    public string KeyFileOf(string client) => Folder.PathOf($"clients/{client}/identity.key");

    public Ed25519Signer SignerOf(string client)
    {
        using SecretBytes seed = KeyFile.Load(KeyFileOf(client));
        return new Ed25519Signer(seed.Span);
    }

    /// <param name="client">Whose key.</param>
    /// <param name="file">How it sees the cluster. Default: as it is.</param>
    /// <param name="onNotice">Told what happens.</param>
    public BftClient Connect(string client, ClusterFile? file = null, Action<ClientNotice>? onNotice = null) =>
        BftClient.Connect(new BftClientOptions { Cluster = file ?? File, KeyFile = KeyFileOf(client), OnNotice = onNotice });

    public ChildProcess Start(string program, string[] arguments, Action<string>? onLine = null)
    {
        _started.Add(new ChildProcess(program, Folder.Root, arguments, onLine));
        return _started[^1];
    }

    public ChildProcess StartWitness(string program, int index, params string[] options) =>
        Start(program, [.. NodeArguments(index), .. options]);

    /// <summary>Starts a witness with today's program unless it runs, and does not wait.</summary>
    /// <param name="index">Which.</param>
    /// <param name="before">What stands before the command: a program that runs it.</param>
    /// <remarks>Under another program, it runs elsewhere, so that the kernel writes no core file into the folder.</remarks>
    public ChildProcess Launch(int index, params string[] before)
    {
        string[] arguments =
            [.. NodeArguments(index), "--cluster", _paths[index] ?? ClusterPath, "--data", DataOf(index), .. _options[index] ?? []];
        return _witnesses[index] ??= before is []
            ? Start(Programs.Bft, arguments)
            : Start("env", [$"--chdir={AppContext.BaseDirectory}", .. before, Programs.Bft, .. arguments]);
    }

    /// <summary>Starts those that do not run, of all four or of some, and waits until each is ready.</summary>
    public Task StartAsync(params int[] some) => Task.WhenAll(AllOr(some).Select(index => Launch(index).Ready));

    /// <summary>Starts all witnesses with today's program and waits until they acknowledge batches.</summary>
    public Task<StatusFrame[]> StartWitnessesAsync() => WhenServingAsync([.. AllOr([]).Select(index => Launch(index))]);

    /// <summary>Sends SIGKILL to all four, or to some, at once.</summary>
    public async Task KillAsync(params int[] some)
    {
        int[] victims = [.. AllOr(some).Where(index => _witnesses[index] is not null)];
        Array.ForEach(victims, index => this[index].Kill());
        foreach (int index in victims)
        {
            await this[index].EndedAsync();
            await this[index].DisposeAsync();
            _started.Remove(this[index]);
            _witnesses[index] = null;
        }
    }

    public async Task<StatusFrame[]> WhenServingAsync(IEnumerable<ChildProcess> running)
    {
        Task<StatusFrame[]> serving = Folder.WhenServingAsync(Timeout);
        await UntilAsync("all witnesses serve", () => serving.IsCompletedSuccessfully || serving.IsFaulted, running);
        return await serving;
    }

    /// <summary>Makes every later <see cref="UntilAsync"/> fail as soon as a task of the test has failed.</summary>
    public T Watch<T>(T work)
        where T : Task
    {
        _watched.Add(work);
        return work;
    }

    /// <summary>Waits for a condition. Fails, with the processes' output, when one of them ends or time runs out.</summary>
    public async Task UntilAsync(string what, Func<bool> condition, IEnumerable<ChildProcess> running)
    {
        while (!condition())
        {
            if (running.FirstOrDefault(process => process.HasExited) is { } ended)
            {
                Assert.Fail($"A process ended while the test waited until {what}: {ended}");
            }

            if (_watched.Find(work => work.IsFaulted) is { } failed)
            {
                Assert.Fail($"A task failed while the test waited until {what}: {failed.Exception}\n{string.Join("\n\n", _started)}");
            }

            if (Timeout.IsCancellationRequested)
            {
                Assert.Fail($"Timed out waiting until {what}.\n{string.Join("\n\n", _started)}");
            }

            await Task.Delay(50, CancellationToken.None);
        }
    }

    public Task<string[]> RunAsync(string program, string[] arguments, int exitCode = 0) =>
        ChildProcess.RunAsync(program, Folder.Root, arguments, Timeout, exitCode);

    public async ValueTask DisposeAsync()
    {
        await _timeout.CancelAsync();

        // A witness that stops by itself leaves its process to the next test.
        ChildProcess[] stopping = [.. _started.Where(process => process.StopsWithInput)];
        foreach (ChildProcess witness in stopping)
        {
            witness.Input.BaseStream.Close();
        }

        await Task.WhenAny(Task.WhenAll(stopping.Select(witness => witness.Ended)), Task.Delay(PooledProcess.StopTime));
        await KillAsync();
        foreach (ChildProcess process in _started)
        {
            await process.DisposeAsync();
        }

        foreach (SmallDisk disk in _disks)
        {
            disk.Dispose();
        }

        _timeout.Dispose();
        Folder.Dispose();
    }

    private static IEnumerable<int> AllOr(int[] some) => some.Length == 0 ? ClusterFolder.Witnesses : some;

    /// <summary>The witness stops cleanly when its standard input closes, so it cannot outlive the test run.</summary>
    private static string[] NodeArguments(int index) => ["node", "--index", $"{index}", "--stop-with-input"];
}
