using System.Text.Json;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Style.Tests;

namespace Bft.Cli.Tests.Output;

/// <summary>What scripts read: the events of --json, as docs/reference/cli.md shows them.</summary>
[Collection(RunningClusterCollection.Name)]
public sealed class EventTests(RunningCluster running)
{
    private static readonly string[] Page = [.. File.ReadLines(Path.Combine(Repository.Root, "docs", "reference", "cli.md")).Where(line => line.StartsWith("{\"event\"", StringComparison.Ordinal)).SelectMany(ShapeOfLine)];

    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task Events_have_the_fields_that_the_page_shows_and_say_what_was_done()
    {
        string lines = _cluster.Write("events", "one\ntwo\nthree\n"u8);
        string receipt = _cluster["events.receipt"];
        string sha256 = Sha256.Hash("one\ntwo\nthree\n"u8).ToString();

        JsonElement[] published = await EventsAsync("publish", "events", "--lines", lines, "--receipt", receipt);
        JsonElement[] read = await EventsAsync("subscribe", "events", "--count", "3", "--timeout", "20s");
        JsonElement[] verified = await EventsAsync("verify", receipt, "--payload", lines);
        JsonElement[] status = await EventsAsync("status", "--timeout", "20s");

        JsonElement all = published[^1];
        JsonElement certified = published[0];
        string stream = all.GetProperty("stream").GetString()!;
        string publisher = all.GetProperty("publisher").GetString()!;
        Assert.Equal((3, 14, "events", receipt), (Number(all, "messages"), Number(all, "bytes"), all.GetProperty("topic").GetString(), all.GetProperty("receipt").GetString()));
        Assert.Equal((published.Length - 1, 3), (Number(all, "batches"), published.Take(published.Length - 1).Sum(one => Number(one, "messages"))));
        Assert.Equal((stream, 0), (certified.GetProperty("stream").GetString(), Number(certified, "sequence")));
        Assert.Equal(published.Take(published.Length - 1).Min(one => Number(one, "witnesses")), Number(all, "witnessesMin"));

        Assert.Equal(["one\n", "two\n", "three\n"], read.Take(3).Select(message => message.GetProperty("payload").GetString()!));
        Assert.All(read.Take(3), message => Assert.Equal((publisher, "client", stream, false, false), (
            message.GetProperty("publisher").GetString(), message.GetProperty("name").GetString(), message.GetProperty("stream").GetString(),
            message.GetProperty("redelivery").GetBoolean(), message.GetProperty("possibleRepeat").GetBoolean())));
        Assert.Equal((3, 0, 14, sha256), (Number(read[^1], "messages"), Number(read[^1], "unreadable"), Number(read[^1], "bytes"), read[^1].GetProperty("sha256").GetString()));

        Assert.Equal((3, 0, 14, 3, sha256), (Number(verified[0], "messages"), Number(verified[0], "unreadable"), Number(verified[0], "bytes"), Number(verified[0], "quorum"), verified[0].GetProperty("sha256").GetString()));
        Assert.Equal((Number(all, "batches"), Number(all, "witnessesMin")), (Number(verified[0], "batches"), Number(verified[0], "witnessesMin")));
        Assert.Equal((4, 4, 3), (Number(status[^1], "witnesses"), Number(status[^1], "answering"), Number(status[^1], "quorum")));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task What_retention_took_is_an_event_before_what_follows_it_and_is_said_though_quiet()
    {
        using TestCluster cluster = new();
        await File.WriteAllTextAsync(cluster.Yaml, (await File.ReadAllTextAsync(cluster.Yaml)).Replace("\"*\":\n", "\"*\":\n    retainBytes: 1\n", StringComparison.Ordinal));
        await cluster.StartAsync(0, 1, 2, 3);
        foreach (string text in (string[])["old", "older", "kept"])
        {
            await cluster.RunAsync("publish", "cut", "--message", text);
        }

        for (int look = 0; look < 60 && (await cluster.RunAsync("status", "--json")).Events.SkipLast(1).Any(MayKeepMore); look++)
        {
            await Task.Delay(100);
        }

        BftResult read = await cluster.RunAsync("subscribe", "cut", "--count", "1", "--json", "--quiet", "--timeout", "20s");

        Assert.True(read.ExitCode == 0, read.ToString());
        Assert.Equal(["skipped", "message", "end"], read.Events.Select(one => one.GetProperty("event").GetString()));
        Assert.Contains("skipped" + ShapeOf(read.Events[0]), Page);
        Assert.Equal((read.Events[1].GetProperty("stream").GetString(), 0, 2), (read.Events[0].GetProperty("stream").GetString(), Number(read.Events[0], "first"), Number(read.Events[0], "floor")));
        Assert.EndsWith($"Skipped batches 0 to 1 of stream {read.Events[0].GetProperty("stream")}: the witnesses no longer retain them.\n", read.Error, StringComparison.Ordinal);
        Assert.Equal((int)ExitCode.Timeout, (await cluster.RunAsync("subscribe", "cut", "--timeout", "10s")).ExitCode); // nobody is lost by that

        // No message has this subject, so none follows the event.
        using BftProcess idle = BftProcess.Start("subscribe", "cut", "--subject", "other", "--json", "--cluster", cluster.Yaml);
        await idle.SeenAsync("\"event\":\"skipped\"");

        static bool MayKeepMore(JsonElement witness) =>
            !witness.TryGetProperty("streams", out JsonElement streams) || streams.GetArrayLength() == 0 || Number(streams[0], "floor") < 2;
    }

    [Fact]
    public async Task What_is_no_text_comes_as_base64_and_for_people_in_hexadecimal()
    {
        await _cluster.RunAsync("publish", "bytes", "--file", _cluster.Write("bytes", [0xff, 0x00, 0x80]));

        BftResult json = await _cluster.RunAsync("subscribe", "bytes", "--count", "1", "--json", "--timeout", "20s");
        BftResult text = await _cluster.RunAsync("subscribe", "bytes", "--count", "1", "--timeout", "20s");

        Assert.Equal([0xff, 0x00, 0x80], json.Events[0].GetProperty("payloadBase64").GetBytesFromBase64());
        Assert.False(json.Events[0].TryGetProperty("payload", out _));
        Assert.Equal("client 0:0  0xff0080\n", text.Output);
    }

    [Fact]
    public async Task All_parts_of_a_message_are_shown()
    {
        await using (BftClient client = BftClient.Connect(new BftClientOptions { Cluster = _cluster.Folder.Load(), KeyFile = _cluster.Folder.ClientKey("client") }))
        {
            await using Publisher publisher = await client.OpenPublisherAsync(new Topic("parts"));
            await publisher.PublishAsync(new Message { Payload = "1.0842"u8.ToArray(), Subject = "EURUSD", ContentType = "text/plain", Key = new byte[] { 1, 2 } });
        }

        JsonElement message = (await _cluster.RunAsync("subscribe", "parts", "--count", "1", "--json", "--timeout", "20s")).Events[0];

        Assert.Equal(("EURUSD", "text/plain", "1.0842"), (message.GetProperty("subject").GetString(), message.GetProperty("contentType").GetString(), message.GetProperty("payload").GetString()));
        Assert.Equal([1, 2], message.GetProperty("keyBase64").GetBytesFromBase64());
    }

    [Fact]
    public async Task The_events_about_history_have_the_fields_that_the_page_shows()
    {
        await _cluster.OkAsync("publish", "shapes", "one");
        await _cluster.OkAsync("publish", "shapes2", "one");
        await _cluster.OkAsync("subscribe", "shapes", "--cursor", "shape", "--until-end");

        Assert.Equal(
            ["topic", "more"],
            (await EventsAsync("topic", "list", "shapes", "--limit", "1")).Take(2).Select(one => one.GetProperty("event").GetString()));
        Assert.Single(await EventsAsync("cursors", "reset", "shapes", "shape"));
        Assert.Single(await EventsAsync("lag", "shapes"));
        Assert.Single(await EventsAsync("cursors", "remove", "shapes", "shape"));
        Assert.Single(await EventsAsync("export", "shapes", "--out", _cluster["shapes.bft"]));
        Assert.Single(await EventsAsync("verify", _cluster["shapes.bft"]));
    }

    private static long Number(JsonElement one, string name) => one.GetProperty(name).GetInt64();

    private Task<JsonElement[]> EventsAsync(params string[] arguments) => EventsAsync(_cluster, arguments);

    /// <summary>Runs a command, whose events must have the fields that the page shows.</summary>
    internal static async Task<JsonElement[]> EventsAsync(TestCluster cluster, string[] arguments)
    {
        BftResult result = await cluster.RunAsync([.. arguments, "--json"]);
        Assert.True(result.ExitCode == 0, result.ToString());
        Assert.All(result.Events, one => Assert.Contains(one.GetProperty("event").GetString() + ShapeOf(one), Page));
        return [.. result.Events];
    }

    /// <summary>Some lines of the page leave fields out ("…") and are no JSON.</summary>
    private static IEnumerable<string> ShapeOfLine(string line)
    {
        try
        {
            using JsonDocument shown = JsonDocument.Parse(line);
            return [shown.RootElement.GetProperty("event").GetString() + ShapeOf(shown.RootElement)];
        }
        catch (JsonException)
        {
            return [];
        }
    }

    /// <summary>Names in their order, with those of what is nested.</summary>
    private static string ShapeOf(JsonElement one) => one.ValueKind switch
    {
        JsonValueKind.Object => $"{{{string.Join(',', one.EnumerateObject().Select(field => field.Name + ShapeOf(field.Value)))}}}",
        JsonValueKind.Array => one.GetArrayLength() == 0 ? "[]" : $"[{ShapeOf(one[0])}]",
        _ => "",
    };
}
