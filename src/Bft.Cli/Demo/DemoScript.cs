using System.Globalization;
using System.Security.Cryptography;
using Bft.Cli.Files;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Cli.Publishing;
using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Protocol.Receipts;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Spectre.Console;

namespace Bft.Cli.Demo;

/// <summary>What the demo does, step by step. Each step checks what it claims; one that cannot fails the demo.</summary>
internal sealed class DemoScript(Session session, DemoCluster demo, string input, bool isKept)
{
    private const int Victim = 2;
    private static readonly TimeSpan CatchUpLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);
    private static readonly Topic Rates = new("rates");
    private static readonly Topic Payments = new("payments");

    private readonly DemoSteps _steps = new(session);
    private readonly long _begun = session.Time.GetTimestamp();
    private readonly CancellationToken _token = session.Interrupted;
    private byte[][] _lines = [];
    private string _inputDigest = "";
    private BftClient _desk = null!;
    private Receipt _firstReceipt = null!;
    private StreamId _stream;
    private string _evidencePath = "";

    private double Elapsed => session.Time.GetElapsedTime(_begun).TotalSeconds;

    public async Task RunAsync()
    {
        _lines = await ReadLinesAsync();
        _steps.Say("[bold]Bft demo[/]: four witnesses (servers), of which any one may crash or lie.\n");
        await _steps.DoAsync("Create keys, TLS certificates and cluster.yaml", Make);
        await _steps.DoAsync("Start four witnesses as separate processes", StartAsync);

        // If a step fails, the receivers end with their clients.
        Task<DemoReceiver[]> receiving = Task.WhenAll(
            DemoReceiver.ReadAsync(demo, DemoCluster.FirstReceiver, Rates, _lines.Length, _token),
            DemoReceiver.ReadAsync(demo, DemoCluster.SecondReceiver, Rates, _lines.Length, _token));
        await using Publisher publisher = await demo.Connect(DemoCluster.Publisher).OpenPublisherAsync(Rates, cancellationToken: _token);
        _desk = demo.Connect(DemoCluster.Publisher, Path.Combine(demo.Folder.Root, "observer"));
        await _steps.DoAsync("Publish the first line and wait until it is certified", () => PublishFirstAsync(publisher));
        await _steps.DoAsync($"Publish the rest, and kill witness {Victim} with SIGKILL halfway", () => PublishRestAsync(publisher));
        await _steps.DoAsync("Check that two subscribers received exactly the input", () => ReceiveAsync(receiving));
        await _steps.DoAsync($"Restart witness {Victim} and wait for it to catch up", CatchUpAsync);
        await _steps.DoAsync("Check that three forgeries are rejected", ForgeAsync);
        await _steps.DoAsync("Catch a publisher that signs two conflicting batches", EquivocateAsync);
        await _steps.DoAsync("Verify the evidence against that publisher offline", VerifyEvidenceAsync);
        await using Publisher other = await demo.Connect(DemoCluster.Publisher).OpenPublisherAsync(Payments, cancellationToken: _token);
        await _steps.DoAsync($"Replace witness {DemoReplacement.Leaver} with a new one while the cluster runs", () => new DemoReplacement(demo, _token).RunAsync(other));
        End((await receiving)[0]);
    }

    private static string Short(string digest) => digest[..16] + "…";

    private async Task<byte[][]> ReadLinesAsync()
    {
        await using InputFile file = InputFile.Open(input, "the input file", ExitCode.Machine);
        using IncrementalHash digest = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        LineReader reader = new(file, int.MaxValue);
        List<byte[]> lines = [];
        do
        {
            while (reader.TryNext(out ReadOnlyMemory<byte> line))
            {
                lines.Add(line.ToArray());
                digest.AppendData(line.Span);
            }
        }
        while (await reader.FillAsync(_token));

        _inputDigest = Convert.ToHexStringLower(digest.GetCurrentHash());
        return [.. lines];
    }

    private Task<string[]> Make()
    {
        demo.Make();
        return Task.FromResult<string[]>([$"{demo.Folder.ClusterFilePath}, cluster {Short(demo.File.Genesis.Cluster.ToString())}"]);
    }

    private async Task<string[]> StartAsync()
    {
        await demo.StartAsync(_token);
        return
        [
            $"processes {string.Join(' ', demo.Witnesses.OfType<WitnessProcess>().Select(witness => witness.Id))}, ports {string.Join(' ', demo.File.Witnesses.Select(witness => witness.Address.Port))}",
            "they use TLS 1.3 and flush each batch to disk before acknowledging it",
        ];
    }

    private async Task<string[]> PublishFirstAsync(Publisher publisher)
    {
        PublishedMessage first = await publisher.PublishAsync(new Message(_lines[0]), _token);
        _firstReceipt = first.ToReceipt();
        _stream = first.Batch.Header.Id;
        return [string.Create(CultureInfo.InvariantCulture, $"certified by {first.Batch.Certificate.WitnessCount} of {DemoCluster.Count} witnesses, {Elapsed:0.0} s after the demo started")];
    }

    private async Task<string[]> PublishRestAsync(Publisher publisher)
    {
        long begun = session.Time.GetTimestamp();
        int half = _lines.Length / 2;
        for (int i = 1; i < _lines.Length; i++)
        {
            if (i == half)
            {
                // Batches are in flight: nobody waits for them first.
                await demo.KillAsync(Victim);
            }

            await publisher.SendAsync(new Message(_lines[i]), _token);
        }

        if (demo.Witnesses[Victim] is not null)
        {
            await demo.KillAsync(Victim);
        }

        await publisher.FlushAsync(_token);
        double seconds = session.Time.GetElapsedTime(begun).TotalSeconds;
        long bytes = _lines.Sum(line => (long)line.Length);
        return
        [
            $"{_lines.Length:N0} lines ({bytes:N0} bytes) of {Path.GetFileName(input)}, all certified",
            $"killed before line {half + 1:N0}; {(long)(_lines.Length / seconds):N0} lines/s, with no leader to fail over",
        ];
    }

    private async Task<string[]> ReceiveAsync(Task<DemoReceiver[]> receiving)
    {
        DemoReceiver[] receivers = await receiving.WaitAsync(CatchUpLimit, session.Time, _token);
        foreach (DemoReceiver receiver in receivers)
        {
            if (receiver.Count != _lines.Length || receiver.Digest != _inputDigest)
            {
                throw new InvalidOperationException($"{receiver.Name} got {receiver.Count} messages with SHA-256 {receiver.Digest}, but the input has {_lines.Length} lines with {_inputDigest}.");
            }
        }

        return
        [
            .. receivers.Select(one => $"{one.Name,-5}  {one.Count:N0} messages  SHA-256 {Short(one.Digest)}"),
            $"input  {_lines.Length:N0} lines     SHA-256 {Short(_inputDigest)}",
        ];
    }

    private async Task<string[]> CatchUpAsync()
    {
        ulong goal = (await TipsAsync()).Max() ?? throw new InvalidOperationException("no witness has stored any batch of the stream.");
        await demo.RestartAsync(Victim, _token);
        long begun = session.Time.GetTimestamp();
        ulong? last = null;
        while (session.Time.GetElapsedTime(begun) < CatchUpLimit)
        {
            last = (await TipsAsync())[Victim];
            if (last == goal)
            {
                return [string.Create(CultureInfo.InvariantCulture, $"it missed the second half and now has all batches up to {goal}, like its peers")];
            }

            await Task.Delay(Poll, session.Time, _token);
        }

        throw new InvalidOperationException($"the witness did not catch up: its latest batch is {last?.ToString(CultureInfo.InvariantCulture) ?? "none"}, and its peers' is {goal}.");
    }

    /// <summary>The stored tip of the published stream at each witness.</summary>
    private async Task<ulong?[]> TipsAsync() =>
        [.. (await _desk.GetStatusAsync(_token)).Select(answer => answer.Status?.Streams.FirstOrDefault(stream => stream.Stream == _stream)?.Tip?.Value)];

    private async Task<string[]> ForgeAsync() =>
    [
        "a certified message with one byte changed fails verification:",
        $"  {Forgeries.ChangeMessage(demo.File, _firstReceipt, _lines[0])}",
        "a witness's signature with one byte changed fails verification:",
        $"  {Forgeries.ChangeSignature(demo.File, _firstReceipt)}",
        "a message from an unknown key is refused by the witnesses:",
        $"  {await Forgeries.PublishWithUnknownKeyAsync(demo, Rates, _token)}",
    ];

    private async Task<string[]> EquivocateAsync()
    {
        Evidence evidence = await DoubleSigning.CommitAsync(demo, Payments, _token);
        _evidencePath = Path.Combine(demo.Folder.Root, "mallory.evidence");
        ReplacedFile.WriteAll(_evidencePath, "the evidence file", evidence.Encode());
        int informed = await CountEvidenceAsync();
        return
        [
            "mallory signed \"pay Bob\" and \"pay Carol\" for the same slot of her stream",
            $"{informed} of {DemoCluster.Count} witnesses have the evidence; saved as mallory.evidence ({new FileInfo(_evidencePath).Length:N0} bytes)",
        ];
    }

    /// <summary>Witnesses tell one another of evidence: soon all of them hold it.</summary>
    private async Task<int> CountEvidenceAsync()
    {
        long begun = session.Time.GetTimestamp();
        while (true)
        {
            int informed = (await _desk.GetStatusAsync(_token)).Count(answer => answer.Status is StatusFrame { EvidenceCount: > 0 });
            if (informed == DemoCluster.Count || session.Time.GetElapsedTime(begun) > CatchUpLimit / 6)
            {
                return informed > 0 ? informed : throw new InvalidOperationException("no witness has the evidence.");
            }

            await Task.Delay(Poll, session.Time, _token);
        }
    }

    private async Task<string[]> VerifyEvidenceAsync()
    {
        string output = await BftProgram.RunAsync(["verify", _evidencePath, "--cluster", demo.Folder.ClusterFilePath], _token);
        return ["bft verify mallory.evidence --cluster cluster.yaml", .. output.Split('\n').Take(2)];
    }

    private void End(DemoReceiver receiver)
    {
        session.Event(new DemoEvent(receiver.Count, receiver.Digest, Math.Round(Elapsed, 3), isKept ? demo.Folder.Root : null));
        string bft = Screen.Program;
        _steps.Say(string.Create(CultureInfo.InvariantCulture, $"\n[green]✓[/] All steps passed in {Elapsed:0.0} s. {(isKept ? $"The files are kept in {PlainText.Escape(demo.Folder.Root).EscapeMarkup()}" : "The temporary cluster is removed")}.\n"));
        _steps.Say("[bold]To run your own cluster:[/]");
        _steps.Say($"  {bft} init --witnesses 4 --out cluster");
        _steps.Say($"  for i in 0 1 2 3; do {bft} node --cluster cluster/cluster.yaml --index $i & done");
        _steps.Say($"  {bft} publish news --cluster cluster/cluster.yaml --lines README.md --receipt news.receipt");
    }
}
