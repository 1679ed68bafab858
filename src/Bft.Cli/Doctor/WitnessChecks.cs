using Bft.Cli.Clusters;
using Bft.Cli.Monitoring;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Node;
using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Cli.Doctor;

/// <summary>What all witnesses have answered to one question.</summary>
/// <param name="Answers">The answers.</param>
/// <param name="AskedAt">When they were asked, by this machine's clock.</param>
internal sealed record StatusSample(WitnessHealth[] Answers, DateTimeOffset AskedAt);

/// <summary>Judges what the witnesses say about themselves.</summary>
/// <param name="cluster">The settings.</param>
/// <param name="now">The newest answers.</param>
/// <param name="before">Those of a moment ago, which show how fast the disks and shares fill.</param>
internal sealed class WitnessChecks(ClusterFile cluster, StatusSample now, StatusSample before)
{
    /// <summary>The heads of an export must lie within a minute, so this leaves time to act.</summary>
    private static readonly TimeSpan SkewMax = TimeSpan.FromSeconds(20);

    private readonly WitnessHealth[] _answering = Array.FindAll(now.Answers, answer => answer.Status is not null);
    private readonly StatusConsensus _agreed = new(now.Answers.Select(answer => answer.Status), cluster.Committee.Size);

    private CommitteeSize Size => cluster.Committee.Size;

    public IEnumerable<Finding> All() =>
        [.. Quorum(), .. now.Answers.SelectMany(Of), .. Links(), .. Releases(), .. Clocks(), .. Shares(), .. StalledOrders()];

    private static string NameOf(WitnessHealth answer) => FormattableString.Invariant($"witness {answer.Witness.Value}");

    private static string Numbers(IEnumerable<WitnessHealth> answers) => string.Join(", ", answers.Select(answer => answer.Witness.Value));

    private static string Length(TimeSpan time) => Amounts.Age(DateTimeOffset.MinValue, DateTimeOffset.MinValue + time.Duration());

    private IEnumerable<Finding> Quorum()
    {
        int able = _answering.Count(answer => answer.Status is { State: WitnessState.Serving, IsDiskFull: false });
        if (able < Size.Quorum && !now.Answers.All(answer => answer.IsRefusal))
        {
            yield return new Finding("no-quorum", "",
                $"Only {able} of {now.Answers.Length} witnesses take new messages, and a quorum is {Size.Quorum}. All publishers wait.",
                "Mend the findings about single witnesses. Publishers then go on by themselves.");
        }
    }

    private IEnumerable<Finding> Of(WitnessHealth answer)
    {
        string who = $"Witness {answer.Witness.Value} ({cluster.EntryOf(answer.Witness)!.Address.Authority})";
        if (answer.Status is not { } status)
        {
            string problem = WitnessWatch.Sentence(answer.Problem ?? "no answer");
            yield return answer.IsRefusal
                ? new Finding("refused", NameOf(answer), $"{who} refuses this identity: {problem}",
                    "Use another --identity. If this key should count, check that the witness has reloaded the present cluster.yaml.")
                : new Finding("witness-down", NameOf(answer), $"{who} does not answer: {problem}",
                    "Have its operator start it. If it runs, check the network, and its address and pin in cluster.yaml.");
            yield break;
        }

        if (status.Text.Length > 0)
        {
            long? roomBefore = Array.Find(before.Answers, earlier => earlier.Witness == answer.Witness)?.Status?.RoomBytes;
            yield return new Finding("witness-warning", NameOf(answer),
                $"{who} says: {WitnessWatch.Sentence(status.Text)}{TimeLeft("its disk", status.RoomBytes, roomBefore)}",
                "Have its operator act on that. The witness's log has the details.");
        }

        if (status.DamagedCount > 0)
        {
            yield return new Finding("damage", NameOf(answer), $"{who} cannot read {Amounts.Number(status.DamagedCount)} of its records.",
                "Keep the other witnesses running, because it fetches the records from them. Have its operator check the disk. "
                + "If no witness has the records, `bft witness check` names their topics, and `bft topic purge` gives those up.");
        }
    }

