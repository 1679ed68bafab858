using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;
using Microsoft.Extensions.Logging;

namespace Bft.Node;

/// <summary>Shows the limits that only grow and the shares of the disk, long before they refuse or delete anything.</summary>
/// <remarks>The core's thread ticks it, and any thread reads it.</remarks>
internal sealed class GrowthWatch(Func<LimitUse[]> measure, ILogger log)
{
    private const int IntervalTicks = 250;

    /// <summary>A share's use goes down too. It must fall below this before the log warns of the same tenth again.</summary>
    private const double RelievedRatio = 0.4;

    private volatile LimitUse[] _uses = [];
    private Dictionary<(string, string, string, Topic?), int> _loggedTenths = []; // bound: the ledger's shares
    private long _ticks;

    public Func<IEnumerable<ShareUse>> Shares { get; init; } = static () => [];

    public IReadOnlyList<LimitUse> Uses => _uses;

    /// <summary>What the status says; empty if all is well. Every client can read that, so only the log names a key.</summary>
    public string Warning => string.Join(". ", _uses.Where(use => use.IsHalfUsed).Select(use => Describe(use, "A key that the log names")));

    public void OnTick()
    {
        if (_ticks++ % IntervalTicks != 0)
        {
            return;
        }

        (LimitUse[] before, _uses) = (_uses, measure());
        foreach (LimitUse use in _uses.Where(use => use.IsHalfUsed))
        {
            // One line for each further tenth.
            if (!Array.Exists(before, old => old.Limit == use.Limit && 10L * old.Used / old.Max >= 10L * use.Used / use.Max))
            {
                log.LimitHalfUsed(Describe(use, $"The key {use.Key}"));
            }
        }

        LogShares();
    }

    private void LogShares()
    {
        Dictionary<(string, string, string, Topic?), int> logged = [];
        foreach (ShareUse use in Shares().Where(use => use.Ratio >= RelievedRatio))
        {
            int before = _loggedTenths.GetValueOrDefault(use.Id);
            int tenths = (int)(10 * Math.Min(1, use.Ratio));
            if (use.IsHalfUsed && tenths > before)
            {
                log.ShareHalfUsed(ShareNames.WarningOf(use));
            }

            logged[use.Id] = Math.Max(before, tenths);
        }

        _loggedTenths = logged;
    }

    private static string Describe(LimitUse use, string key) => use.Limit switch
    {
        GrowingLimit.KeyStreams =>
            $"{key} has {use.Used} of the {use.Max} streams that one key may begin. Let its publishers end cleanly or keep their journals",
        GrowingLimit.Streams => $"The witness has {use.Used} streams. From {use.Max} on, only keys with few streams may begin another",
        GrowingLimit.DirectoryBytes =>
            $"{key} has published {use.Used >> 20} of the {use.Max >> 20} MiB that an admin key may add to the directory. Replace that key",
        GrowingLimit.DirectoryMemory =>
            $"{key} is an admin of an organisation whose records take {use.Used >> 10} of its {use.Max >> 10} KiB of memory. "
            + "See 'Limits' in docs/reference/directory.md",
        GrowingLimit.DirectoryStreams =>
            $"{key} has begun {use.Used} of the {use.Max} streams that an admin key may have in the directory. Replace that key",
        GrowingLimit.Index =>
            $"The journal's index takes {use.Used >> 10} MiB. From {use.Max >> 10} MiB on, an organisation above its part is "
            + "refused. Purge topics, set retainHistoryAge, or add memory",
        GrowingLimit.WitnessIndexes or _ => $"Former witnesses have used {use.Used} of the {use.Max} spare indexes, and each newcomer needs one",
    };
}
