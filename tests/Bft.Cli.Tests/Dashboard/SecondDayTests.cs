using System.Text;
using Bft.Cli.Tests.Support;
using PuppeteerSharp;

namespace Bft.Cli.Tests.Dashboard;

/// <summary>The pages show what the commands show, also in a cluster with much in it.</summary>
[Collection(nameof(DashboardTests))]
public sealed class SecondDayTests : IDisposable
{
    private readonly TestCluster _cluster = new();

    public void Dispose() => _cluster.Dispose();

    [ProgramFact("chromium")]
    public async Task Exceptions_whole_messages_all_groups_and_all_dead_letters_are_shown()
    {
        await _cluster.StartAsync(0, 1, 2, 3);
        await _cluster.OkAsync("client", "add", "bob");
        await _cluster.OkAsync("topic", "add", "se*", "--publish", "*", "--read", "*");
        await _cluster.OkAsync("topic", "add", "secret", "--publish", "client", "--read", "client");
        await _cluster.OkAsync("publish", "secret", $"{new string('x', 3000)} the end", "--header", "trace=a1b2c3");
        string jobs = string.Concat(Enumerable.Range(1, 131).Select(job => $"job {job} {new string('y', 40)} its end\n"));
        await _cluster.OkAsync("publish", "jobs", "--lines", _cluster.Write("jobs", Encoding.UTF8.GetBytes(jobs)));
        await _cluster.OkAsync("topic", "add", "failed", "--publish", "client", "--read", "client");
        await FailAsync(131);
        await _cluster.OkAsync("publish", "other", "one");
        foreach (int[] some in Enumerable.Range(10, 17).Chunk(4))
        {
            await Task.WhenAll(some.Select(group => _cluster.OkAsync("consume", "other", "-g", $"a{group}", "-n", "1")));
        }

        using ServedDashboard dashboard = await ServedDashboard.StartAsync("dashboard", "--cluster", _cluster.Yaml);
        await using IBrowser browser = await Chromium.StartAsync(_cluster["browser"]);
        await using Tab tab = await Tab.OpenAsync(browser, dashboard.Address, "client=bob", Tab.Desktop);
        await tab.SeeAsync("#rights", "secretnono");
        Assert.Contains("but not secret", (await _cluster.OkAsync("client", "show", "bob")).Output, StringComparison.Ordinal);

        await tab.FollowAsync("#rights", "secret");
        await tab.SearchAsync("A1B2");
        await tab.SeeAsync("#message-list", "header: trace: a1b2c3");
        await tab.FollowAsync("#message-list", "The whole message on a page of its own");
        await tab.Page.ReloadAsync();
        await tab.SeeAsync("#message pre", "x the end");
        await tab.CheckAsync(await tab.TextAsync("h1"), "message");

        await tab.FollowAsync("nav", "Queues");
        await tab.SeeAsync("#group-rows", "a26");
        Assert.StartsWith("mill", await tab.TextAsync("#group-rows tbody tr"), StringComparison.Ordinal);
        await tab.FollowAsync("#group-rows", "mill");
        await tab.SeeAsync("#dead", "page 1 of 2, of 131 letters");
        await tab.RunAsync("[...document.querySelectorAll('#dead button')].at(-1).click()");
        await tab.SeeAsync("#dead", "page 2 of 2");
        await tab.CheckAsync("Consumer group mill", "dead-letters");

        // The count is the same after a retried letter has failed again, but the list is not.
        string oldest = await tab.TextAsync("#dead-rows tbody tr:last-child a");
        await _cluster.OkAsync("dead", "retry", "mill", oldest);
        await FailAsync(1);
        await tab.Page.WaitForFunctionAsync("id => !document.querySelector('#dead-rows').textContent.includes(id)", oldest);

        string letter = await tab.TextAsync("#dead-rows tbody a");
        await tab.FollowAsync("#dead-rows", letter);
        await tab.SeeAsync("#letter pre", "y its end");
        await tab.CheckAsync($"Dead letter {letter}", "dead-letter");
    }

    private Task<BftResult> FailAsync(int jobs) => _cluster.RunAsync(
        "consume", "jobs", "-g", "mill", "-n", $"{jobs}", "--max-deliver", "1", "--dead-letters", "failed", "--exec", "false");
}
