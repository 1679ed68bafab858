using System.Net;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;
using PuppeteerSharp;
using static Bft.Cli.Tests.Dashboard.SharedDashboard;

namespace Bft.Cli.Tests.Dashboard;

/// <summary>Drives the pages in headless Chromium.</summary>
[Collection(nameof(DashboardTests))]
[CollectionDefinition(nameof(DashboardTests), DisableParallelization = true)]
public sealed class DashboardTests(SharedDashboard shared) : IClassFixture<SharedDashboard>
{
    private static readonly string OddTopic = $"topic={Uri.EscapeDataString(Odd)}";

    [ProgramTheory("chromium")]
    [InlineData(Tab.Desktop)]
    [InlineData(Tab.Phone)]
    public async Task Links_lead_to_every_page_and_each_fits_the_width(int width)
    {
        await using Tab tab = await shared.OpenAsync("", width);
        await tab.SeeAsync("#tolerance", "4 of 4 are serving. 1 more may fail.");
        await tab.SeeAsync("#topic-rows", $"cursor c{Html}: up to date");
        await tab.SeeAsync("#topic-rows", "group mill: 1 behind");
        await tab.SeeAsync("#topics .claim", "witnesses' claims");
        await tab.CheckAsync("Overview", "overview");

        await tab.FollowAsync("#topic-rows", Odd);
        foreach (string text in (string[])[$"p{Html}", $"s{Html}", $"k{Html}", $"h: {Html}", "id-17", "✓ witness"])
        {
            await tab.SeeAsync("#message-list dl", text);
        }

        await tab.SeeAsync("#messages .verified", "verified here");
        await tab.SeeAsync("#figures", $"cursor c{Html}");
        await tab.SeeAsync("#rights", "Keeps");
        await tab.Page.ClickAsync("#message-list summary");
        await tab.CheckAsync($"Topic {Odd}", "topic");

        await tab.FollowAsync("#streams", "client");
        await tab.SeeAsync("#mailbox", "inbox/clientMessages1");
        await tab.SeeAsync("#rights", "group/millyesyes");
        await tab.CheckAsync("Client client", "client");

        await tab.FollowAsync("#groups", "mill");
        await tab.SeeAsync("#members", "clientjobs<b>idle");
        await tab.SeeAsync("#dead-rows", $"jobs<b>client1{Html[..32]}…The command exited with code 1.");
        await tab.CheckAsync("Consumer group mill", "group");

        await tab.FollowAsync("nav", "Queues");
        await tab.SeeAsync("#group-rows", "client: idle");
        await tab.SeeAsync("#amqp", "The gateway 'client' stopped");
        await tab.CheckAsync("Queues", "queues");

        await tab.FollowAsync("#amqp-rows", Odd);
        await tab.SeeAsync("#figures", "Ready1,200");
        await tab.SeeAsync("#figures .claim", "gateways' claims");
        await tab.CheckAsync($"AMQP queue {Odd}", "queue");

        await tab.FollowAsync("nav", "Witnesses");
        await tab.SeeAsync("#ring", "Witness 3");
        await tab.SeeAsync("#latency", "Mean time to certify");
        await tab.CheckAsync("Witnesses", "witnesses");

        await tab.FollowAsync("nav", "Clients");
        await tab.SeeAsync("#clients a", "client");
        await tab.CheckAsync("Clients", "clients");

        await tab.FollowAsync("nav", "Proofs");
        await tab.SeeAsync("#evidence", "with 0 proven faults");
        await tab.Page.EmulateMediaFeaturesAsync([new MediaFeatureValue { MediaFeature = MediaFeature.PrefersColorScheme, Value = "dark" }]);
        Assert.Equal("rgb(18, 21, 27)", await tab.Page.EvaluateExpressionAsync<string>("getComputedStyle(document.body).backgroundColor"));
        await tab.CheckAsync("Proofs", "proofs-dark");
    }

    [ProgramFact("chromium")]
    public async Task A_page_that_was_left_asks_no_more()
    {
        await using Tab tab = await shared.OpenAsync("");
        await tab.SeeAsync("#topic-rows", "long");

        // The overview would ask for the status several times before the clients are refreshed once.
        string[] routes = await tab.Page.EvaluateFunctionAsync<string[]>(
            """
            () => new Promise(resolve => {
              const routes = [];
              const fetch = window.fetch;
              window.fetch = (url, request) => {
                if (document.title.startsWith("Clients") && routes.push(url.split("?")[0]) === 3) {
                  resolve([...routes]);
                }
                return fetch(url, request);
              };
              location.hash = "page=clients";
            })
            """);

        Assert.Equal(["api/directory", "api/status", "api/directory"], routes);
    }

