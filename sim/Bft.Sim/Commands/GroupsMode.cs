using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using Bft.Sim.Groups;

namespace Bft.Sim;

/// <summary>`--profile groups`: runs consumer groups, seed by seed, until one breaks a property.</summary>
internal static class GroupsMode
{
    public static async Task<int> RunAsync(SimInvocation sim)
    {
        SimInvocation.Refuse(
            Array.Exists<Option>([SimOptions.Log, SimOptions.Html, SimOptions.CheckDeterminism], sim.Has),
            "--profile groups takes only --seed, --seeds, --time and --json.");
        SeedRange seeds = sim.Get(SimOptions.Seed) is { } one ? new SeedRange(one, one)
            : sim.Get(SimOptions.Seeds) ?? new SeedRange(1, sim.Has(SimOptions.Time) ? ulong.MaxValue : 100);
        Totals totals = new();
        Task running = Task.Run(() => Run(sim, seeds, totals), CancellationToken.None);
        await (sim.HasProgress ? ProgressBar.SpinAsync(sim, running, totals.Describe) : Task.CompletedTask);
        await running;

        int code = totals.Violation is { } violation ? ExitCodes.Of(violation.Checker) : sim.Interruption.Code ?? (int)ExitCode.Ok;
        sim.Say(totals.Describe());
        sim.Say(totals.Violation is { } failure ? $"Seed {totals.Seed} failed the check {failure.Property}. {failure.Text}" : "Every check held.");
        if (sim.IsJson)
        {
            await Console.Out.WriteLineAsync(JsonSerializer.Serialize(new { profile = Profiles.Groups, totals, exitCode = code }, JsonSerializerOptions.Web));
        }

        return code;
    }

    private static void Run(SimInvocation sim, SeedRange seeds, Totals totals)
    {
#if PLANTED
        Crypto.Planted.Active = PlantedBugs.Active.SingleOrDefault();
#endif
        Stopwatch clock = Stopwatch.StartNew();
        for (totals.Seed = seeds.First; ; totals.Seed++)
        {
            GroupRun run = new GroupRun(totals.Seed).Run();
            (totals.Runs, totals.Crashes, totals.Violation) = (totals.Runs + 1, totals.Crashes + run.Crashes, run.Checkers.Violation);
            totals.Deliveries += run.Checkers.Deliveries;
            totals.Repeats += run.Checkers.Repeats;
            totals.DeadLetters += run.Checkers.DeadLetters;
            if (totals.Seed == seeds.Last || totals.Violation is not null || sim.Interruption.Code is not null || clock.Elapsed > sim.Get(SimOptions.Time))
            {
                return;
            }
        }
    }

    private sealed class Totals
    {
        /// <summary>The last seed that was run.</summary>
        public ulong Seed { get; set; }

        public long Runs { get; set; }

        public long Crashes { get; set; }

        public long Deliveries { get; set; }

        public long Repeats { get; set; }

        public long DeadLetters { get; set; }

        public GroupViolation? Violation { get; set; }

        public string Describe() => string.Create(
            CultureInfo.InvariantCulture, $"{Runs:N0} runs: {Crashes:N0} crashes, {Deliveries:N0} deliveries, {Repeats:N0} repeats, {DeadLetters:N0} dead letters.");
    }
}
