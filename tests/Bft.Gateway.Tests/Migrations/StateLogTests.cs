using System.Text;
using Bft.Gateway.Migrations;
using Microsoft.Extensions.Logging;

namespace Bft.Gateway.Tests;

public sealed class StateLogTests : IDisposable, ILogger
{
    private readonly string _path = Path.GetTempFileName();
    private int _reports;

    [Fact]
    public void A_file_that_is_cut_anywhere_gives_the_state_of_a_whole_commit_and_is_reported()
    {
        string[] states = ["", "a=1 b=\"x\\ny\"", "b=\"x\\ny\" c]=3"];
        OldStateLog.Commit(_path, [("a", "1"), ("b", "\"x\\ny\"")]);
        long first = new FileInfo(_path).Length;
        OldStateLog.Commit(_path, [("a", null), ("c]", "3")]);
        byte[] whole = File.ReadAllBytes(_path);

        for (int length = 0; length <= whole.Length; length++)
        {
            File.WriteAllBytes(_path, whole[..length]);
            Assert.Equal(states[length == whole.Length ? 2 : length >= first ? 1 : 0], Read());
            Assert.Equal(length != first && length != whole.Length, _reports > 0);
        }
    }

    [Fact]
    public void A_damaged_line_loses_only_its_value_and_is_reported()
    {
        OldStateLog.Commit(_path, [("a", "1"), ("b", "22"), ("c", "3")]);
        File.WriteAllText(_path, File.ReadAllText(_path).Replace(",22]", ",23]", StringComparison.Ordinal));

        Assert.Equal(("a=1 c=3", 1), (Read(), _reports));
    }

    [Fact]
    public void A_value_may_have_any_length()
    {
        string large = $"\"{new string('x', 3 << 20)}\"";
        OldStateLog.Commit(_path, [("a", "1"), ("b", large), ("c", "3")]);

        Assert.Equal($"a=1 b={large} c=3", Read());
    }

    public void Dispose() => File.Delete(_path);

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) => _reports++;

    private string Read()
    {
        _reports = 0;
        return string.Join(
            ' ', StateLog.Read(_path, this).Select(pair => $"{pair.Key}={Encoding.UTF8.GetString(pair.Value)}").Order(StringComparer.Ordinal));
    }
}
