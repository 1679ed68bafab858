using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests;

public sealed class StateFolderTests : IDisposable
{
    private const string FileName = "thing-ca978112ca1bbdcafac231b39a23dc4d.1.json";

    private readonly string _folder = Directory.CreateTempSubdirectory("bft-state-").FullName;
    private readonly CancellationTokenSource _stop = new(TimeSpan.FromMinutes(2));
    private readonly StateFolder _state;

    public StateFolderTests() => _state = new StateFolder(_folder, NullLogger.Instance);

    [Fact]
    public async Task The_newest_state_of_a_key_is_written_and_null_deletes_its_file()
    {
        Task first = new StateFolder.Item(_state, "thing", "a", () => "old").SaveAsync();
        new StateFolder.Item(_state, "thing", "a", () => "new").SaveSoon();
        Task running = Task.Run(() => _state.RunAsync(_stop.Token));

        await first.WaitAsync(_stop.Token);
        Assert.Equal(["new"], Saved());
        Assert.Equal(FileName, Path.GetFileName(Directory.GetFiles(_folder).Single()));

        await new StateFolder.Item(_state, "thing", "a", () => null).SaveAsync().WaitAsync(_stop.Token);
        Assert.Empty(Saved());
        await _stop.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_failed_write_is_reported_and_is_repeated_at_the_stop_at_the_latest()
    {
        string obstacle = Directory.CreateDirectory(Path.Combine(_folder, FileName)).FullName;
        Task running = Task.Run(() => _state.RunAsync(_stop.Token));

        await Assert.ThrowsAsync<IOException>(() => new StateFolder.Item(_state, "thing", "a", () => "kept").SaveAsync().WaitAsync(_stop.Token));
        Directory.Delete(obstacle);
        await _stop.CancelAsync();
        await running;

        Assert.Equal(["kept"], Saved());
    }

    public void Dispose()
    {
        _stop.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private List<string> Saved()
    {
        List<string> saved = [];
        _state.Load<string>("thing", saved.Add);
        return saved;
    }
}
