using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Bodies;

namespace Bft.Cli.Tests.Messaging;

/// <summary>Work queues and large messages on real processes that are killed with SIGKILL.</summary>
public sealed class PatternCrashTests(ITestOutputHelper log)
{
    private static readonly string[] Members = ["m0", "m1", "m2"];

    [Fact]
    [Trait("Category", "Long")]
    public async Task Every_job_is_acknowledged_or_a_dead_letter_while_members_and_a_witness_are_killed()
    {
        const int PoisonEvery = 1000;
        (int jobs, int rounds) = (100_000, 25);
        using TestCluster cluster = new(["client", .. Members]);
        await File.AppendAllTextAsync(cluster.Yaml, "  group/mill: {publish: [m0, m1, m2], read: ['*'], retainBytes: 4000000}\n");
        await cluster.StartAsync(0, 1, 2, 3);
        await using BftClient client = BftClient.Connect(cluster.Yaml, cluster["cluster/clients/client/identity.key"]);
        await using Publisher publisher = await client.OpenPublisherAsync("jobs");
        List<BftProcess> all = [.. Members.Select(Start)];
        BftProcess[] live = [.. all];
        try
        {
            for (int job = 0; job < jobs; job++)
            {
                await publisher.SendAsync(new Message(Encoding.ASCII.GetBytes(job.ToString(CultureInfo.InvariantCulture)))
                {
                    Key = BitConverter.GetBytes(job % 500),
                    Headers = job % PoisonEvery == 7 ? [new MessageHeader("bft-time", "poison"u8.ToArray())] : null,
                });
                await Task.Delay(job % (jobs / rounds / 20) == 0 ? 100 : 0);
                if ((job + (jobs / rounds / 2)) % (jobs / rounds) == 0 && job / (jobs / rounds) is var round)
                {
                    Kill(live[round % 3]);
                    Kill(cluster.Witness(3));
                    await Task.WhenAll(live[round % 3].EndAsync(), cluster.Witness(3).EndAsync());

                    // Every fourth victim also loses its machine, and with it the journal.
                    string journal = cluster[$"cluster/clients/{Members[round % 3]}/journal"];
                    Array.ForEach(round % 4 == 3 && Directory.Exists(journal) ? [journal] : Array.Empty<string>(), folder => Directory.Delete(folder, recursive: true));
                    all.Add(live[round % 3] = Start(Members[round % 3]));
                    await cluster.StartAsync(3);
                }
            }

            await publisher.FlushAsync();
            Array.ForEach(live, member => member.Terminate());
            await Task.WhenAll(live.Select(member => member.EndAsync()));
            all.Add(BftProcess.Start("consume", "jobs", "--group", "mill", "--json", "-i", "m0", "-c", cluster.Yaml, "--max-deliver", "50", "-t", "20"));
            JsonElement[] delivered = [.. (await Task.WhenAll(all.Select(member => member.EndAsync()))).SelectMany(JobsIn)];
            BftResult dead = await cluster.RunAsync("subscribe", "dead/mill", "--json", "--until-end", "-i", "client");

            IGrouping<int, JsonElement>[] done = [.. delivered.GroupBy(NumberOf)];
            int[] poison = [.. dead.Events.Where(one => one.TryGetProperty("payload", out _)).Select(NumberOf).Distinct().Order()];
            int marked = delivered.Count(job => job.GetProperty("redelivery").GetBoolean() && job.GetProperty("deliveries").GetInt32() > 1);
            int unmarked = done.Sum(job => Math.Max(0, job.Count(one => !one.GetProperty("redelivery").GetBoolean()) - 1));
            log.WriteLine($"{jobs} jobs, {rounds} kills: {done.Length} acknowledged, {poison.Length} dead, {delivered.Length - done.Length} repeats, {marked} marked, {unmarked} not marked.");
            Assert.Equal(Enumerable.Range(0, jobs).Where(job => job % PoisonEvery == 7), poison);
            Assert.Equal(Enumerable.Range(0, jobs).Except(poison), done.Select(job => job.Key).Order());
            Assert.Equal(0, unmarked);
        }
        finally
        {
            all.ForEach(member => member.Dispose());
        }

        BftProcess Start(string member) => BftProcess.Start("consume", "jobs", "--group", "mill", "--json", "-i", member, "-c", cluster.Yaml, "--max-deliver", "50");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_large_message_arrives_whole_through_a_crash_of_the_reader_in_bounded_memory()
    {
        int mebibytes = TestRun.Size(48, 1024);
        using TestCluster cluster = new();
        await cluster.StartAsync(0, 1, 2, 3);
        await using (FileStream file = File.Create(cluster["in"]))
        {
            for (int i = 0; i < mebibytes; i++)
            {
                await file.WriteAsync(RandomNumberGenerator.GetBytes(1 << 20));
            }
        }

        string[] subscribe = ["subscribe", "docs", "--cursor", "c", "-n", "1", "--raw", "-t", "180", "-o", cluster["out"], "-c", cluster.Yaml];
        using BftProcess first = StartMeasured(subscribe);
        using BftProcess writer = StartMeasured("publish", "docs", "--chunked", "--file", cluster["in"], "-c", cluster.Yaml);
        Task<long[]> peaks = Task.WhenAll(PeakAsync(first), PeakAsync(writer));
        string spool = cluster["cluster/clients/client/spool"];
        await Deadline.UntilAsync(() => Directory.Exists(spool) && Directory.GetFiles(spool, "*", SearchOption.AllDirectories).Length > mebibytes / 4, () => "No parts were spooled.");
        Kill(first);
        await first.EndAsync();
        using BftProcess second = StartMeasured(subscribe);
        long[] kibibytes = [await PeakAsync(second), .. await peaks];

        log.WriteLine($"{mebibytes} MiB. Peak resident KiB of the second reader, the first reader and the writer: {string.Join(", ", kibibytes)}.");
        Assert.Equal((0, 0), ((await writer.EndAsync()).ExitCode, (await second.EndAsync()).ExitCode));
        Assert.Equal(await HashAsync(cluster["in"]), await HashAsync(cluster["out"]));
        Assert.All(kibibytes, peak => Assert.InRange(peak, 1, 300 * 1024));
    }

    /// <summary>The peak of memory belongs to a process, so the command gets a new one.</summary>
    private static BftProcess StartMeasured(params string[] arguments) => BftProcess.Start(BftProcess.StartInfo(arguments));

    private static void Kill(BftProcess victim)
    {
        using Process process = Process.GetProcessById(victim.Id);
        process.Kill();
    }

    private static int NumberOf(JsonElement job) => int.Parse(job.GetProperty("payload").GetString()!, CultureInfo.InvariantCulture);

    private static IEnumerable<JsonElement> JobsIn(BftResult member) =>
        member.Events.Where(one => one.GetProperty("event").GetString() == "job");

    private static async Task<byte[]> HashAsync(string path)
    {
        await using FileStream file = File.OpenRead(path);
        return await SHA256.HashDataAsync(file);
    }

    /// <summary>Returns the process's highest resident memory in KiB, when it has ended.</summary>
    private static async Task<long> PeakAsync(BftProcess process)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(10));
        long peak = 0;
        try
        {
            while (Array.Find(await File.ReadAllLinesAsync($"/proc/{process.Id}/status"), line => line.StartsWith("VmHWM:", StringComparison.Ordinal)) is { } line)
            {
                peak = long.Parse(line[6..^2], CultureInfo.InvariantCulture);
                await Task.Delay(50, limit.Token);
            }
        }
        catch (IOException)
        {
            // The process has ended.
        }

        return peak;
    }
}
