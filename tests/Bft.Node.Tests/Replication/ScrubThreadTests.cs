using System.Diagnostics;
using System.Globalization;
using System.Text;
using Bft.Node.Tests.Store;
using Bft.Node.Tests.Support;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;
using Bft.Sim;

namespace Bft.Node.Tests.Replication;

public sealed class ScrubThreadTests : IDisposable
{
    private static readonly TimeSpan Day = TimeSpan.FromDays(1);
    private readonly TestCluster _cluster = new();
    private readonly string _place = Path.GetTempFileName();
    private readonly SimulatedDisk _disk = new();
    private readonly CoreMailbox _core = new();
    private readonly TestStream _stream;
    private readonly StoringWitness _witness;

    public ScrubThreadTests()
    {
        _stream = _cluster.Stream();
        _witness = new StoringWitness(_cluster, _disk); // a file for each commit
        for (int i = 0; i < 6; i++)
        {
            Store($"body {i}");
        }
    }

    public void Dispose()
    {
        _witness.Dispose();
        _cluster.Dispose();
        File.Delete(_place);
    }

    /// <summary>Else a witness that starts anew each day would read the same part each time, and the rest never.</summary>
    [Fact]
    public async Task W8_a_round_goes_on_where_the_last_process_stopped()
    {
        long read = Damage("body 1");
        Damage("body 4");
        await File.WriteAllTextAsync(_place, $"{read} {DateTimeOffset.UtcNow.ToUnixTimeMilliseconds()}");

        await FindAsync(bytesPerSecond: 1 << 30, Day);

        Assert.True(_witness.Store.Damages.Contains(new DamagedPart(_stream.Id, new Sequence(4))));
        Assert.False(_witness.Store.Damages.Contains(new DamagedPart(_stream.Id, new Sequence(1))));
    }

    [Fact]
    public async Task W8_after_a_round_the_next_process_begins_at_the_first_file_and_knows_when_the_last_round_began()
    {
        long begun = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - 1;
        await File.WriteAllTextAsync(_place, $"1 {begun}");
        using CancellationTokenSource stop = new();
        Task running = New(bytesPerSecond: 1 << 30, Day).RunAsync(stop.Token);

        using CancellationTokenSource deadline = new(LocalCluster.Patience);
        while (await File.ReadAllTextAsync(_place, deadline.Token) != $"0 {begun}")
        {
            await Task.Delay(1, deadline.Token);
        }

        await stop.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);
    }

    [Fact]
    public async Task The_disk_is_read_no_faster_than_it_may_be()
    {
        const int Length = 3500;
        Store(new string('x', Length));
        Store(new string('y', Length));
        Damage("yy");
        long begun = Stopwatch.GetTimestamp();

        await FindAsync(bytesPerSecond: 4 * Length, Day);

        Assert.InRange(Stopwatch.GetElapsedTime(begun).TotalSeconds, 0.5, double.MaxValue);
    }

    [Fact]
    public async Task A_round_begins_no_sooner_than_an_interval_after_the_last_one()
    {
        TimeSpan interval = TimeSpan.FromMilliseconds(700);
        Damage("body 1");
        long begun = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
        await File.WriteAllTextAsync(_place, $"0 {begun}");

        await FindAsync(bytesPerSecond: 1 << 30, interval);

        Assert.InRange(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() - begun, (long)interval.TotalMilliseconds, long.MaxValue);
    }

    [Fact]
    public async Task At_a_rate_of_0_nothing_is_read()
    {
        Damage("body 1");

        await New(bytesPerSecond: 0, Day).RunAsync(CancellationToken.None).WaitAsync(LocalCluster.Patience);

        Assert.True(_core.IsEmpty);
        Assert.False(_witness.Store.Damages.Contains(new DamagedPart(_stream.Id, new Sequence(1))));
    }

    private void Store(string body)
    {
        VerifiedBatch batch = _stream.Append(body);
        _witness.OnBatch(batch);
        _witness.Certify(_cluster, batch, batch.Sequence.Value);
    }

    /// <summary>Scrubs until damage is found.</summary>
    private async Task FindAsync(long bytesPerSecond, TimeSpan interval)
    {
        using CancellationTokenSource stop = new();
        Task running = New(bytesPerSecond, interval).RunAsync(stop.Token);
        List<CoreInput> inputs = [];
        _core.Take(ref inputs, (int)LocalCluster.Patience.TotalMilliseconds, out _);
        Assert.NotEmpty(inputs);
        await stop.CancelAsync();
        await running.WaitAsync(LocalCluster.Patience);
    }

    private ScrubThread New(long bytesPerSecond, TimeSpan interval) =>
        new(_disk, _witness.Journal.Journal, _witness.Store, _core, _place, bytesPerSecond, interval, TimeProvider.System);

    /// <returns>The number of the file that holds the text.</returns>
    private long Damage(string text)
    {
        byte[] wanted = Encoding.ASCII.GetBytes(text);
        string name = _disk.List().First(file => _disk[file].AsSpan().IndexOf(wanted) >= 0);
        byte[] bytes = _disk[name];
        bytes[bytes.AsSpan().IndexOf(wanted)] ^= 1;
        _disk[name] = bytes;
        return long.Parse(Path.GetFileNameWithoutExtension(name), CultureInfo.InvariantCulture);
    }
}
