using System.CommandLine;
using Bft.Cli;
using Bft.Cli.Help;

namespace Bft.Sim;

/// <summary>The command line of the simulator.</summary>
internal static class SimCommand
{
    public static RootCommand Create(Interruption interruption, Func<RunRequest, bool, RunResult> perform)
    {
        RootCommand command = new(
            "Simulate whole clusters deterministically from a seed. The real witness and client code runs against "
            + "Byzantine parties, crashes, and disk and network faults.")
        {
            SimOptions.Seed, SimOptions.Seeds, SimOptions.Time, SimOptions.Profile, SimOptions.Scenario, SimOptions.Plan, SimOptions.Replay,
            SimOptions.List, SimOptions.PrintPlan, SimOptions.Log, SimOptions.Html, SimOptions.Json, SimOptions.Keep, SimOptions.NoShrink, SimOptions.ShrinkTime,
            SimOptions.Failures, SimOptions.Threads, SimOptions.CheckDeterminism, SimOptions.Plant, SimOptions.ListPlants, SimOptions.Prove, SimOptions.Full, SimOptions.Record,
        };
        command.HelpName = "bft sim";
        HelpWithExamples.Add(command, $"""
            Examples:
              bft sim --seeds 1..1000                          run 1,000 seeds; shrink and save any failures
              bft sim --time 10m --profile storage
              bft sim --seed 7 --log | less                    read the events of one run
              bft sim --seed 7 --html run.html                 draw one run as a sequence diagram
              bft sim --scenario all
              bft sim --print-plan --seed 7 > my.yaml          write a plan to edit and pass to --plan
              bft sim --replay bft-sim-failures/FILE.json --log

            Profiles:
            {string.Join('\n', Profiles.All.Select(profile => $"  {profile.Name,-11} {profile.Line}"))}

            Exit codes:
            {ExitCodes.Text()}
            """);
        command.SetAction((parse, _) => new SimInvocation(parse, interruption, perform).RunAsync(Choose));
        return command;
    }

    /// <summary>What was asked for.</summary>
    private static Func<SimInvocation, Task<int>> Choose(SimInvocation sim)
    {
        SimInvocation.Refuse(sim.Has(SimOptions.Seed) && (sim.Has(SimOptions.Seeds) || sim.Has(SimOptions.Time)), "--seed cannot be combined with --seeds or --time.");
        SimInvocation.Refuse(sim.Get(SimOptions.Log) && sim.IsJson, "use only one of --log and --json.");
        SimInvocation.Refuse(new Option[] { SimOptions.Profile, SimOptions.Scenario, SimOptions.Plan, SimOptions.Replay }.Count(sim.Has) > 1, "use only one of --profile, --scenario, --plan and --replay.");
        SimInvocation.Refuse(sim.Get(SimOptions.Failures) < 1, "--failures must be at least 1.");
        SimInvocation.Refuse(sim.Get(SimOptions.Threads) is < 1 or > 1024, "--threads must be from 1 to 1024.");

        // --prove checks the name itself, because it also takes a canary.
        if (sim.Get(SimOptions.Plant) is { } name && !sim.Get(SimOptions.Prove))
        {
            SimInvocation.Refuse(!PlantedBugs.TryPlant(name), PlantedBugs.All.Count == 0 ? "this build has no planted bugs. Run ./bft sim in a checkout." : $"unknown planted bug '{name}'. See --list-plants.");
        }

        bool isOne = sim.Has(SimOptions.Seed) || sim.Has(SimOptions.Replay);
        if (sim.Get(SimOptions.List))
        {
            return Lists.ScenariosAsync;
        }

        if (sim.Get(SimOptions.ListPlants))
        {
            return Lists.PlantsAsync;
        }

        if (sim.Get(SimOptions.Prove))
        {
            return ProveMode.RunAsync;
        }

        if (ModelRun.IsProfile(sim.Get(SimOptions.Profile)))
        {
            SimInvocation.Refuse(sim.Get(SimOptions.PrintPlan), $"--profile {sim.Get(SimOptions.Profile)} has no plans.");
            return ModelMode.RunAsync;
        }

        if (sim.Get(SimOptions.PrintPlan))
        {
            return Lists.PlanAsync;
        }

        if (sim.Get(SimOptions.Profile) == Profiles.Exhaustive)
        {
            return ExhaustiveMode.RunAsync;
        }

        SimInvocation.Refuse(!isOne && (sim.Get(SimOptions.Log) || sim.Has(SimOptions.Html)), "--log and --html need a single run. Pass --seed N or --replay FILE.");
        SimInvocation.Refuse(sim.Get(SimOptions.CheckDeterminism) && !isOne, "--check-determinism needs a single run. Pass --seed N.");
        return sim.Get(SimOptions.CheckDeterminism) ? DeterminismCheck.RunAsync : isOne ? OneRun.RunAsync : ManyRuns.RunAsync;
    }
}
