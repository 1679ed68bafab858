using System.Globalization;
using Bft.Bench.Measuring;
using Bft.Bench.Results;
using Bft.Cli;
using Bft.Cli.Output;
using Bft.Crypto;
using Spectre.Console;

namespace Bft.Bench.Commands;

/// <summary>What a bench measured: a line of JSON per case as it comes, or a table when a workload ends, a column per case.</summary>
internal sealed class BenchView : IBenchOutput
{
    private const int BarWidth = 24;

    private readonly Session _session;
    private readonly List<BenchCase> _cases = [];
    private volatile Step _step = new("", null, 0);
    private int _shownCases;

    public BenchView(Session session, bool isMachineShown = true)
    {
        _session = session;
        if (session.IsJson && isMachineShown)
        {
            Machine here = Machine.Here();
            session.Event(new MachineEvent(
                here.Processor, here.Cores, here.MemoryMebibytes, here.Runtime, here.Commit, here.Date, Merkle.HashMethod, here.IsNative));
        }
    }

    /// <summary>Whether each step gets a line on standard error, for a long run that has no progress line.</summary>
    public bool LogsSteps { get; init; }

    public IReadOnlyList<BenchCase> Cases => _cases;

    /// <summary>What goes on, with a bar where it is known how long that takes.</summary>
    public string Progress
    {
        get
        {
            Step step = _step;
            double share = Math.Min(1, Monotonic.Since(step.Begun) / (step.Time ?? TimeSpan.MaxValue));
            string bar = new string('█', (int)(share * BarWidth)).PadRight(BarWidth, '░');
            return step.Time is null ? step.What : $"{bar} {step.What}";
        }
    }

    public void Doing(string what, TimeSpan? time = null)
    {
        _step = new Step(what + " …", time, Monotonic.Now);
        if (LogsSteps)
        {
            _session.Note(_step.What);
        }
    }

    public void EndTables() => ProgressLine.Suspend(() => Show());

    public void Noted(string sentence)
    {
        _session.Note(sentence);
        _session.Event(new NoteEvent(sentence));
    }

    public void Measured(BenchCase measured)
    {
        _cases.Add(measured);
        CaseEvent line = new(measured.Workload, measured.Name);
        foreach (Figure figure in measured.Figures.Where(figure => double.IsFinite(figure.Value)))
        {
            line.Figures[figure.Name] = Math.Round(figure.Value, 4);
        }

        _session.Event(line);
    }

    /// <summary>Also what was measured before something went wrong.</summary>
    public void Show(bool isBrief = false)
    {
        if (_session.IsJson)
        {
            return;
        }

        if (isBrief)
        {
            OverviewView.Show(_cases);
            return;
        }

        List<BenchCase> unshown = _cases[_shownCases..];
        _shownCases = _cases.Count;
        foreach (IGrouping<string, BenchCase> workload in unshown.GroupBy(one => one.Workload, StringComparer.Ordinal))
        {
            Screen.Out.Write(workload.Key == FeaturesWorkload.Name ? RowsOf([.. workload]) : TableOf(workload.Key, [.. workload]));
            Screen.Out.WriteLine();
        }
    }

    private static Table TableOf(string workload, BenchCase[] cases)
    {
        Table table = new() { Border = TableBorder.Simple };
        table.AddColumn(new TableColumn(Markup.Escape(workload)));
        foreach (BenchCase one in cases)
        {
            table.AddColumn(new TableColumn(Markup.Escape(one.Name)).RightAligned());
        }

        foreach (Figure figure in cases.SelectMany(one => one.Figures).DistinctBy(figure => figure.Name, StringComparer.Ordinal))
        {
            table.AddRow([figure.Label, .. cases.Select(one => TextOf(one, figure.Name))]);
        }

        return table;
    }

    /// <summary>For many cases with the same few figures.</summary>
    private static Table RowsOf(BenchCase[] cases)
    {
        Table table = new() { Border = TableBorder.Simple };
        table.AddColumn(new TableColumn(Markup.Escape(cases[0].Workload)));
        foreach (Figure figure in cases[0].Figures)
        {
            table.AddColumn(new TableColumn(Markup.Escape(figure.Label)).RightAligned());
        }

        foreach (BenchCase one in cases)
        {
            table.AddRow([Markup.Escape(one.Name), .. one.Figures.Select(figure => TextOf(one, figure.Name))]);
        }

        return table;
    }

    private static string TextOf(BenchCase one, string name) =>
        one.Figures.FirstOrDefault(figure => figure.Name == name) is { Name: not null } figure && double.IsFinite(figure.Value)
        ? figure.Value.ToString(figure.Format, CultureInfo.InvariantCulture) : "";

    /// <param name="What">Goes on.</param>
    /// <param name="Time">That it takes, about.</param>
    /// <param name="Begun">See <see cref="Monotonic.Now"/>.</param>
    private sealed record Step(string What, TimeSpan? Time, long Begun);
}
