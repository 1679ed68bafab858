using Microsoft.Extensions.Logging.Abstractions;

namespace Bft.Gateway.Tests;

public sealed class StateStoreTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("bft-state-").FullName;

    private string FilePath => Path.Combine(_folder, StateLog.Name);

    [Fact]
    public void A_file_that_is_cut_anywhere_gives_the_state_of_a_whole_commit_and_takes_more()
    {
        string[] states = ["", "a=1 b=\"x\\ny\"", "b=\"x\\ny\" c]=3"];
        Commit(("a", 1), ("b", "x\ny"));
        long first = new FileInfo(FilePath).Length;
        Commit(("a", null), ("c]", 3));
        byte[] whole = File.ReadAllBytes(FilePath);

        for (int length = 0; length <= whole.Length; length++)
        {
            File.WriteAllBytes(FilePath, whole[..length]);
            string expected = states[length == whole.Length ? 2 : length >= first ? 1 : 0];
            Assert.Equal(expected, Read());
            Assert.Equal(length != first && length != whole.Length, IsReported());
            Commit(("z", 9));
            Assert.Equal($"{expected} z=9".Trim(), Read());
        }
    }

    [Fact]
    public void A_damaged_line_loses_only_its_value_and_leaves_a_copy()
    {
        Commit(("k/a", 1), ("k/b", 22), ("k/c", 3));
        File.WriteAllText(FilePath, File.ReadAllText(FilePath).Replace(",22]", ",23]", StringComparison.Ordinal));
        List<int> values = [];

        using (FileStore store = new(_folder, new StateLock(), NullLogger.Instance))
        {
            store.Load<int>("k", (_, value) => values.Add(value));
        }

        Assert.Equal([1, 3], values.Order());
        Assert.Contains(",23]", File.ReadAllText($"{FilePath}.damaged"), StringComparison.Ordinal);
    }

    [Fact]
    public void Compaction_keeps_only_the_present_values_however_long_they_are()
    {
        string large = new('x', 3 << 20);
        using (StateLog log = new(_folder))
        {
            log.Commit([new("a", large), new("gone", large)]);
            log.Commit([new("a", $"{large}!"), new("gone", null)]);
            Assert.True(log.IsBloated);
            log.Compact();
            log.Commit([new("b", 2)]);
        }

        Assert.Equal($"a=\"{large}!\" b=2", Read());
        Assert.InRange(new FileInfo(FilePath).Length, large.Length, large.Length + 100);
    }

    [Fact]
    public async Task A_failed_commit_is_reported_and_is_repeated_with_newer_values_on_top()
    {
        using CancellationTokenSource stop = new(TimeSpan.FromMinutes(2));
        StateLock stateLock = new();
        using FileStore store = new(_folder, stateLock, NullLogger.Instance);
        Directory.CreateDirectory(FilePath);
        Task running = Task.Run(() => store.RunAsync(TimeProvider.System, stop.Token));

        await Assert.ThrowsAsync<IOException>(() => SaveAsync(("a", 1), ("b", 1)));
        Assert.NotNull(store.Failure);
        Directory.Delete(FilePath);
        await SaveAsync(("b", 2)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        await stop.CancelAsync();
        await running;

        Assert.Equal(("k/a=1 k/b=2", null), (Read(), store.Failure));

        Task SaveAsync(params (string Key, int Value)[] values) => stateLock.Locked(() =>
        {
            Array.ForEach(values, one => store.Put("k", one.Key, one.Value));
            return store.SaveAsync();
        });
    }

    [Fact]
    public void A_change_without_the_lock_is_refused()
    {
        using FileStore store = new(_folder, new StateLock(), NullLogger.Instance);

        Assert.Throws<InvalidOperationException>(() => store.Put("k", "a", true));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    private void Commit(params (string Key, object? Value)[] changes)
    {
        using StateLog log = new(_folder);
        log.Read();
        log.Commit(changes.Select(change => KeyValuePair.Create(change.Key, change.Value)));
    }

    private bool IsReported()
    {
        using StateLog log = new(_folder);
        log.Read();
        return log.DamagedLines > 0 || log.UncommittedBytes > 0;
    }

    private string Read()
    {
        using StateLog log = new(_folder);
        return string.Join(' ', log.Read().Select(pair => $"{pair.Key}={System.Text.Encoding.UTF8.GetString(pair.Value.Span)}").Order(StringComparer.Ordinal));
    }
}
