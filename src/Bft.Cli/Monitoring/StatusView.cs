using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;
using Bft.Wire.Frames;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace Bft.Cli.Monitoring;

/// <summary>The answers of all witnesses, as tables or as JSON.</summary>
internal sealed class StatusView(ClusterFile cluster, WitnessHealth[] answers, DateTimeOffset now)
{
    /// <summary>Most streams in the table; --json has all that the witnesses list.</summary>
    private const int StreamsShown = 20;

    private const int ShownBytesMin = 1_000_000;

    /// <summary>More shares are shown only if they are half used.</summary>
    private const int SharesShown = 5;

    private readonly StatusConsensus _agreed = new(answers.Select(answer => answer.Status), cluster.Committee.Size);
    private readonly int _answering = answers.Count(answer => answer.Status is not null);
    private readonly int _serving = answers.Count(answer => answer.Status is { State: WitnessState.Serving });
    private readonly int _full = answers.Count(answer => answer.Status is { State: WitnessState.Serving, IsDiskFull: true });
    private readonly int _sound = answers.Count(answer => answer.Status is { State: WitnessState.Serving, IsDiskFull: false, DamagedCount: 0 });
    private readonly int _refusing = answers.Count(answer => answer.IsRefusal);

    /// <summary>Whether a quorum can certify what is published now and serve what it has stored, as far as this client is told.</summary>
    /// <remarks>A single witness does not decide that, because it may lie.</remarks>
    public ExitCode Code =>
        IsRefused ? ExitCode.Invalid
        : _answering == 0 ? ExitCode.Unreachable
        : _sound < Quorum ? ExitCode.UnderQuorum
        : ExitCode.Ok;

    private int Quorum => cluster.Committee.Size.Quorum;

    /// <summary>One witness may have another cluster.yaml, or lie.</summary>
    private bool IsRefused => _refusing >= cluster.Committee.Size.OneCorrect;

