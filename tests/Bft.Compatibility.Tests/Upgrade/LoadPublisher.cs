namespace Bft.Compatibility.Tests;

/// <summary>Feeds numbered lines to <c>bft publish</c> at a steady rate, and keeps each run's input and receipts.</summary>
internal sealed class LoadPublisher(ProcessCluster cluster, string name)
{
    public const string Topic = "load";

    // Each step is a batch. Many small ones would fill two cores, and a new command could not connect in time.
    private const int LinesPerStep = 100;
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    private readonly List<string> _runs = [];
    private Task _feeding = Task.CompletedTask;
    private volatile bool _isStopping;
    private int _sent;

    public string Name => name;

    public ChildProcess Process { get; private set; } = null!;

    /// <summary>How many lines were written to the program, in all runs.</summary>
    public int Sent => Volatile.Read(ref _sent);

    /// <summary>Each run leaves the files RUN.receipt and RUN.txt in the cluster's folder.</summary>
    public IReadOnlyList<string> Runs => _runs;

    /// <summary>A publisher that was killed goes on with the same identity under a new name, such as "feed.2".</summary>
    public static string IdentityOf(string publisher) => publisher.Split('.')[0];

    public static string Line(string publisher, int number) => $"{publisher} {number} {new string('.', 100)}\n";

    /// <summary>Starts a run that continues the numbers, and the journal, of the run before.</summary>
    public void Start(string program, params string[] options)
    {
        string run = $"{name}-{_runs.Count}";
        _runs.Add(run);
        string[] arguments = ["publish", Topic, "--identity", IdentityOf(name), "--lines", "-", "--receipt", $"{run}.receipt"];
        Process = cluster.Start(program, [.. arguments, "--timeout", "1h", .. options]);
        _isStopping = false;
        _feeding = Task.Run(() => FeedAsync(run));
    }

    /// <summary>Ends the input and waits for exit code 0, which says that every line is certified.</summary>
    public async Task FinishAsync()
    {
        _isStopping = true;
        await _feeding.WaitAsync(cluster.Timeout);
        await Process.FinishAsync(cluster.Timeout);
    }

    public async Task KillAsync()
    {
        _isStopping = true;
        await _feeding.WaitAsync(cluster.Timeout);
        await Process.KillAsync();
    }

    private async Task FeedAsync(string run)
    {
        await using StreamWriter copy = File.CreateText(cluster.Folder.PathOf($"{run}.txt"));
        while (!_isStopping)
        {
            string lines = string.Concat(Enumerable.Range(Sent, LinesPerStep).Select(number => Line(name, number)));
            await copy.WriteAsync(lines);
            await Process.Input.WriteAsync(lines);
            Interlocked.Add(ref _sent, LinesPerStep);
            await Task.Delay(Step, cluster.Timeout);
        }
    }
}