    [ProgramFact("chromium")]
    public async Task Own_topics_are_hidden_until_the_switch_shows_them()
    {
        await using Tab tab = await shared.OpenAsync("prefix=inbox/");
        await tab.SeeAsync("#own-count", "(1 hidden)");
        Assert.Empty(await tab.TextAsync("#topic-rows"));

        await tab.Page.FocusAsync("#own");
        await tab.Page.Keyboard.PressAsync("Space");
        await tab.SeeAsync("#topic-rows", "inbox/client");
        await tab.Page.ReloadAsync();
        await tab.SeeAsync("#own-count", "(1 shown)");
        await tab.RunAsync("history.back()");
        await tab.SeeAsync("#own-count", "(1 hidden)");

        // Without the new parameter, the route lists them as it always has.
        using HttpClient http = new();
        Assert.Contains("inbox/client", await http.GetStringAsync(new Uri(await shared.AddressAsync(), "api/topics")), StringComparison.Ordinal);
    }

    [ProgramFact("chromium")]
    [Trait("Category", "Long")]
    public async Task A_search_finds_each_field_and_is_part_of_the_address()
    {
        await using Tab tab = await shared.OpenAsync(OddTopic, Tab.Phone);
        foreach ((string text, string line) in ((string, string)[])
            [("P<IMG", $"p{Html}"), ("s<img", "(subject: "), ("k<img", "(key: "), ("id-17", "(id: "), ("client", "(sender: ")])
        {
            await tab.SearchAsync(text);
            Assert.StartsWith(line, await tab.TextAsync("#message-list .preview"), StringComparison.Ordinal);
        }

        await tab.SearchAsync("a & #b");
        await tab.Page.ReloadAsync();
        await tab.SeeAsync("#messages-note", "has read the whole topic, 1 message, and found no match.");
        await tab.RunAsync("history.back()");
        await tab.SeeAsync("#messages-note", "found 1 match.");
        await tab.CheckAsync($"“client” in Topic {Odd}", "search");
        await tab.RunAsync("history.forward()");
        await tab.SeeAsync("#messages-note", "found no match.");
    }

    [ProgramFact("chromium")]
    [Trait("Category", "Long")]
    public async Task A_search_says_what_is_unread_and_goes_further_back()
    {
        await using Tab tab = await shared.OpenAsync("topic=long&q=needle");
        await tab.SeeAsync("#messages-note", "so far, and found no match in them. About");
        await tab.CheckAsync("“needle” in Topic long", "search-unread");

        while (!await tab.Page.EvaluateExpressionAsync<bool>("document.querySelector('#more').hidden"))
        {
            await tab.RunAsync("document.querySelector('#more').click()");
            await tab.SeeAsync("#messages-note", "The search has read");
        }

        Assert.Equal("The search has read the whole topic, 12,001 messages, and found 1 match.", await tab.TextAsync("#messages-note"));
        Assert.EndsWith("the oldest Needle", await tab.TextAsync("#message-list .preview"), StringComparison.Ordinal);

        await tab.SearchAsync("hay");
        await tab.SeeAsync("#messages-note", "matches are listed");
    }

    [ProgramFact("chromium")]
    public async Task A_search_refuses_an_empty_text_and_an_unknown_token()
    {
        using HttpClient http = new() { BaseAddress = await shared.AddressAsync() };

        using HttpResponseMessage empty = await http.GetAsync("api/search?topic=long&text=");
        using HttpResponseMessage unknown = await http.GetAsync("api/search?topic=long&text=hay&next=1");

        Assert.Equal(HttpStatusCode.BadRequest, empty.StatusCode);
        Assert.Contains("Start it again", (string?)JsonNode.Parse(await unknown.Content.ReadAsStringAsync())!["error"], StringComparison.Ordinal);
    }

    [ProgramFact("chromium")]
    public async Task An_unknown_name_gets_a_sentence()
    {
        await using Tab tab = await shared.OpenAsync("page=proofs", Tab.Phone);
        foreach ((string fragment, string sentence) in ((string, string)[])
        [
            ("topic=lon", "There is no topic named “lon”."),
            ("topic=", "A topic name must not be empty."),
            ("group=..", "There is no consumer group named “..”."),
            ("queue=q&gateway=client", "The gateway “client” reports no queue named “q”"),
            ("queue=q&gateway=none", "No gateway named “none”"),
            ("client=<b>%", "The cluster has no client named “<b>%”."),
        ])
        {
            await tab.Page.EvaluateFunctionAsync("fragment => { location.hash = fragment; }", fragment);
            await tab.SeeAsync("#missing", sentence);
        }

        await tab.CheckAsync("Client <b>%", "unknown");
    }

