using System.Buffers.Binary;
using System.Globalization;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Protocol.Membership;
using Xunit.Abstractions;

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
    public async Task A_failed_export_leaves_the_earlier_file_and_nothing_else()
    {
        using TestCluster stopped = new();
        string file = stopped.Write("kept.bft", "earlier"u8);

        Assert.Equal(2, (await stopped.RunAsync("export", "news", "--out", file, "--timeout", "1s")).ExitCode);
        Assert.Equal("earlier", await File.ReadAllTextAsync(file));
        Assert.Equal([file], Directory.GetFiles(stopped.Root));
    }

    [ProgramFact("python3")]
    public async Task Many_messages_are_exported_and_verified_in_bounded_memory()
    {
        int count = TestRun.Size(300_000, 10_000_000);
        BftResult result = await BftProcess.ShellAsync(
            $$"""
            set -e -o pipefail; cd {{_cluster.Root}}
            peak() { python3 -c 'import resource, subprocess, sys
            subprocess.run(sys.argv[1:], check=True); print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024)' "$@"; }
            seq -f '%099.0f' {{count}} | $BFT publish audited --lines - -q
            peak $BFT export audited --out many.bft -q
            peak $BFT verify many.bft -q
            $BFT verify - --show --raw -q < many.bft | cmp - <(seq -f '%099.0f' {{count}})
            rm many.bft
            """,
            ("BFT_CLUSTER", _cluster.Yaml));

        Assert.True(result.ExitCode == 0, result.ToString());
        output.WriteLine($"Peak MiB of export and verify: {result.Output}");
        Assert.All(result.Output.Trim().Split('\n'), mebibytes => Assert.InRange(int.Parse(mebibytes, CultureInfo.InvariantCulture), 1, 299));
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

    /// <summary>Cuts a file as docs/wire.md describes it. Each batch keeps the proof before it.</summary>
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
