using System.Collections.Concurrent;
using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Storage;

namespace Bft.Messaging;

/// <summary>M1: tells the witnesses how far the cursor of a client's mailbox has come. They keep all later mail.</summary>
internal sealed class MailReports : IAsyncDisposable
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LastReportTimeout = TimeSpan.FromSeconds(3);

    private readonly MessageBus _bus;
    private readonly Topic _inbox;
    private readonly string _owner;
    private readonly ConcurrentDictionary<StreamId, Sequence> _needed = []; // bound: the mailbox's streams
    private readonly CancellationTokenSource _ending = new();
    private readonly Task _running;
    private DoneReports _reports;

    /// <param name="bus">Sends the reports.</param>
    /// <param name="owner">This client's name.</param>
    /// <param name="start">What earlier runs have committed. A crash may have kept them from reporting it.</param>
    public MailReports(MessageBus bus, string owner, Cursor start)
    {
        _bus = bus;
        _inbox = start.Topic;
        _owner = owner;
        _reports = new DoneReports(bus.Client, _inbox, owner);
        foreach ((StreamId stream, CursorPosition position) in start.Positions)
        {
            _needed[stream] = position.Next;
        }

        _running = Task.Run(RunAsync);
    }

    /// <summary>Tells whether a reader has handled all that its cursor has passed. One with subjects or a late start has not.</summary>
    /// <remarks>A later run may have other options, so an empty folder marks a cursor that began late.</remarks>
    public static bool AreDue(MessageBus bus, Subscription mailbox, ReadOptions options)
    {
        if (options.Subjects is not null)
        {
            return false;
        }

        bool beginsLate = options is not { From: StartFrom.Earliest, Tail: null, Since: null };
        string mark = bus.FolderFor("began-late", mailbox.Topic, options.CursorName!);
        if (mailbox.IsNewCursor && beginsLate)
        {
            _ = FileDisk.At(mark);
        }
        else if (mailbox.IsNewCursor && Directory.Exists(mark))
        {
            Directory.Delete(mark);
        }

        return !beginsLate && !Directory.Exists(mark);
    }

    public void OnCommitted(CommitPoint point) =>
        _needed.AddOrUpdate(point.Stream, point.Position.Next, (_, known) => known > point.Position.Next ? known : point.Position.Next);

    /// <summary>Reports once more. If that fails, the witnesses only keep more until the next run.</summary>
    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
        using CancellationTokenSource limit = _bus.Client.Time.StartTimeout(LastReportTimeout);
        await SendAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task RunAsync()
    {
        while (true)
        {
            await Task.Delay(Interval, _bus.Client.Time, _ending.Token).ConfigureAwait(false);
            await SendAsync(_ending.Token).ConfigureAwait(false);
        }
    }

    private async Task SendAsync(CancellationToken cancellationToken)
    {
        try
        {
            await _reports.SendAsync(0, _needed.Select(stream => new Slot(stream.Key, stream.Value)), cancellationToken).ConfigureAwait(false);
        }
        catch (BftException error)
        {
            // The cursor is on this disk, so its positions also hold after a restore, which ends the old reports for good.
            _reports = new DoneReports(_bus.Client, _inbox, _owner);
            _bus.Report(BusNoticeKind.NotReleased, _inbox, null, $"The witnesses count read mail as unread for now: {PlainText.Escape(error.Message)}");
        }
    }
}
