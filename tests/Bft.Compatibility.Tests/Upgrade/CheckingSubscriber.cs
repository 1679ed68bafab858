using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json;

namespace Bft.Compatibility.Tests;

/// <summary>Runs <c>bft subscribe</c> and checks that each publisher's lines arrive once and in order.</summary>
internal sealed class CheckingSubscriber(ProcessCluster cluster, string cursor)
{
    private readonly ConcurrentDictionary<string, int> _next = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, bool> _streams = new(StringComparer.Ordinal);
    private volatile string? _problem;
    private volatile bool _isKilled;

    public ChildProcess Process { get; private set; } = null!;

    public int StreamCount => _streams.Count;

    public int Repeats { get; private set; }

    /// <summary>How many different lines of a publisher have arrived. Fails once any line broke a rule.</summary>
    public int ReceivedFrom(string publisher)
    {
        Assert.True(_problem is null, $"Subscriber '{cursor}': {_problem}");
        return _next.GetValueOrDefault(publisher);
    }

    public void Start(string program)
    {
        _isKilled = false;
        string[] arguments = ["subscribe", LoadPublisher.Topic, "--identity", "client", "--cursor", cursor];
        Process = cluster.Start(program, [.. arguments, "--json", "--timeout", "1h"], line => _problem ??= Check(line));
    }

    public Task KillAsync()
    {
        _isKilled = true;
        return Process.KillAsync();
    }

    /// <summary>Returns what is wrong with a line of output, or null.</summary>
    private string? Check(string line)
    {
        try
        {
            JsonElement json = JsonSerializer.Deserialize<JsonElement>(line);
            return json.Text("event") == "message" ? CheckMessage(json) : $"unexpected event: {line}";
        }
        catch (JsonException) when (_isKilled)
        {
            return null; // The kill cut the last line short.
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // An exception on the thread that reads the output would end the whole test run.
            return $"{error.Message} in {line}";
        }
    }

    private string? CheckMessage(JsonElement json)
    {
        string payload = json.Text("payload")!;
        string publisher = payload.Split(' ')[0];
        int number = int.Parse(payload.Split(' ')[1], CultureInfo.InvariantCulture);
        int expected = _next.GetValueOrDefault(publisher);
        bool isMarked = json.GetProperty("redelivery").GetBoolean() || json.GetProperty("possibleRepeat").GetBoolean();
        _streams.TryAdd(json.Text("stream")!, true);
        if (payload != LoadPublisher.Line(publisher, number) || json.Text("name") != LoadPublisher.IdentityOf(publisher))
        {
            return $"a payload was changed: {json}";
        }

        if (number == expected)
        {
            _next[publisher] = expected + 1;
            return null;
        }

        Repeats++;
        return number > expected ? $"line {expected} is lost or out of order: {json}"
            : isMarked ? null
            : $"a line came twice without a mark: {json}";
    }
}
