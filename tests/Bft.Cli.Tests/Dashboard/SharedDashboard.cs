using System.Text;
using System.Text.Json.Nodes;
using Bft.Cli.Tests.Support;
using PuppeteerSharp;

namespace Bft.Cli.Tests.Dashboard;

/// <summary>The cluster, dashboard and browser that the tests of the pages share. Each starts when a test first needs it.</summary>
public sealed class SharedDashboard : IAsyncLifetime
{
    public const string Html = "<img src=x onerror=\"window.hacked=1\"><script>window.hacked=1</script>&amp;'";

    /// <summary>The name of a topic and of an AMQP queue, with all that has a meaning in an address or in HTML.</summary>
    public const string Odd = $"../a b#c?d=%2F+@{Html}";

    /// <summary>The topic "long" has these, which are more than one step of a search reads.</summary>
    public const int LongMessages = 12_001;

    private Task<ServedDashboard>? _served;
    private Task<IBrowser>? _browser;
    private BftProcess? _member;

    public TestCluster Cluster { get; } = new();

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        if (_browser is { IsCompletedSuccessfully: true })
        {
            await (await _browser).CloseAsync();
        }

        if (_served is { IsCompletedSuccessfully: true })
        {
            (await _served).Dispose();
        }

        _member?.Dispose();
        Cluster.Dispose();
    }

    internal async Task<Uri> AddressAsync() => (await (_served ??= ServeAsync())).Address;

    internal Task<IBrowser> BrowserAsync() => _browser ??= Chromium.StartAsync(Cluster["browser"]);

    internal async Task<Tab> OpenAsync(string fragment, int width = Tab.Desktop)
    {
        Task<IBrowser> browser = BrowserAsync();
        Uri address = await AddressAsync();
        return await Tab.OpenAsync(await browser, address, fragment, width);
    }

    private async Task<ServedDashboard> ServeAsync()
    {
        await File.AppendAllTextAsync(Cluster.Yaml, "  group/mill: {publish: [client], read: ['*']}\n");
        await Cluster.StartAsync(0, 1, 2, 3);
        await Task.WhenAll(FillOddAsync(), FillLongAsync(), FillGroupAsync(), FillOwnAsync());
        return await ServedDashboard.StartAsync("dashboard", "--cluster", Cluster.Yaml);
    }

    private async Task FillOddAsync()
    {
        await Cluster.OkAsync(
            "publish", Odd, $"p{Html}", "--subject", $"s{Html}", "--key", $"k{Html}", "--header", $"h={Html}", "--id", "id-17");
        await Cluster.OkAsync("subscribe", Odd, "--cursor", $"c{Html}", "--until-end");
    }

    private async Task FillLongAsync()
    {
        await Cluster.OkAsync("publish", "long", $"{new string('x', 3000)} the oldest Needle");
        string lines = string.Concat(Enumerable.Range(1, LongMessages - 1).Select(line => $"hay {line}\n"));
        await Cluster.OkAsync("publish", "long", "--lines", Cluster.Write("lines", Encoding.UTF8.GetBytes(lines)));
    }

    private async Task FillGroupAsync()
    {
        await Cluster.OkAsync("publish", "jobs<b>", Html);
        await Cluster.OkAsync("publish", "jobs<b>", "later", "--delay", "1h");
        _member = BftProcess.Start("consume", "jobs<b>", "-g", "mill", "--max-deliver", "1", "--exec", "false", "-c", Cluster.Yaml);
    }

    private async Task FillOwnAsync()
    {
        string report = $$"""
            {"time":"2020-01-01T00:00:00Z","running":false,"omitted":0,
             "queues":[{"vhost":"/","name":{{JsonValue.Create(Odd).ToJsonString()}},"durable":true,"ready":1200,"unacked":3,"consumers":2}]}
            """;
        await Cluster.OkAsync("publish", "gateway-status/client", report);
        await Cluster.OkAsync("publish", "inbox/client", "hello");
    }
}
