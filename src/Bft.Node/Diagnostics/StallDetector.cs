using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Notices when the core or the journal stops making progress, as they do when the disk hangs.</summary>
/// <remarks>It counts its own calls and not the time, so a pause of the whole process is not a stall.</remarks>
/// <param name="progress">Reads a number that keeps changing while the core and the journal work.</param>
/// <param name="log">Gets the start and the end of each stall.</param>
internal sealed class StallDetector(Func<long> progress, ILogger log)
{
    public const int StallSeconds = 5;

    private long _lastProgress = -1;
    private volatile int _secondsWithoutProgress;

    /// <summary>Any thread may read it.</summary>
    public bool IsStalled => _secondsWithoutProgress >= StallSeconds;

    /// <summary>Call it once per second.</summary>
    public void OnSecond()
    {
        long now = progress();
        if (now != _lastProgress)
        {
            if (IsStalled)
            {
                log.ProgressResumed(_secondsWithoutProgress);
            }

            (_lastProgress, _secondsWithoutProgress) = (now, 0);
        }
        else if (++_secondsWithoutProgress == StallSeconds)
        {
            log.Stalled(StallSeconds);
        }
    }
}
