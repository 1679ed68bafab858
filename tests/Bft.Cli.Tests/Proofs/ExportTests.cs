using System.Buffers.Binary;
using System.Globalization;
using System.Text.Json;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Membership;

namespace Bft.Cli.Tests.Proofs;

[Collection(RunningClusterCollection.Name)]
public sealed class ExportTests(RunningCluster running, ITestOutputHelper output)
{
    private readonly TestCluster _cluster = running.Cluster;

    [Fact]
    public async Task A_batch_that_is_removed_moved_repeated_or_altered_is_named()
    {
        (byte[] header, byte[][] batches, byte[] contents) = Split(await ExportAsync("audit", 5));
        byte[] altered = [.. batches[3][..^1], (byte)(batches[3][^1] ^ 1)];

        Assert.Equal("client 0:0  m0\n", (await VerifyAsync(0, batches)).Output[..15]);
        Assert.Matches("batch 2 of stream [0-9a-f]{64} is missing", (await VerifyAsync(10, [batches[0], batches[1], batches[3], batches[4]])).Error);
        Assert.Matches("batch 0 of stream [0-9a-f]{64} is missing", (await VerifyAsync(10, batches[1..])).Error);
        Assert.Matches("batches 3 to 4 of stream [0-9a-f]{64} are missing", (await VerifyAsync(10, batches[..3])).Error);
        Assert.Matches("batches 0 to 4 of stream [0-9a-f]{64} are missing", (await VerifyAsync(10, [])).Error);
        Assert.Matches("(?s)batch 1 .* is missing.*batch 3 .* is missing", (await VerifyAsync(10, [batches[0], batches[2], batches[4]])).Error);
        Assert.Matches("batch 1 of .* is out of order", (await VerifyAsync(10, [batches[0], batches[2], batches[1], batches[3], batches[4]])).Error);
        Assert.Matches("batch 4 of .* is out of order", (await VerifyAsync(10, [.. batches, batches[4]])).Error);
        BftResult changed = await VerifyAsync(10, [batches[0], batches[1], batches[2], altered, batches[4]]);
        Assert.Matches("batch 3 of .* was altered", changed.Error);
        Assert.DoesNotContain("client 3:0", changed.Output, StringComparison.Ordinal);

        async Task<BftResult> VerifyAsync(int code, byte[][] parts)
        {
            BftResult result = await _cluster.RunAsync("verify", "--show", _cluster.Write("edited", [.. header, .. parts.SelectMany(part => part), .. contents]));
            Assert.True(result.ExitCode == code, result.ToString());
            return result;
        }
    }