    /// <summary>A witness that is down has a finding already, so only the links between those that answer count.</summary>
    private IEnumerable<Finding> Links()
    {
        foreach (WitnessHealth answer in _answering)
        {
            WitnessHealth[] cut = Array.FindAll(_answering, other => IsCut(answer.Status, other) && IsCut(EarlierOf(answer), other));
            if (cut.Length > 0)
            {
                yield return new Finding("peer-link", NameOf(answer),
                    $"Witness {answer.Witness.Value} cannot reach these witnesses, although they answer this machine: {Numbers(cut)}.",
                    "Have its operator check the firewall, and their addresses and pins in its cluster.yaml.");
            }
        }

        StatusFrame? EarlierOf(WitnessHealth answer) => Array.Find(before.Answers, earlier => earlier.Witness == answer.Witness)?.Status;

        static bool IsCut(StatusFrame? status, WitnessHealth other) =>
            status?.Peers.Any(peer => peer.Witness == other.Witness && !peer.IsConnected) == true;
    }

    private IEnumerable<Finding> Releases()
    {
        if (StatusView.ReleasesOf(now.Answers) is [_, _, ..] releases)
        {
            yield return new Finding("releases", "", $"The witnesses run {string.Join(", and ", releases)}.",
                "Upgrade the older witnesses, one at a time. New features may not work until all have the same release.");
        }
    }

    /// <summary>The middle one of the witnesses' clocks counts as right, so that a wrong clock here is blamed on no witness.</summary>
    private IEnumerable<Finding> Clocks()
    {
        WitnessHealth[] timed = [.. _answering.Where(answer => answer.Status!.TimeUnixMs > 0).OrderBy(AheadOf)];
        if (timed.Length < Size.Quorum)
        {
            yield break;
        }

        const string Advice = "Set that clock, and keep it synchronized with NTP.";
        TimeSpan middle = AheadOf(timed[timed.Length / 2]);
        TimeSpan tolerance = SkewMax + timed.Max(answer => answer.RoundTrip);
        if (middle.Duration() > tolerance)
        {
            yield return new Finding("clock", "this machine", $"This machine's clock is {Offset(-middle)} those of the witnesses.", Advice);
        }

        foreach (WitnessHealth answer in timed.Where(answer => (AheadOf(answer) - middle).Duration() > tolerance))
        {
            yield return new Finding(
                "clock", NameOf(answer), $"The clock of {NameOf(answer)} is {Offset(AheadOf(answer) - middle)} those of the others.", Advice);
        }

        static string Offset(TimeSpan ahead) => $"{Length(ahead)} {(ahead > TimeSpan.Zero ? "ahead of" : "behind")}";
    }

    /// <summary>A witness may name any time, so the result is limited to about a century.</summary>
    private TimeSpan AheadOf(WitnessHealth answer) =>
        TimeSpan.FromMilliseconds(Math.Clamp((double)answer.Status!.TimeUnixMs - now.AskedAt.ToUnixTimeMilliseconds(), -3e12, 3e12));

    private IEnumerable<Finding> Shares()
    {
        StatusConsensus earlier = new(before.Answers.Select(answer => answer.Status), Size);
        foreach (ShareUse use in _agreed.Shares.Where(use => use.IsHalfUsed))
        {
            long? roomBefore = earlier.Shares.Where(same => same.Id == use.Id).Select(same => (long?)(use.LimitBytes - same.UsedBytes)).FirstOrDefault();
            yield return new Finding("share", use.Topic?.Name ?? use.Owner,
                $"{ShareNames.StateOf(use)}{TimeLeft("it", use.LimitBytes - use.UsedBytes, roomBefore)}", $"{ShareNames.RemedyOf(use)}.");
        }
    }

    private IEnumerable<Finding> StalledOrders() => _agreed.StalledOrders.Select(order => new Finding("stalled-order", order.Topic.Name,
        $"The order of '{order.Topic}' has been stalled for {Length(TimeSpan.FromSeconds(Math.Min(order.Seconds, int.MaxValue)))}, so its readers wait.",
        $"`bft order status {Screen.Quoted(order.Topic.Name)}` says why. Usually its orderers must be started."));

    /// <summary>Returns a sentence with a space before it, or nothing if the room is not shrinking.</summary>
    private string TimeLeft(string what, long room, long? roomBefore)
    {
        double used = (double)(roomBefore ?? room) - room;
        double seconds = room / used * (now.AskedAt - before.AskedAt).TotalSeconds;
        return room > 0 && used > 0 && seconds < TimeSpan.FromDays(7).TotalSeconds
            ? $" At the present rate, {what} is full in about {Length(TimeSpan.FromSeconds(seconds))}."
            : "";
    }
}
