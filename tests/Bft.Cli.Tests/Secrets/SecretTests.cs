using System.Globalization;
using System.Text.RegularExpressions;
using Bft.Cli.Tests.Support;

namespace Bft.Cli.Tests.Secrets;

/// <summary>Whatever admins and workers do, no client gets a secret from a topic that it may not read.</summary>
/// <remarks>A seed chooses the rights, and the order of the steps. Set BFT_SECRET_SEED to try another one.</remarks>
[Trait("Category", "CI")]
public sealed class SecretTests(ITestOutputHelper output) : IDisposable
{
    private const string Guest = "guest";

    private static readonly string[] Listed = ["ann", "ben", "cat"];
    private static readonly string[] Topics = ["t/0", "t/1"];
    private static readonly string[] Groups = ["mill", "crew"];

    private readonly TestCluster _cluster = new([.. Listed, GatewayRoutes.Identity]) { NodeOptions = _ => ["--reload-on-change"] };
    private readonly HashSet<string> _entries = new(StringComparer.Ordinal);
    private Random _random = null!;
    private SecretBook _book = null!;
    private string _admin = null!;
    private int _admins;
    private int _guests;
    private bool _hasGuest;

    public static TheoryData<int> Seeds => Environment.GetEnvironmentVariable("BFT_SECRET_SEED") is { } seed
        ? [int.Parse(seed, CultureInfo.InvariantCulture)]
        : [.. Enumerable.Range(1, TestRun.Size(1, 10))];

    private string[] Clients => _hasGuest ? [.. Listed, Guest] : Listed;

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [MemberData(nameof(Seeds))]
    [Trait("Category", "Long")]
    public async Task No_client_gets_a_secret_of_a_topic_that_it_may_not_read(int seed)
    {
        _random = new Random(seed);
        _book = new SecretBook(_random);
        _admin = _cluster.Folder.AdminKey;
        await _cluster.StartAsync(0, 1, 2, 3);
        await ReplaceGuestAsync(Topics[0]);
        foreach (string topic in Topics)
        {
            await SetReadersAsync(topic);
            await FailJobAsync(topic);
            await TryRoutesAsync(topic, PickReader(topic));
        }

        await UseGatewayAsync(Pick(Topics));
        Func<string, Task>[] kinds = [SetReadersAsync, FailJobAsync, RemoveTopicAsync, ReplaceGuestAsync, ReplaceAdminAsync, UseGatewayAsync];
        Func<string, Task>[] steps = [.. kinds, .. _random.GetItems(kinds, TestRun.Size(2, 12))];
        _random.Shuffle(steps);
        foreach (Func<string, Task> step in steps)
        {
            string topic = Pick(Topics);
            await PublishAsync(topic);
            await step(topic);
            await TryRoutesAsync(topic, Clients.Where(client => !_book.MayRead(client, topic)).FirstOrDefault(Pick(Clients)));
        }

        output.WriteLine(string.Join('\n', [.. _book.Steps, .. _book.Working.Select(route => $"{route.Key}: {route.Value}")]));
        Assert.All(["library t", "library dead", "subscribe", "export", "dead", "GET topics"], route => Assert.Contains(route, _book.Working.Keys));
    }

    private string Pick(string[] choices) => choices[_random.Next(choices.Length)];

    private string PickReader(string topic) => Pick([.. Listed.Where(client => _book.MayRead(client, topic))]);

    private string KeyOf(string client) => client == Guest ? _cluster[$"guest-{_guests}/identity.key"] : _cluster.Folder.ClientKey(client);

    /// <summary>A refused step changes nothing in the book. A closed topic refuses many.</summary>
    private async Task<bool> StepAsync(string keyFile, params string[] arguments)
    {
        BftResult result = await _cluster.RunAsync([.. arguments, "--identity", keyFile]);
        string who = Path.GetFileName(Path.GetDirectoryName(keyFile))!;
        _book.Steps.Add($"{who}: {string.Join(' ', arguments)} ({result.ExitCode}{(result.ExitCode == 0 ? "" : $", {result.Error.Trim()}")})");
        return result.ExitCode == 0;
    }

    private async Task TryRoutesAsync(string topic, string commanding)
    {
        CommandRoutes routes = new(_cluster, _book);
        string[] all =
        [
            .. Topics, .. Groups.SelectMany(group => (string[])[$"dead/{group}", $"group/{group}"]), "dead/consume",
            $"gateway/{GatewayRoutes.Identity}", $"gateway-status/{GatewayRoutes.Identity}",
        ];
        await Task.WhenAll(Clients.Select(client => routes.ReadAsync(client, KeyOf(client), all)));
        await routes.RunAsync(commanding, KeyOf(commanding), topic, Groups[Array.IndexOf(Topics, topic)]);
    }