    [Fact]
    public async Task R2_links_expose_a_missing_or_moved_stream_and_say_what_lies_outside_the_file()
    {
        for (int i = 0; i < 3; i++)
        {
            // Without its journal, each run begins a stream that links to the one before.
            await _cluster.OkAsync("publish", "linked", $"m{i}", "--data", Path.Combine(_cluster.Root, $"linked-{i}"));
        }

        byte[] export = (await _cluster.OkAsync("export", "linked", "--out", "-")).OutputBytes;
        (byte[] header, byte[][] batches, _) = Split(export);

        Assert.DoesNotContain("lacks earlier messages", (await VerifyAsync(11, 0, 1, 2)).Output, StringComparison.Ordinal);
        Assert.Matches("The stream [0-9a-f]{64} is missing", (await VerifyAsync(10, 0, 2)).Error);
        Assert.Contains("which continues it", (await VerifyAsync(10, 2, 1, 0)).Error, StringComparison.Ordinal);
        Assert.Contains("which continues it", (await VerifyAsync(10, 0, 2, 1)).Error, StringComparison.Ordinal);
        string outside = $"links to batch 0 of stream {StreamOf(0)[..8]}, which lies outside the file";
        Assert.Contains(outside, (await VerifyAsync(11, 1, 2)).Output, StringComparison.Ordinal);

        // An export may leave out the middle stream on purpose, and then declares that.
        byte[] chosen = (await _cluster.OkAsync("export", "linked", "--from", $"{StreamOf(1)}:1", "--out", "-")).OutputBytes;
        JsonElement verified = (await _cluster.OkAsync("verify", "--json", "--allow-partial", _cluster.Write("chosen", chosen))).Events.Single();
        Assert.Equal(StreamOf(1), verified.GetProperty("outsideLinks").EnumerateArray().Single().GetProperty("target").GetString());
        Assert.Equal("[0]", verified.GetProperty("epochs").GetRawText());

        int BatchAt(int stream) => 5 + BinaryPrimitives.ReadInt32LittleEndian(batches[stream].AsSpan(1)) + 5;

        string StreamOf(int stream) => Convert.ToHexStringLower(batches[stream], BatchAt(stream), 32);

        // The editor renumbers the batches and writes a table of contents that fits.
        async Task<BftResult> VerifyAsync(int code, params int[] streams)
        {
            byte[][] kept = [.. streams.Select(stream => batches[stream].ToArray())];
            for (int i = 0; i < kept.Length; i++)
            {
                kept[i][BatchAt(streams[i]) + 40] = (byte)i;
            }

            IEnumerable<byte> contents = streams.SelectMany(stream => (byte[])[3, 48, 0, 0, 0, .. Convert.FromHexString(StreamOf(stream)), .. new byte[16]]);
            BftResult result = await _cluster.RunAsync("verify", _cluster.Write("relinked", [.. header, .. kept.SelectMany(part => part), .. contents, 4, 0, 0, 0, 0]));
            Assert.True(result.ExitCode == code, result.ToString());
            return result;
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task No_byte_can_be_changed_or_cut_off_unnoticed()
    {
        byte[] export = await ExportAsync("every-byte", 2);
        Committee committee = _cluster.Folder.Load().Committee;

        Assert.Empty(ProblemsIn(export, committee));
        Assert.NotEmpty(ProblemsIn([.. export, 0], committee));
        for (int at = 0; at < export.Length; at++)
        {
            byte[] changed = [.. export];
            changed[at] ^= (byte)(1 << (at % 8));
            Assert.True(ProblemsIn(changed, committee).Count > 0, $"A change of byte {at} of {export.Length} was accepted.");
            Assert.NotEmpty(ProblemsIn(export[..at], committee));
        }
    }

    [Fact]
    public async Task H4_only_the_whole_expected_topic_exits_with_0_and_the_exporter_says_the_same()
    {
        string whole = _cluster.Write("whole.bft", await ExportAsync("verdict", 2));
        string part = _cluster["part.bft"];
        BftResult exported = await _cluster.OkAsync("export", "verdict", "--from", "1", "--out", part);

        Assert.StartsWith(
            "✓ The file is the whole topic \"verdict\" as of 20",
            (await _cluster.OkAsync("verify", whole, "--topic", "verdict", "--publisher", "client")).Output, StringComparison.Ordinal);
        Assert.True((await _cluster.OkAsync("verify", whole, "--json")).Events[0].GetProperty("streams")[0].GetProperty("signed").GetBoolean());
        BftResult other = await _cluster.RunAsync("verify", whole, "--topic", "v\u0435rdict", "--show");
        Assert.Equal((10, ""), (other.ExitCode, other.Output));

        BftResult partial = await _cluster.RunAsync("verify", part);
        Assert.Equal(11, partial.ExitCode);
        Assert.Contains("(no-heads, late-start). Pass --allow-partial", partial.Error, StringComparison.Ordinal);
        Assert.Equal(exported.Output.Split('\n')[0], partial.Output.Split('\n')[0]);
        await _cluster.OkAsync("verify", part, "--allow-partial");
        Assert.Equal(10, (await _cluster.RunAsync("verify", part, "--allow-partial", "--require-heads")).ExitCode);
    }

    [Fact]
    [Trait("Platform", "Linux")]
    public async Task A_reader_that_leaves_early_does_not_turn_a_cut_file_into_a_success()
    {
        await ShellAsync("seq -f '%099.0f' 5000 | $BFT publish unread --lines - -q; $BFT export unread --out unread.bft -q");

        string code = await ShellAsync("head -c -1 unread.bft > cut.bft; $BFT verify cut.bft --show | head -1 > /dev/null || echo $?");

        Assert.Equal("10\n", code);
    }

    [Fact]
    public async Task A_failed_export_leaves_the_earlier_file_and_nothing_else()
    {
        using TestCluster stopped = new();
        string file = stopped.Write("kept.bft", "earlier"u8);

        Assert.Equal(2, (await stopped.RunAsync("export", "news", "--out", file, "--timeout", "1s")).ExitCode);
        Assert.Equal("earlier", await File.ReadAllTextAsync(file));
        Assert.Equal([file], Directory.GetFiles(stopped.Root));
    }

    [ProgramFact("python3")]
    [Trait("Category", "Long")]
    public async Task Many_messages_are_exported_and_verified_in_bounded_memory()
    {
        int count = TestRun.Size(300_000, 10_000_000);
        string lines = $"seq -f '%099.0f' {count}";

        // Each step is a process of its own, because the time limit of a process is meant for one command.
        await ShellAsync($"{lines} | $BFT publish audited --lines - -q");
        Assert.InRange(await PeakMebibytesAsync("export audited --out many.bft -q"), 1, 299);
        Assert.InRange(await PeakMebibytesAsync("verify many.bft -q"), 1, 299);
        await ShellAsync($"$BFT verify - --show --raw -q < many.bft | cmp - <({lines})");
        File.Delete(Path.Combine(_cluster.Root, "many.bft"));
    }

    private async Task<int> PeakMebibytesAsync(string arguments)
    {
        string peak = await ShellAsync(
            $"""
            python3 -c 'import resource, subprocess, sys
            subprocess.run(sys.argv[1:], check=True)
            print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024)' $BFT {arguments}
            """);
        output.WriteLine($"Peak MiB of {arguments}: {peak}");
        return int.Parse(peak, CultureInfo.InvariantCulture);
    }

    private async Task<string> ShellAsync(string command)
    {
        BftResult result = await BftProcess.ShellAsync(
            $"set -e -o pipefail; cd {_cluster.Root}; {command}", ("BFT_CLUSTER", _cluster.Yaml));
        Assert.True(result.ExitCode == 0, result.ToString());
        return result.Output;
    }

    private static IReadOnlyList<ExportProblem> ProblemsIn(byte[] export, Committee committee)
    {
        ExportReader reader = new(new MemoryStream(export), committee);
        while (reader.ReadNext() is not null)
        {
            // Reading to the end makes all checks.
        }

        return reader.Problems;
    }

    /// <summary>Cuts a file as docs/design/wire.md describes it. Each batch keeps the proof before it.</summary>
    private static (byte[] Header, byte[][] Batches, byte[] Contents) Split(byte[] export)
    {
        int header = 42 + export[41], start = header;
        List<byte[]> batches = [];
        for (int at = header; export[at] is 1 or 2;)
        {
            bool isBatch = export[at] == 2;
            at += 5 + BinaryPrimitives.ReadInt32LittleEndian(export.AsSpan(at + 1));
            if (isBatch)
            {
                batches.Add(export[start..at]);
                start = at;
            }
        }

        return (export[..header], [.. batches], export[start..]);
    }

    private async Task<byte[]> ExportAsync(string topic, int batches)
    {
        for (int i = 0; i < batches; i++)
        {
            await _cluster.OkAsync("publish", topic, $"m{i}");
        }

        return (await _cluster.OkAsync("export", topic, "--out", "-")).OutputBytes;
    }
}
