using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;

namespace Bft.Sim;

/// <summary>Seeds from one to another, both included.</summary>
internal readonly record struct SeedRange(ulong First, ulong Last);

/// <summary>All options of `bft sim`.</summary>
internal static class SimOptions
{
    public static readonly Option<ulong?> Seed = new("--seed")
    {
        HelpName = "N",
        Description = "Simulate one run with this seed.",
    };

    public static readonly Option<SeedRange?> Seeds = new("--seeds")
    {
        HelpName = "A..B",
        Description = "Simulate one run per seed in this range. Default: 1..100.",
        CustomParser = ParseRange,
    };

    public static readonly Option<TimeSpan?> Time = new("--time")
    {
        HelpName = "TIME",
        Description = "Keep running seeds, from 1 or from --seeds, for this long, such as 90s, 10m or 1h.",
        CustomParser = ParseTime,
    };

    public static readonly Option<string?> Profile = new("--profile")
    {
        HelpName = "NAME",
        Description = $"Which kinds of clusters and faults to generate from the seeds. Default: {Profiles.Default}.",
    };

    public static readonly Option<string?> Scenario = new("--scenario")
    {
        HelpName = "NAME",
        Description = "Run a scripted scenario (see --list), or 'all'. Each runs with seeds 1..20 by default.",
    };

    public static readonly Option<string?> Plan = new("--plan")
    {
        HelpName = "FILE.yaml",
        Description = "Read the cluster, load and fault rates from this file instead of a profile.",
    };

    public static readonly Option<string?> Replay = new("--replay")
    {
        HelpName = "FILE.json",
        Description = "Replay a saved failure in its shrunk form.",
    };

    public static readonly Option<bool> List = new("--list") { Description = "List the scenarios." };

    public static readonly Option<bool> PrintPlan = new("--print-plan")
    {
        Description = "Print the plan for the seed and profile in the format of --plan, without running it.",
    };

    public static readonly Option<bool> Log = new("--log")
    {
        Description = "Print one line per event. Needs --seed or --replay.",
    };

    public static readonly Option<string?> Html = new("--html")
    {
        HelpName = "FILE",
        Description = "Write the run as an HTML sequence diagram. Needs --seed or --replay.",
    };

    public static readonly Option<bool> Json = new("--json") { Description = "Print one JSON object instead of text." };

    public static readonly Option<string> Keep = new("--keep")
    {
        HelpName = "DIR",
        Description = "Directory in which to save failures.",
        DefaultValueFactory = _ => "bft-sim-failures",
    };

    public static readonly Option<bool> NoShrink = new("--no-shrink")
    {
        Description = "Save failures without shrinking them to a smaller run.",
    };

    public static readonly Option<TimeSpan?> ShrinkTime = new("--shrink-time")
    {
        HelpName = "TIME",
        Description = "Time limit for shrinking one failure. Default: 20s.",
        CustomParser = ParseTime,
    };

    public static readonly Option<int> Failures = new("--failures")
    {
        HelpName = "N",
        Description = "Stop starting new runs after this many failures.",
        DefaultValueFactory = _ => 10,
    };

    public static readonly Option<int?> Threads = new("--threads")
    {
        HelpName = "N",
        Description = "Number of threads; the results do not depend on it. Default: one per core.",
    };

    public static readonly Option<bool> CheckDeterminism = new("--check-determinism")
    {
        Description = "Run --seed in two fresh processes and compare them line by line.",
    };

    public static readonly Option<string?> Plant = new("--plant")
    {
        HelpName = "NAME",
        Description = "Turn on a deliberately planted bug (see --list-plants).",
    };

    public static readonly Option<bool> ListPlants = new("--list-plants")
    {
        Description = "List the bugs that can be planted.",
    };

    public static readonly Option<bool> Prove = new("--prove")
    {
        Description = "Test the simulator: plant each bug in turn and check that it is found.",
    };

    public static readonly Option<bool> Full = new("--full")
    {
        Description = "With --prove, report the median of five searches.",
    };

    public static readonly Option<string?> Record = new("--record")
    {
        HelpName = "FILE",
        Description = "With --prove, save the runs that found the bugs, in the format of "
            + "sim/Bft.Sim/Proving/recorded.txt.",
    };

    private static SeedRange? ParseRange(ArgumentResult result)
    {
        string[] ends = result.Tokens[0].Value.Split("..");
        if (ends.Length == 2
            && ulong.TryParse(ends[0], NumberStyles.None, CultureInfo.InvariantCulture, out ulong first)
            && ulong.TryParse(ends[1], NumberStyles.None, CultureInfo.InvariantCulture, out ulong last)
            && first <= last)
        {
            return new SeedRange(first, last);
        }

        result.AddError($"'{result.Tokens[0].Value}' is not a valid seed range. Write FIRST..LAST, such as 1..1000.");
        return null;
    }

    private static TimeSpan? ParseTime(ArgumentResult result)
    {
        string text = result.Tokens[0].Value;
        (int suffix, double seconds) = text switch
        {
            _ when text.EndsWith("ms", StringComparison.Ordinal) => (2, 0.001),
            _ when text.EndsWith('s') => (1, 1),
            _ when text.EndsWith('m') => (1, 60),
            _ when text.EndsWith('h') => (1, 3_600.0),
            _ when text.EndsWith('d') => (1, 86_400.0),
            _ => (0, 1),
        };
        if (double.TryParse(text.AsSpan(0, text.Length - suffix), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out double number) && number * seconds is > 0 and < 1e7)
        {
            return TimeSpan.FromSeconds(number * seconds);
        }

        result.AddError($"'{text}' is not a valid duration. Write a positive number with an optional unit (ms, s, m, h or d), such as 10m.");
        return null;
    }
}
