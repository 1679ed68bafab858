#if PLANTED
using System.Diagnostics;
using Bft.Crypto;

namespace Bft.Sim;

/// <summary>A run of a profile or of a scenario.</summary>
internal sealed record SeededRun(string Profile, ulong Seed);

/// <summary>How one planted bug was found, or that it was not.</summary>
/// <param name="Name">The bug.</param>
/// <param name="Seeds">Seeds until it was found; the median where there were several searches.</param>
/// <param name="Found">The failing run; null when the budget was spent.</param>
/// <param name="Checker">Who found it.</param>
/// <param name="Events">Of the shrunk run; null when it was not shrunk.</param>
/// <param name="Real">How long it all took.</param>
internal sealed record BugProof(string Name, int Seeds, SeededRun? Found, string Checker, long? Events, TimeSpan Real)
{
    /// <summary>The recorded run still finds it, with the checker that is recorded; null when none is recorded.</summary>
    public bool? IsRecordedRunFailing { get; init; }
}

/// <summary>Plants a bug and looks for it: seed by seed in profiles and scenarios that stay within the model, until a checker finds something.</summary>
internal sealed class BugSearch(string bug, ShrinkLimits limits)
{
    /// <summary>The number of seeds that a search tries in each profile before it gives up.</summary>
    private const int Budget = 1000;

    /// <summary>A run over modelled topics takes a small fraction of the time of a cluster's.</summary>
    private const int ModelBudget = 20 * Budget;

    private static readonly string[] Rotation = ["swarm", "byzantine", "storage", "network", "liveness", "checkpoint-before-certificate", "certified-for-its-publisher-alone", "tiering", "committee",
        "committee-hidden-certificate", "committee-forgotten-stream", "committee-stolen-keys", Profiles.Directory, Profiles.Proofs,
        Profiles.UntilDone, Profiles.Restores, Profiles.HandOvers, Profiles.Gaps, Profiles.Combined, "mail-and-dead-letters",
        "cursor-meets-other-history"];

    private string? ModelProfile => bug.Split('-')[0] switch
    {
        "group" => Profiles.Groups,
        "gateway" => Profiles.Gateways,
        "order" => Profiles.Orders,
        _ => null,
    };

    /// <summary>One search from a first seed on; a bug is found when a run fails that passes without it.</summary>
    public BugProof Run(ulong first)
    {
        long began = Stopwatch.GetTimestamp();
        int budget = ModelProfile is not null ? ModelBudget : Budget;

        // Some bugs take hundreds of seeds in one profile, so the profile that found a bug last time is searched first.
        string[][] rounds = ModelProfile is { } model ? [[model]]
            : bug.StartsWith("release-", StringComparison.Ordinal) || bug == "canary-one-owner" ? [[Profiles.Releases]]
            : RecordedRuns.Of(bug)?.Run.Profile is { } last ? [[last], Rotation]
            : [Rotation];
        foreach (string[] plots in rounds)
        {
            for (int i = 0; i < budget && !limits.Stop.IsCancellationRequested; i++)
            {
                foreach (SeededRun run in plots.Select(plot => new SeededRun(plot, first + (ulong)i)))
                {
                    if (Find(run) is { } checker)
                    {
                        long? events = limits.Runs > 0 && ModelProfile is null
                            ? new Shrinker(Perform, limits).Shrink(RequestOf(run))?.Events : null;
                        return new BugProof(bug, i + 1, run, checker, events, Stopwatch.GetElapsedTime(began));
                    }
                }
            }
        }

        return new BugProof(bug, budget, null, "", null, Stopwatch.GetElapsedTime(began));
    }

    /// <summary>Returns the checker that finds the bug in a run. What it finds without the bug as well says nothing.</summary>
    public string? Find(SeededRun run) => WithBug(() => CheckerOf(run)) is { } checker && CheckerOf(run) is null ? checker : null;

    private static string? CheckerOf(SeededRun run) => ModelRun.IsProfile(run.Profile)
        ? ModelRun.Perform(run.Profile, run.Seed).Violation?.Property
        : Sim.Run.Perform(RequestOf(run)).Violation?.Checker;

    private static RunRequest RequestOf(SeededRun run) =>
        Scenarios.Find(run.Profile)?.RequestOf(run.Seed) ?? new RunRequest(run.Seed, Profiles.Draw(run.Profile, run.Seed)) { Profile = run.Profile };

    private RunResult Perform(RunRequest request, bool withTrace) => WithBug(() => Sim.Run.Perform(request, withTrace));

    private T WithBug<T>(Func<T> perform)
    {
        Planted.Active = bug;
        try
        {
            return perform();
        }
        finally
        {
            Planted.Active = null;
        }
    }
}
#endif
