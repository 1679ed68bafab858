using Bft.Cli.Files;
using Bft.Protocol.Model;

namespace Bft.Cli.Output;

/// <summary>One line on a terminal's standard error that is written again and again; nothing where there is no terminal.</summary>
internal sealed class ProgressLine : IAsyncDisposable
{
    private const string ToLineStart = "\r\u001b[K";
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(200);
    private static readonly Lock Writing = new();
    private static bool _isShown;

    private readonly PeriodicTimer _timer;
    private readonly Task _showing;

    public ProgressLine(Session session, Func<string> text, bool isHidden = false)
    {
        _timer = new PeriodicTimer(Interval, session.Time);
        bool isWanted = !isHidden && !session.IsJson && !session.IsQuiet && !Console.IsErrorRedirected;
        _showing = isWanted ? ShowAsync(text) : Task.CompletedTask;
    }

    /// <summary>Writes a whole line to standard error; a progress line gives way to it.</summary>
    public static void Note(TerminalText text)
    {
        lock (Writing)
        {
            // A full disk under standard error must not stop the work or change the exit code.
            _ = FileProblem.Try(() => Console.Error.WriteLine((_isShown ? ToLineStart : "") + text.ToString()));
            _isShown = false;
        }
    }

    /// <summary>Erases the progress line, and keeps it away while <paramref name="write"/> writes to the terminal.</summary>
    public static void Suspend(Action write)
    {
        lock (Writing)
        {
            Console.Error.Write(_isShown ? ToLineStart : "");
            _isShown = false;
            write();
        }
    }

    /// <summary>Takes the line away.</summary>
    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _showing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Suspend(() => { });
    }

    private async Task ShowAsync(Func<string> describe)
    {
        while (await _timer.WaitForNextTickAsync())
        {
            string text = PlainText.Escape(describe());
            lock (Writing)
            {
                int width = Math.Max(20, Console.WindowWidth - 1);
                Console.Error.Write(ToLineStart + (text.Length > width ? text[..width] : text));
                _isShown = true;
            }
        }
    }
}