    [ProgramFact("chromium")]
    public async Task A_changed_receipt_is_rejected_from_any_page_and_only_a_valid_or_whole_file_is_green()
    {
        await using Tab tab = await shared.OpenAsync(OddTopic);
        await tab.SeeAsync("#message-list", "Download the receipt");
        using HttpClient http = new();
        byte[] receipt = await http.GetByteArrayAsync(await tab.Page.EvaluateExpressionAsync<string>("document.querySelector('a[download]').href"));
        string good = shared.Cluster.Write("good.receipt", receipt);
        await shared.Cluster.OkAsync("verify", good);

        receipt[receipt.AsSpan().IndexOf("p<img"u8)] = (byte)'q';
        await tab.Page.EvaluateFunctionAsync(
            """
            bytes => {
              const dataTransfer = new DataTransfer();
              dataTransfer.items.add(new File([new Uint8Array(bytes)], "<b>changed</b>"));
              document.body.dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true }));
            }
            """,
            receipt.Select(one => (int)one).ToArray());
        await tab.SeeAsync("#verdict .bad", "The file is invalid");
        await tab.SeeAsync("#verdict", "<b>changed</b>");

        await (await tab.Page.QuerySelectorAsync("#file")).UploadFileAsync(good);
        await tab.SeeAsync("#verdict .good", "Valid receipt for 1 message");
        await tab.SeeAsync("#verdict", $"p{Html}");
        await tab.CheckAsync("Proofs", "verdict");

        await shared.Cluster.OkAsync("export", OddTopic, "--out", shared.Cluster["whole.bft"]);
        await shared.Cluster.OkAsync("export", OddTopic, "--no-heads", "--out", shared.Cluster["part.bft"]);
        await (await tab.Page.QuerySelectorAsync("#file")).UploadFileAsync(shared.Cluster["part.bft"]);
        await tab.SeeAsync("#verdict .warn", "is a partial export of the topic");
        await (await tab.Page.QuerySelectorAsync("#file")).UploadFileAsync(shared.Cluster["whole.bft"]);
        await tab.SeeAsync("#verdict .good", "is the whole topic");
    }

    [ProgramFact("chromium")]
    public async Task A_change_of_the_directory_shows_as_text_without_a_reload()
    {
        const string Name = "t<img src=x onerror=hacked=1>t";
        await using Tab tab = await shared.OpenAsync("page=clients");

        await shared.Cluster.OkAsync("client", "add", "alice");
        await shared.Cluster.OkAsync("topic", "add", Name, "--publish", "alice", "--read", "alice");

        await tab.SeeAsync("#clients", "alice");
        await tab.SeeAsync("#history", Name);
        await tab.CheckAsync("Clients", "directory");
        await tab.FollowAsync("#rights", Name);
        await tab.SeeAsync("main", "This identity may not read the topic's messages");
        await tab.RunAsync("document.querySelector('#rights a').click()");
        await tab.SeeAsync("#rights", $"{Name}yesyesdirectory");
        await tab.SeeAsync("#mailbox", "This identity may not read inbox/alice@");
    }

    [ProgramFact("chromium")]
    public async Task The_overview_shows_witnesses_that_stop_and_return()
    {
        await using Tab tab = await shared.OpenAsync("");
        await tab.SeeAsync("#tolerance", "4 of 4 are serving.");

        shared.Cluster.Stop(2);
        List<int> stopped = [2];
        try
        {
            await tab.SeeAsync("#witness-list [data-state=down]", "Witness 2");
            await tab.SeeAsync("#tolerance", "No more may fail.");
            await tab.SeeAsync("#findings [data-kind=witness-down]", "Witness 2");

            shared.Cluster.Stop(0);
            stopped.Add(0);
            await tab.SeeAsync("#tolerance", "There is no quorum");
            await tab.SeeAsync("#topics-note", "Only 2 of 4 witnesses answered");
            await tab.CheckAsync("Overview", "no-quorum");
        }
        finally
        {
            await shared.Cluster.StartAsync([.. stopped]);
        }

        // The next test needs the whole cluster again.
        await tab.SeeAsync("#tolerance", "4 of 4 are serving.");
        await tab.SeeAsync("#topics-note:empty", "");
    }

    [ProgramFact("chromium")]
    [Trait("Category", "Long")]
    public async Task The_demo_has_load_readers_and_evidence_and_cleans_up()
    {
        using ServedDashboard demo = await ServedDashboard.StartAsync("demo", "--dashboard");
        await using Tab tab = await Tab.OpenAsync(await shared.BrowserAsync(), demo.Address, "", Tab.Phone);

        await tab.SeeAsync("#rate", "per second");
        await tab.SeeAsync("#plots", " ms");
        await tab.SeeAsync("#topic-rows", "cursor ledger");
        await tab.SeeAsync("#tolerance.bad", "publisher mallory");
        await tab.FollowAsync("nav", "Proofs");
        await tab.SeeAsync("#evidence", "Publisher mallory signed two different batches");
        Assert.Equal(2, await tab.Page.EvaluateExpressionAsync<int>("document.querySelector('.sides .differs').querySelectorAll('td').length"));
        await tab.CheckAsync("Proofs", "evidence");

        demo.Process.Interrupt();
        BftResult end = await demo.Process.EndAsync();
        Assert.True(end.ExitCode == 0, end.ToString());
        Assert.False(File.Exists(Regex.Match(end.Output, @"BFT_CLUSTER=(\S+)").Groups[1].Value));
        await tab.SeeAsync("#offline:not([hidden])", "does not answer");
    }
}