    public void Show(IAnsiConsole console)
    {
        console.Write(Fitted(console, Witnesses));
        StreamRow[] streams = Streams();
        if (streams.Length > 0)
        {
            console.WriteLine();
            console.Write(Fitted(console, longest => StreamTable(streams, longest)));
            if (streams.Length > StreamsShown)
            {
                console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"… and {streams.Length - StreamsShown} more streams; --json lists them."));
            }
        }

        console.WriteLine();
        console.MarkupLine(
            IsRefused
                ? $"[red]✗[/] {_refusing} of {answers.Length} witnesses refused this identity. "
                    + "Use another --identity, or add it under 'clients' in every witness's cluster.yaml."
            : _answering < Quorum
                ? $"[red]✗[/] {_answering} of {answers.Length} witnesses answered, but a quorum is {Quorum}. "
                    + "Nothing can be published until more are reachable."
            : _serving < Quorum
                ? $"[red]✗[/] {_answering} of {answers.Length} witnesses answered and {_serving} can acknowledge batches, "
                    + $"but a quorum is {Quorum}. Nothing can be published until more are serving."
            : _serving - _full < Quorum
                ? $"[red]✗[/] The disk is full at {_full} of {answers.Length} witnesses. Readers go on, and publishers wait for room."
            : _sound < Quorum
                ? $"[red]✗[/] Only {_sound} of {answers.Length} witnesses serve without damaged records, but a quorum is {Quorum}. "
                    + "Some stored messages may be unreadable."
            : $"[green]✓[/] {_answering} of {answers.Length} witnesses answered and {_serving - _full} can acknowledge batches; "
                + $"a quorum is {Quorum}.");
        ShowStalledOrders(console);
        if (ReleasesOf(answers) is [_, ..] releases)
        {
            console.WriteLine($"  The witnesses run {string.Join(", and ", releases)}.");
        }

        console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"  The committee is in epoch {cluster.Committee.Epoch.Value}."));
        if (LargestTopics().Where(size => size.Bytes >= ShownBytesMin).Take(3).ToArray() is [_, ..] largest)
        {
            IEnumerable<string> sizes = largest.Select(size => $"{PlainText.Escape(size.Topic.Name)} ({Amounts.Size(size.Bytes)})");
            console.WriteLine($"  The largest topics that this identity may see, with their proofs: {string.Join(", ", sizes)}.");
        }

        ShowShares(console);
        foreach (WitnessHealth telling in answers.Where(answer => answer.Status is { Text.Length: > 0 }))
        {
            console.MarkupLine(string.Create(CultureInfo.InvariantCulture, $"  [yellow]Witness {telling.Witness.Value}: {PlainText.Escape(telling.Status!.Text).EscapeMarkup()}.[/]"));
        }

        foreach (WitnessHealth damaged in answers.Where(answer => answer.Status is { DamagedCount: > 0 }))
        {
            console.MarkupLine(string.Create(CultureInfo.InvariantCulture, $"  [yellow]Witness {damaged.Witness.Value} cannot read {damaged.Status!.DamagedCount:N0} of its records[/] and is fetching them from its peers. Check its disk."));
        }

        foreach (WitnessHealth silent in answers.Where(answer => answer.Status is null))
        {
            console.WriteLine($"  Witness {silent.Witness.Value} ({AddressOf(silent)}): {ProblemOf(silent)}");
        }
    }

    public void Write(JsonLines json)
    {
        foreach (WitnessHealth answer in answers)
        {
            json.Write(new WitnessStatusEvent(
                Witness: answer.Witness.Value,
                Address: AddressOf(answer),
                Reachable: answer.Status is not null,
                RoundTripMs: Math.Round(answer.RoundTrip.TotalMilliseconds, 1),
                Problem: answer.Status is null ? ProblemOf(answer) : null,
                Report: answer.Status is null ? null : ReportOf(answer.Status)));
        }

        json.Write(new ClusterStatusEvent(
            Cluster: cluster.Genesis.Cluster.ToString(),
            Name: cluster.Genesis.Name,
            Witnesses: answers.Length,
            Answering: _answering,
            Serving: _serving,
            Quorum: Quorum,
            Epoch: cluster.Committee.Epoch.Value,
            LargestTopics: LargestTopics().Select(size => new TopicSizeJson(size.Topic.Name, size.Bytes)),
            Shares: _agreed.Shares.Select(ShareJson.Of),
            StalledOrders: _agreed.StalledOrders.Select(order => new StalledOrderJson(order.Topic.Name, order.Seconds))));
    }

    private void ShowStalledOrders(IAnsiConsole console)
    {
        foreach (StalledOrder order in _agreed.StalledOrders)
        {
            string line = PlainText.Escape(
                $"The order of '{order.Topic}' has been stalled for {Amounts.Age(now.AddSeconds(-Math.Min(order.Seconds, int.MaxValue)), now)}, "
                + $"so its readers wait. `bft order status {Screen.Quoted(order.Topic.Name)}` says why.");
            console.MarkupLine($"[red]✗ {line.EscapeMarkup()}[/]");
        }
    }

    private void ShowShares(IAnsiConsole console)
    {
        ShareUse[] shown = [.. _agreed.Shares.Where((use, rank) => use.IsHalfUsed || (rank < SharesShown && use.UsedBytes > 0))];
        foreach (ShareUse use in shown)
        {
            console.WriteLine($"  Disk use: {ShareText.LineOf(use)}.");
        }

        foreach (string warning in shown.Select(ShareText.WarningOf).OfType<string>())
        {
            console.MarkupLine($"  [yellow]{warning.EscapeMarkup()}[/]");
        }
    }

    /// <summary>Each size is one that f + 1 witnesses reach, so that a liar cannot point an operator to the wrong topic.</summary>
    private IEnumerable<TopicSize> LargestTopics() => answers
        .SelectMany(answer => answer.Status?.LargestTopics.DistinctBy(size => size.Topic) ?? [])
        .GroupBy(size => size.Topic)
        .SelectMany(topic => topic.OrderByDescending(size => size.Bytes).Skip(cluster.Committee.Size.FaultyMax).Take(1))
        .OrderByDescending(size => size.Bytes);

    private string AddressOf(WitnessHealth answer) => PlainText.Escape(cluster.EntryOf(answer.Witness)!.Address.Authority);

    private static string ProblemOf(WitnessHealth answer) => PlainText.Escape(WitnessWatch.Sentence(answer.Problem ?? "no answer"));

    public static string StateOf(StatusFrame status) => status.State switch
    {
        WitnessState.Recovering => "recovering",
        WitnessState.Serving => "serving",
        WitnessState.NotAcking => "not acking",
        WitnessState.Stalled => "stalled",
        WitnessState.Following => "following",
        WitnessState.TakingOver => "taking over",
        WitnessState.Left => "left",
        _ => "unknown",
    };

    /// <summary>Only witnesses of 0.4.0 name none.</summary>
    public static string ReleaseOf(StatusFrame status) => status.Release is "" ? "0.4" : PlainText.Escape(status.Release);

    /// <summary>Returns each release with the witnesses that run it, such as "release 0.5.0 (0, 1, 3)".</summary>
    public static string[] ReleasesOf(IEnumerable<WitnessHealth> answers) =>
    [
        .. answers.Where(answer => answer.Status is not null).GroupBy(answer => ReleaseOf(answer.Status!), StringComparer.Ordinal)
            .Select(same => $"release {same.Key} ({string.Join(", ", same.Select(answer => answer.Witness.Value))})"),
    ];

    /// <summary>A table as wide as the console at most, its names cut as far as that takes: one that is too wide would lose whole columns.</summary>
    private static Table Fitted(IAnsiConsole console, Func<int, Table> table)
    {
        RenderOptions options = RenderOptions.Create(console);
        (int fits, int most) = (8, Topic.LengthMax);
        while (fits < most)
        {
            int longest = (fits + most + 1) / 2;
            bool isNarrow = ((IRenderable)table(longest)).Measure(options, int.MaxValue / 2).Max <= console.Profile.Width;
            (fits, most) = isNarrow ? (longest, most) : (fits, longest - 1);
        }

        return table(fits);
    }

    private static Text Shortened(string name, int longest) => Text(name.Length <= longest ? name : $"{name[..(longest - 1)]}…");

    private Table Witnesses(int longest)
    {
        Table table = NewTable("", "Witness", "State", ">Commits", ">Streams", ">Journal", ">Evidence", ">Peers", ">Uptime");
        foreach (WitnessHealth answer in answers)
        {
            if (answer.Status is not { } status)
            {
                table.AddRow(
                    Text(answer.Witness.Value.ToString(CultureInfo.InvariantCulture)),
                    Shortened(AddressOf(answer), longest),
                    new Markup(answer.IsRefusal ? "[red]refused[/]" : "[red]no answer[/]"));
                continue;
            }

            table.AddRow(
                Text(answer.Witness.Value.ToString(CultureInfo.InvariantCulture)),
                Shortened(AddressOf(answer), longest),
                new Markup(status.IsDiskFull ? "[red]disk full[/]"
                    : status.State == WitnessState.Serving ? "[green]serving[/]" : $"[yellow]{StateOf(status)}[/]"),
                Text(status.Mark.Value.ToString("N0", CultureInfo.InvariantCulture)),
                Text(status.StreamCount.ToString("N0", CultureInfo.InvariantCulture)),
                Text(Amounts.Size(status.JournalBytes)),
                status.EvidenceCount == 0 ? Text("0") : new Markup(string.Create(CultureInfo.InvariantCulture, $"[yellow]{status.EvidenceCount:N0}[/]")),
                Text(string.Create(CultureInfo.InvariantCulture, $"{status.Peers.Count(peer => peer.IsConnected && cluster.Committee.Set.Contains(peer.Witness))}/{answers.Length - 1}")),
                Text(Amounts.Age(ListedTime(status.StartedUnixMs), now)));
        }

        return table;
    }

    private Table StreamTable(StreamRow[] streams, int longest)
    {
        Table table = NewTable(["Topic", "Publisher", "Stream", .. answers.Select(answer => string.Create(CultureInfo.InvariantCulture, $">Tip {answer.Witness.Value}"))]);
        foreach (StreamRow stream in streams.Take(StreamsShown))
        {
            ulong? highest = stream.Tips.Max();
            table.AddRow(
            [
                Shortened(stream.Topic, longest), Shortened(stream.Publisher, longest), Text(stream.Id[..8]),
                .. stream.Tips.Select<ulong?, IRenderable>(tip => tip == highest ? Text(TipOf(tip)) : new Markup($"[yellow]{TipOf(tip)}[/]")),
            ]);
        }

        return table;

        static string TipOf(ulong? tip) => tip?.ToString("N0", CultureInfo.InvariantCulture) ?? "–";
    }

    private StreamRow[] Streams() =>
    [
        .. answers
            .SelectMany(answer => answer.Status?.Streams ?? [])
            .DistinctBy(stream => stream.Stream)
            .OrderBy(stream => stream.Topic.Name, StringComparer.Ordinal)
            .ThenByDescending(stream => stream.Incarnation.Counter)
            .Select(stream => new StreamRow(
                PlainText.Escape(stream.Topic.Name),
                PlainText.Escape(cluster.LabelOf(stream.Publisher)),
                stream.Stream.ToString(),
                [.. answers.Select(answer => answer.Status?.Streams.FirstOrDefault(own => own.Stream == stream.Stream)?.Tip?.Value)])),
    ];

    private static WitnessReportJson ReportOf(StatusFrame status) => new(
        State: StateOf(status),
        Release: status.Release is "" ? null : status.Release,
        Epoch: status.Epoch.Value,
        Text: PlainText.Escape(status.Text),
        ReloadFailed: status.HasReloadFailed,
        Run: status.Run.Value.ToString("x16", CultureInfo.InvariantCulture),
        Mark: status.Mark.Value,
        StartedUnixMs: status.StartedUnixMs,
        JournalBytes: status.JournalBytes,
        Evidence: status.EvidenceCount,
        StreamCount: status.StreamCount,
        Damaged: status.DamagedCount,
        Repaired: status.RepairedCount,
        Signatures: status.Work.Signatures,
        Verifications: status.Work.Verifications,
        Flushes: status.Work.Flushes,
        PauseMicroseconds: status.Work.PauseMicroseconds,
        AllocatedBytes: status.Work.AllocatedBytes,
        BehindBatches: status.Load.BehindBatches,
        QueueLength: status.Load.QueueLength,
        DiskFull: status.IsDiskFull,
        RoomBytes: status.RoomBytes,
        Peers: status.Peers.Select(peer => new PeerJson(peer.Witness.Value, peer.IsConnected, peer.LastHeardMs)),
        Streams: status.Streams.Select(stream => new StreamTipJson(
            stream.Stream.ToString(), stream.Topic.Name, stream.Publisher.ToString(), stream.Tip?.Value, stream.Floor.Value)));

    private static Table NewTable(params string[] headings)
    {
        Table table = new Table().Border(TableBorder.None);
        foreach (string heading in headings)
        {
            // A heading with > is a number's: right-aligned.
            TableColumn column = new TableColumn(new Markup($"[bold]{heading.TrimStart('>').EscapeMarkup()}[/]")).NoWrap().Padding(0, 0, 2, 0);
            table.AddColumn(heading.StartsWith('>') ? column.RightAligned() : column);
        }

        return table;
    }

    private DateTimeOffset ListedTime(long unixMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(Math.Min(unixMs, now.ToUnixTimeMilliseconds()));

    private static Text Text(string text) => new(text);

    /// <param name="Topic">Its topic.</param>
    /// <param name="Publisher">Whose it is.</param>
    /// <param name="Id">Its id, in hexadecimal.</param>
    /// <param name="Tips">Its stored tip at each witness; null where there is none.</param>
    private sealed record StreamRow(string Topic, string Publisher, string Id, ulong?[] Tips);
}
