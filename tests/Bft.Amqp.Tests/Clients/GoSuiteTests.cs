using System.Text.Json;
using System.Text.RegularExpressions;

namespace Bft.Amqp.Tests.Clients;

/// <summary>Runs the integration tests that come with Debian's package of RabbitMQ's Go client.</summary>
public sealed partial class GoSuiteTests(Brokers brokers, ITestOutputHelper output) : ClientTests(brokers)
{
    private const string GoPath = "/usr/share/gocode";
    private const string Package = "github.com/rabbitmq/amqp091-go";
    private const string Sources = $"{GoPath}/src/{Package}";
    private const string MainFile = $"{Sources}/integration_test.go";

    /// <summary>This test opens 80,000 channels, so only the long run has it.</summary>
    private const string SlowTest = "TestChannelCounterShouldNotPanicIssue136";

    /// <summary>The tests that RabbitMQ passes and the gateway does not.</summary>
    private static readonly string[] Misses = [];

    private readonly string _folder = Directory.CreateTempSubdirectory("bft-go-").FullName;

    [RabbitFact("go", MainFile, $"{GoPath}/src/go.uber.org/goleak/leaks.go")]
    public async Task The_gateway_passes_each_test_of_the_Go_client_that_RabbitMQ_passes()
    {
        string[] tests = [.. IntegrationTests().Where(test => TestRun.IsLong || test != SlowTest)];
        Task<string> rabbit = AddressOfAsync(Target.RabbitMQ), gateway = AddressOfAsync(Target.Gateway);
        await Task.WhenAll(rabbit, gateway, CompileAsync());

        // The brokers take turns, because some tests allow a delivery only 200 ms.
        Dictionary<string, string> rabbitFailures = await FailuresAsync(tests, await rabbit);
        Dictionary<string, string> gatewayFailures = await FailuresAsync(tests, await gateway);

        output.WriteLine($"Of {tests.Length} tests, RabbitMQ passed {tests.Length - rabbitFailures.Count}, "
            + $"and the gateway passed {tests.Length - gatewayFailures.Count}.");
        Assert.True(tests.Length - rabbitFailures.Count >= 60, string.Join("\n\n", rabbitFailures.Values));
        string[] missed = [.. gatewayFailures.Keys.Except(rabbitFailures.Keys)];
        Assert.True(
            missed.ToHashSet().SetEquals(Misses),
            $"The gateway missed [{string.Join(", ", missed)}], and should miss [{string.Join(", ", Misses)}].\n"
                + string.Join("\n\n", missed.Select(test => gatewayFailures[test])));
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>These tests connect only to AMQP_URL. The package's examples name other hosts, and never run.</summary>
    private static IEnumerable<string> IntegrationTests() => Directory.GetFiles(Sources, "*_test.go")
        .Order(StringComparer.Ordinal)
        .Select(File.ReadAllText)
        .Where(source => source.Contains("//go:build integration", StringComparison.Ordinal))
        .SelectMany(source => TestFunction().Matches(source).Select(match => match.Groups["name"].Value));

    private async Task CompileAsync()
    {
        // Three tests check nothing unless the server calls itself RabbitMQ, so the compiler gets a copy without that.
        string copy = Path.Combine(_folder, "any_server.go");
        string source = await File.ReadAllTextAsync(MainFile);

        // The default run shares its machine with other tests, so it extends the deadlines that end in a failure.
        source = TestRun.IsLong ? source : FailingDeadline().Replace(source, "time.After(20 * time.Second)");
        await File.WriteAllTextAsync(copy, source.Replace("== \"RabbitMQ\"", "!= \"\"", StringComparison.Ordinal));
        await File.WriteAllTextAsync(
            Path.Combine(_folder, "overlay.json"),
            JsonSerializer.Serialize(new { Replace = new Dictionary<string, string> { [MainFile] = copy } }));
        await ChildProcess.RunAsync("env", _folder,
        [
            $"GOPATH={GoPath}", $"GOCACHE={_folder}/cache", "GO111MODULE=off", "GOFLAGS=", "GOPROXY=off", "GOENV=off",
            "go", "test", "-c", "-vet=off", "-tags=integration", "-overlay=overlay.json", "-o=suite", Package,
        ], ProcessCluster.Deadline);
    }

    /// <summary>Returns the output of each test that fails, by its name.</summary>
    private async Task<Dictionary<string, string>> FailuresAsync(string[] tests, string address)
    {
        Dictionary<string, string> failures = [];
        foreach (string test in tests)
        {
            if (await FailureAsync(test, address) is { } failure)
            {
                failures[test] = failure;
            }
        }

        return failures;
    }

    /// <summary>Each test has a process of its own, so that a panic or a hang ends no other.</summary>
    private async Task<string?> FailureAsync(string test, string address, int attempt = 1)
    {
        string timeout = test == SlowTest ? "10m" : "30s";
        await using ChildProcess run = new("env", _folder,
            [$"AMQP_URL={address}", "./suite", "-test.v", $"-test.timeout={timeout}", $"-test.run=^{test}$"]);
        await run.FinishAsync(CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (run.CountOf($"--- PASS: {test} ") == 1)
        {
            return null;
        }

        // A busy machine can miss the tests' short deadlines. Any other failure counts at once.
        if (attempt < 3 && MissedDeadline().IsMatch(run.Log))
        {
            output.WriteLine($"{test} missed a deadline at {address}, and runs again.");
            return await FailureAsync(test, address, attempt + 1);
        }

        return run.ToString();
    }

    [GeneratedRegex(@"time\.After\([^()]*\)(?=:\s*t\.(?:Fatal|Error))")]
    private static partial Regex FailingDeadline();

    [GeneratedRegex("Timeout (on|waiting)|close: timeout|timed out after 1s|with(in)? 200ms")]
    private static partial Regex MissedDeadline();

    [GeneratedRegex(@"^func (?<name>Test\w+)\(\w+ \*testing\.T\)", RegexOptions.Multiline)]
    private static partial Regex TestFunction();
}
