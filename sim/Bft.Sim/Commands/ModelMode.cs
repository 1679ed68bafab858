using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;

namespace Bft.Sim;

/// <summary>The profiles `groups`, `gateways` and `orders`: runs seed by seed until one breaks a property.</summary>
internal static class ModelMode
{
    public static async Task<int> RunAsync(SimInvocation sim)
    {
        string profile = sim.Get(SimOptions.Profile)!;
        SimInvocation.Refuse(
            Array.Exists<Option>([SimOptions.Log, SimOptions.Html, SimOptions.CheckDeterminism], sim.Has),
            $"--profile {profile} takes only --seed, --seeds, --time and --json.");
        SeedRange seeds = sim.Get(SimOptions.Seed) is { } one ? new SeedRange(one, one)
            : sim.Get(SimOptions.Seeds) ?? new SeedRange(1, sim.Has(SimOptions.Time) ? ulong.MaxValue : 100);
        Totals totals = new();
        Task running = Task.Run(() => Run(sim, profile, seeds, totals), CancellationToken.None);
        await (sim.HasProgress ? ProgressBar.SpinAsync(sim, running, totals.Describe) : Task.CompletedTask);
        await running;

        int code = totals.Violation is { } violation ? ExitCodes.Of(violation.Checker) : sim.Interruption.Code ?? (int)ExitCode.Ok;
        sim.Say(totals.Describe());
        sim.Say(totals.Violation is { } failure
            ? $"Seed {totals.Seed} failed the check {failure.Property}. {failure.Text}" : "Every check held.");
        if (sim.IsJson)
        {
            await Console.Out.WriteLineAsync(JsonSerializer.Serialize(
                new { profile, totals = totals.ToJson(), exitCode = code }, JsonSerializerOptions.Web));
        }

        return code;
    }

    private static void Run(SimInvocation sim, string profile, SeedRange seeds, Totals totals)
    {
#if PLANTED
        Crypto.Planted.Active = PlantedBugs.Active.SingleOrDefault();
#endif
        Stopwatch clock = Stopwatch.StartNew();
        for (totals.Seed = seeds.First; ; totals.Seed++)
        {
            totals.Add(ModelRun.Perform(profile, totals.Seed));
            if (totals.Seed == seeds.Last || totals.Violation is not null
                || sim.Interruption.Code is not null || clock.Elapsed > sim.Get(SimOptions.Time))
            {
                return;
            }
        }
    }

    private sealed class Totals
    {
        private (string Name, long Count)[] _counts = [];
        private long _runs;

        /// <summary>The last seed that was run.</summary>
        public ulong Seed { get; set; }

        public ModelViolation? Violation { get; private set; }

        public void Add(ModelRun run)
        {
            _runs++;
            _counts = [.. run.Counts.Select((one, index) => (one.Name, one.Count + _counts.ElementAtOrDefault(index).Count))];
            Violation = run.Violation;
        }

        public string Describe() => string.Create(CultureInfo.InvariantCulture, $"{_runs:N0} runs: ")
            + string.Join(", ", _counts.Select(one => string.Create(CultureInfo.InvariantCulture, $"{one.Count:N0} {one.Name}"))) + ".";

        public Dictionary<string, object?> ToJson()
        {
            Dictionary<string, object?> fields = new(StringComparer.Ordinal) { ["seed"] = Seed, ["runs"] = _runs };
            foreach ((string name, long count) in _counts)
            {
                string joined = CultureInfo.InvariantCulture.TextInfo.ToTitleCase(name).Replace(" ", "", StringComparison.Ordinal);
                fields[JsonNamingPolicy.CamelCase.ConvertName(joined)] = count;
            }

            fields["violation"] = Violation;
            return fields;
        }
    }
}
