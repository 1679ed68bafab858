using System.Diagnostics;
using System.Net;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using Bft.Style.Tests;
using PuppeteerSharp;

namespace Bft.Cli.Tests.Dashboard;

/// <summary>Drives the page in headless Chromium. With BFT_SCREENSHOTS set to a folder, it saves what it sees there.</summary>
[Collection(nameof(DashboardTests))]
[CollectionDefinition(nameof(DashboardTests), DisableParallelization = true)]
public sealed class DashboardTests : IAsyncLifetime
{
    private const string Html = "<img src=x onerror=\"window.hacked=1\"><script>window.hacked=1</script>&amp;'";

    private readonly TestCluster _cluster = new();
    private readonly List<string> _problems = [];
    private BftProcess? _server;
    private IBrowser? _browser;
    private IPage _page = null!;
    private Uri _address = null!;

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await (_browser?.CloseAsync() ?? Task.CompletedTask);
        _server?.Dispose();
        _cluster.Dispose();
    }

    [ProgramFact("chromium")]
    public async Task A_killed_witness_shows_within_five_seconds()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await OpenAsync("dashboard", "--cluster", _cluster.Yaml);
        await SeeAsync("#tolerance", "4 of 4 are serving. 1 more may fail.");

        Stopwatch since = Stopwatch.StartNew();
        Process.GetProcessById(_cluster.Witness(2).Id).Kill();
        await SeeAsync("#witness-list [data-state=down]", "Witness 2");
        Assert.InRange(since.Elapsed.TotalSeconds, 0, 5);
        await SeeAsync("#tolerance", "No more may fail.");

        Process.GetProcessById(_cluster.Witness(0).Id).Kill();
        await SeeAsync("#tolerance", "There is no quorum");
        await SeeAsync("#topics-note", "Only 2 of 4 witnesses answered");
        await SaveAsync("no-quorum");
    }

    [ProgramFact("chromium")]
    public async Task Html_from_users_stays_text_and_a_changed_receipt_is_rejected()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("publish", $"t{Html}", $"p{Html}", "--subject", $"s{Html}", "--key", $"k{Html}", "--header", $"h={Html}");
        await _cluster.OkAsync("subscribe", $"t{Html}", "--cursor", $"c{Html}", "--until-end");
        await OpenAsync("dashboard", "--cluster", _cluster.Yaml);

        await SeeAsync("#topic-rows", $"cursor c{Html}: up to date");
        await SeeAsync("#topic-rows a", $"t{Html}");
        await _page.ClickAsync("#topic-rows a");
        foreach (string text in (string[])[$"p{Html}", $"s{Html}", $"k{Html}", $"h: {Html}", "✓ witness"])
        {
            await SeeAsync("#message-list dl", text);
        }

        await _page.ClickAsync("#message-list summary");
        using HttpClient http = new();
        byte[] receipt = await http.GetByteArrayAsync(await _page.EvaluateExpressionAsync<string>("document.querySelector('a[download]').href"));
        await _cluster.OkAsync("verify", _cluster.Write("good.receipt", receipt));
        await (await _page.QuerySelectorAsync("#file")).UploadFileAsync(_cluster["good.receipt"]);
        await SeeAsync("#verdict .good", "good.receipt is valid");
        await SeeAsync("#verdict", $"p{Html}");

        receipt[receipt.AsSpan().IndexOf("p<img"u8)] = (byte)'q';
        await _page.EvaluateFunctionAsync(
            """
            bytes => {
              const dataTransfer = new DataTransfer();
              dataTransfer.items.add(new File([new Uint8Array(bytes)], "<b>changed</b>"));
              document.querySelector("#drop").dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
            }
            """,
            receipt.Select(one => (int)one).ToArray());
        await SeeAsync("#verdict .bad", "<b>changed</b> is rejected");

        Assert.True(await _page.EvaluateExpressionAsync<bool>("!window.hacked && !document.querySelector('main img, main script')"));
        await SaveAsync("html");
        await _page.SetViewportAsync(new ViewPortOptions { Width = 360, Height = 740 });
        await _page.EmulateMediaFeaturesAsync([new MediaFeatureValue { MediaFeature = MediaFeature.PrefersColorScheme, Value = "dark" }]);
        Assert.True(await _page.EvaluateExpressionAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        Assert.Equal("rgb(18, 21, 27)", await _page.EvaluateExpressionAsync<string>("getComputedStyle(document.body).backgroundColor"));
        await SaveAsync("narrow-dark");
        Assert.Empty(_problems);
    }

    [ProgramFact("chromium")]
    public async Task A_group_shows_its_jobs_members_and_dead_letters_as_text()
    {
        await File.AppendAllTextAsync(_cluster.Yaml, "  group/mill: {publish: [client], read: ['*']}\n");
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("publish", "jobs<b>", Html);
        await _cluster.OkAsync("publish", "jobs<b>", "later", "--delay", "1h");
        using BftProcess member = BftProcess.Start("consume", "jobs<b>", "-g", "mill", "--max-deliver", "1", "--exec", "false", "-c", _cluster.Yaml);
        await OpenAsync("dashboard", "--cluster", _cluster.Yaml);

        await SeeAsync("#group-rows button", "1");
        await SeeAsync("#group-rows", "client: idle");
        await SeeAsync("#topic-rows", "group mill: 1 behind");
        await _page.EvaluateExpressionAsync("document.querySelector('#group-rows button').click()");
        await SeeAsync("#dead-rows", $"jobs<b>client1{Html[..32]}…The command exited with code 1.");

        Assert.True(await _page.EvaluateExpressionAsync<bool>("!window.hacked && !document.querySelector('#groups img, #groups b')"));
        await SaveAsync("groups");
        await _page.SetViewportAsync(new ViewPortOptions { Width = 360, Height = 740 });
        Assert.True(await _page.EvaluateExpressionAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        await SaveAsync("groups-narrow");
        Assert.Empty(_problems);
    }

    [ProgramFact("chromium")]
    public async Task A_change_of_the_directory_shows_as_text_without_a_reload()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await OpenAsync("dashboard", "--cluster", _cluster.Yaml);

        await _cluster.OkAsync("client", "add", "alice");
        await _cluster.OkAsync("topic", "add", "t<img src=x onerror=hacked=1>t", "--publish", "alice", "--read", "client");

        await SeeAsync("#client-rows", "alice");
        await SeeAsync("#right-rows", "t<img src=x onerror=hacked=1>t");
        await SeeAsync("#history-rows", "t<img src=x onerror=hacked=1>t");
        Assert.True(await _page.EvaluateExpressionAsync<bool>("!window.hacked && !document.querySelector('main img')"));
        Assert.Empty(_problems);
    }

    [ProgramFact("chromium")]
    [Trait("Category", "Long")]
    public async Task The_demo_has_load_readers_and_evidence_and_cleans_up()
    {
        await OpenAsync("demo", "--dashboard");

        await SeeAsync("#rate", "per second");
        await SeeAsync("#latency", " ms");
        await SeeAsync("#topic-rows", "cursor ledger");
        await SeeAsync("#evidence", "Publisher mallory signed two different batches");
        await SeeAsync("#tolerance.bad", "publisher mallory");
        Assert.Equal(2, await _page.EvaluateExpressionAsync<int>("document.querySelector('.sides .differs').querySelectorAll('td').length"));
        Assert.Empty(_problems);

        _server!.Interrupt();
        BftResult end = await _server.EndAsync();
        Assert.True(end.ExitCode == 0, end.ToString());
        Assert.False(File.Exists(Regex.Match(end.Output, @"BFT_CLUSTER=(\S+)").Groups[1].Value));
        await _page.WaitForSelectorAsync("#offline", new WaitForSelectorOptions { Visible = true });
    }

    [Theory]
    [InlineData("Host", "localhost:9", HttpStatusCode.OK)]
    [InlineData("Host", "rebound.example", HttpStatusCode.Forbidden)]
    [InlineData("Origin", "http://other.example", HttpStatusCode.Forbidden)]
    [InlineData("Origin", "http://127.0.0.1:9", HttpStatusCode.Forbidden)]
    [InlineData("Sec-Fetch-Site", "cross-site", HttpStatusCode.Forbidden)]
    public async Task Only_its_own_page_is_answered(string header, string value, HttpStatusCode expected)
    {
        await ServeAsync("dashboard", "--cluster", _cluster.Yaml);
        using HttpClient http = new();
        http.DefaultRequestHeaders.Add(header, value);

        using HttpResponseMessage response = await http.GetAsync(new Uri(_address, "api/status"));

        Assert.Equal(expected, response.StatusCode);
    }

    [ProgramFact("node", "npm")]
    public async Task The_page_passes_the_linter_and_the_type_checker()
    {
        BftResult result = await BftProcess.ShellAsync(
            "cp -r \"$SOURCE\" \"$COPY\" && cd \"$COPY\" && npm ci --ignore-scripts --no-audit --no-fund && npm run check",
            ("SOURCE", Path.Combine(Repository.Root, "src", "Bft.Cli", "Dashboard")), ("COPY", _cluster["page"]));

        Assert.True(result.ExitCode == 0, result.ToString());
    }

    private async Task ServeAsync(params string[] command)
    {
        _server = BftProcess.Start([.. command, "--port", "0"]);
        await _server.SeenAsync("Ctrl-C");
        await _server.SeenAsync("The dashboard is at");
        _address = new Uri(Regex.Match(_server.Written(), @"http://\S+").Value);
    }

    private async Task OpenAsync(params string[] command)
    {
        await ServeAsync(command);
        _browser = await Chromium.StartAsync(_cluster["browser"]);
        _page = await _browser.NewPageAsync();
        await _page.SetViewportAsync(new ViewPortOptions { Width = 1280, Height = 900 });
        _page.PageError += (_, error) => _problems.Add(error.Message);
        _page.Request += (_, sent) =>
        {
            if (!_address.IsBaseOf(new Uri(sent.Request.Url)))
            {
                _problems.Add($"The page asked for {sent.Request.Url}.");
            }
        };
        await _page.GoToAsync(_address.ToString());
    }

    private Task<IJSHandle> SeeAsync(string selector, string text) => _page.WaitForFunctionAsync(
        "(selector, text) => document.querySelector(selector)?.textContent.includes(text)",
        new WaitForFunctionOptions { Timeout = 60_000, PollingInterval = 50 }, selector, text);

    private Task SaveAsync(string name) => Environment.GetEnvironmentVariable("BFT_SCREENSHOTS") is { } folder
        ? _page.ScreenshotAsync(Path.Combine(folder, name + ".png"), new ScreenshotOptions { FullPage = true })
        : Task.CompletedTask;
}
