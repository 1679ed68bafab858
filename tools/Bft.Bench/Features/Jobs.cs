using System.Text;
using System.Text.Json;
using Bft.Bench.Queues;
using Bft.Bench.Running;
using Bft.Messaging;

namespace Bft.Bench.Features;

/// <summary>Takes a backlog of jobs as a member of a group, and acknowledges them.</summary>
internal static class Jobs
{
    private const int HttpCallers = 4;

    public static Feature All { get; } = new(
        "jobs",
        new Use("library", LibraryAsync),
        new Use("command", (stage, messages) => CommandAsync(stage, messages, "command", "/dev/null")),
        new Use("command into a file", (stage, messages) => CommandAsync(stage, messages, "file", stage.PathOf("jobs"))),
        new Use("HTTP", HttpAsync),
        new Use("AMQP", AmqpAsync));

    private static async Task<Func<Task>> LibraryAsync(Stage stage, Messages messages)
    {
        string topic = await stage.FillAsync("library", messages);
        ConsumeOptions options = new() { Group = BenchCluster.Group, StopAfter = messages.Count, AllowGaps = true };
        return () => stage.Recipient.ConsumeAsync(topic, static (_, _) => Task.CompletedTask, options, stage.Token);
    }

    private static async Task<Func<Task>> CommandAsync(Stage stage, Messages messages, string topic, string output)
    {
        await stage.FillAsync(topic, messages);
        return () => stage.RunAsync(["consume", topic, "--group", BenchCluster.Group, "--allow-gaps", "--raw", "--count", $"{messages.Count}"], output);
    }

    private static async Task<Func<Task>> HttpAsync(Stage stage, Messages messages)
    {
        string topic = await stage.FillAsync("http-0", messages);
        int left = messages.Count;
        return () => Task.WhenAll(Enumerable.Range(0, Math.Min(HttpCallers, messages.Count)).Select(_ => WorkAsync()));

        // Each caller asks only for jobs that no other has asked for, so that none waits at the end.
        async Task WorkAsync()
        {
            const int Each = 256;
            for (int wanted; (wanted = Math.Min(Each, Interlocked.Add(ref left, -Each) + Each)) > 0;)
            {
                while (wanted > 0)
                {
                    wanted -= await FetchAndAckAsync(stage, $"queues/{topic}?group={BenchCluster.Group}&count={wanted}");
                }
            }
        }
    }

    private static async Task<int> FetchAndAckAsync(Stage stage, string path)
    {
        using JsonDocument? answer = await stage.CallAsync(HttpMethod.Post, path);
        if (answer is null)
        {
            return 0;
        }

        string[] results =
            [.. answer.RootElement.GetProperty("jobs").EnumerateArray().Select(job => $$"""{"job":"{{job.GetProperty("job")}}","action":"ack"}""")];
        using JsonDocument? accepted = await stage.CallAsync(HttpMethod.Post, "jobs", Encoding.UTF8.GetBytes($"[{string.Join(',', results)}]"));
        Stage.Expect(results.Length, accepted!.RootElement.GetProperty("accepted").GetInt32());
        return results.Length;
    }

    private static async Task<Func<Task>> AmqpAsync(Stage stage, Messages messages)
    {
        await Publishing.AmqpAsync(stage, messages);
        return async () =>
        {
            using CancellationTokenSource done = CancellationTokenSource.CreateLinkedTokenSource(stage.Token);
            int taken = 0;
            try
            {
                await RabbitJobQueue.ConsumeAsync("The gateway", stage.AmqpPort, AmqpJobQueue.Prefetch, OnJobAsync, done.Token);
            }
            catch (OperationCanceledException) when (taken >= messages.Count)
            {
            }

            Task OnJobAsync(ReadOnlyMemory<byte> job) => ++taken == messages.Count ? done.CancelAsync() : Task.CompletedTask;
        };
    }
}
