using Bft.Cli.Doctor;
using Bft.Cli.Tests.Support;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Cli.Tests.Monitoring;

public sealed class WitnessChecksTests
{
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch.AddYears(50);

    [Fact]
    public void A_wrong_clock_is_blamed_on_its_own_machine_however_far_it_is_off()
    {
        Assert.Empty(Check((index, status) => status with { TimeUnixMs = status.TimeUnixMs + (index * 3000) }));
        Assert.Equal(
            ["This machine's clock is 5 min behind those of the witnesses."],
            Check((_, status) => status with { TimeUnixMs = status.TimeUnixMs + 300_000 }).Select(finding => finding.Problem));
        Assert.Equal(
            [("clock", "witness 2")],
            Check((index, status) => index == 2 ? status with { TimeUnixMs = long.MaxValue } : status).Select(finding => (finding.Kind, finding.Subject)));
    }

    [Fact]
    public void A_witness_that_names_no_release_or_time_is_an_older_one_with_a_sound_clock() => Assert.Equal(
        ["The witnesses run release 0.5.0 (0, 1, 3), and release 0.4 (2)."],
        Check((index, status) => index == 2 ? status with { Release = "", TimeUnixMs = 0 } : status).Select(finding => finding.Problem));

    [Fact]
    public void A_share_that_fills_has_the_time_that_is_left_and_one_witness_cannot_invent_it()
    {
        static StatusFrame Using(StatusFrame status, long bytes) =>
            status with { Shares = [new ShareUse("needed_in_topic", "", "", new Topic("jobs"), bytes, LimitBytes: 1000)] };

        Finding share = Assert.Single(Check((_, status) => Using(status, 700), before: (_, status) => Using(status, 695)));

        Assert.EndsWith("At the present rate, it is full in about 2 min.", share.Problem, StringComparison.Ordinal);
        Assert.Empty(Check((index, status) => Using(status, index == 0 ? 999 : 1)));
    }

    [Fact]
    public void Only_a_link_that_stays_cut_is_a_finding()
    {
        static StatusFrame Cut(int index, StatusFrame status) =>
            index == 0 ? status with { Peers = [new PeerStatus(new WitnessIndex(3), IsConnected: false, 0)] } : status;

        Assert.Equal("peer-link", Assert.Single(Check(Cut)).Kind);
        Assert.Empty(Check(Cut, before: (_, status) => status));
    }

    private static Finding[] Check(Func<int, StatusFrame, StatusFrame> change, Func<int, StatusFrame, StatusFrame>? before = null)
    {
        using TestCluster cluster = new();
        ClusterFile file = cluster.Folder.Load();
        return [.. new WitnessChecks(file, SampleAt(Now, change), SampleAt(Now.AddSeconds(-2), before ?? change)).All()];
    }

    private static StatusSample SampleAt(DateTimeOffset time, Func<int, StatusFrame, StatusFrame> change) => new(
        [
            .. Enumerable.Range(0, 4).Select(index => new WitnessIndex(index)).Select(witness => new WitnessHealth(
                witness,
                change(witness.Value, new StatusFrame(witness, WitnessState.Serving) { Release = "0.5.0", TimeUnixMs = time.ToUnixTimeMilliseconds() }),
                Problem: null,
                TimeSpan.FromMilliseconds(10))),
        ],
        time);
}