    private async Task SetReadersAsync(string topic)
    {
        string[] readers = [.. ((string[])[Pick(Listed), Pick(Clients)]).Distinct(StringComparer.Ordinal)];
        string list = string.Join(',', [.. readers, GatewayRoutes.Identity]);
        if (await StepAsync(_admin, "topic", _entries.Contains(topic) ? "edit" : "add", topic, "--publish", "*", "--read", list))
        {
            _entries.Add(topic);
            _book.SetReaders(topic, readers);
        }
    }

    private async Task PublishAsync(string topic)
    {
        string author = Pick([.. Listed.Where(client => !_book.MayRead(client, topic)).DefaultIfEmpty(Listed[0])]);
        string receipt = _cluster["own.receipt"];
        string Secret() => _book.Make(author, topic);
        if (await StepAsync(
            KeyOf(author), "publish", topic, Secret(), "--subject", Secret(), "--header", $"note={Secret()}", "--id", Secret(), "--receipt", receipt))
        {
            _book.Check(author, "publish", topic, await File.ReadAllBytesAsync(receipt));
        }
    }

    /// <summary>The worker's groups were never added, so their topics are open to all clients.</summary>
    private async Task FailJobAsync(string topic)
    {
        await PublishAsync(topic);
        string[] work = ["consume", topic, "--exec", "cat >&2; exit 1", "--max-deliver", "1", "--timeout", "3s"];
        await StepAsync(KeyOf(PickReader(topic)), [.. work, "--group", Groups[Array.IndexOf(Topics, topic)]]);
        if (_random.Next(2) == 0)
        {
            await StepAsync(KeyOf(PickReader(topic)), work);
        }
    }

    private async Task RemoveTopicAsync(string topic)
    {
        bool keepsMessages = _random.Next(2) == 0;
        if (await StepAsync(_admin, "topic", "remove", topic, keepsMessages ? "--keep-messages" : "--yes"))
        {
            _entries.Remove(topic);
            if (!keepsMessages)
            {
                _book.Purge(topic);
            }
        }
    }

    /// <summary>The new guest has the name of the removed one, and none of its rights.</summary>
    private async Task ReplaceGuestAsync(string topic)
    {
        if (_hasGuest && await StepAsync(_admin, "client", "remove", Guest, "--yes"))
        {
            _book.RemoveClient(Guest);
            await new CommandRoutes(_cluster, _book).ReadAsync(Guest, KeyOf(Guest), [topic]);
        }

        _guests++;
        BftResult entry = await _cluster.OkAsync("identity", Guest, "--out", Path.GetDirectoryName(KeyOf(Guest))!);
        _hasGuest = await StepAsync(_admin, "client", "add", "--from", _cluster.Write("guest.yaml", entry.OutputBytes));
    }

    /// <summary>The operators replace the key at once, as after a theft. A witness then restarts.</summary>
    private async Task ReplaceAdminAsync(string topic)
    {
        _admins++;
        BftResult made = await _cluster.OkAsync("identity", "admin", "--out", _cluster[$"admin-{_admins}"], "--json");
        string key = made.Events[0].GetProperty("key").GetString()!;
        int[] before = [.. Enumerable.Range(0, 4).Select(ReloadsOf)];
        string changed = Regex.Replace(await File.ReadAllTextAsync(_cluster.Yaml), @"admins: \[[^\]]*\]", $"admins: [\"{key}\"]");
        File.Move(_cluster.Write("changed.yaml", System.Text.Encoding.UTF8.GetBytes(changed)), _cluster.Yaml, overwrite: true);
        await Deadline.UntilAsync(() => Enumerable.Range(0, 4).All(index => ReloadsOf(index) > before[index]), () => "no reload");
        int restarted = _random.Next(4);
        _cluster.Stop(restarted);
        await _cluster.StartAsync(restarted);
        _admin = _cluster[$"admin-{_admins}/identity.key"];
        _book.Steps.Add($"the admin key is replaced, and witness {restarted} restarts");
        _entries.Clear();
        await new CommandRoutes(_cluster, _book).ReadAsync(Guest, KeyOf(Guest), [topic]);
        _book.RemoveClient(Guest);
        _hasGuest = false;

        int ReloadsOf(int index) => Regex.Count(_cluster.Witness(index).Written(), "Reloaded ");
    }

    private async Task UseGatewayAsync(string topic)
    {
        if (!_entries.Contains(topic))
        {
            await SetReadersAsync(topic);
        }

        _book.Steps.Add($"the gateway serves {topic}");
        await new GatewayRoutes(_cluster, _book, Listed).RunAsync(topic, Groups[Array.IndexOf(Topics, topic)]);
    }
}
