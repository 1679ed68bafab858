using Bft.Sim.Gateways;
using Bft.Sim.Groups;
using Bft.Sim.Orders;

namespace Bft.Sim;

/// <summary>A promise that a run over modelled topics has broken.</summary>
/// <param name="Checker">The cluster's checker for that kind of promise, which gives the exit code.</param>
/// <param name="Property">The name of the check.</param>
/// <param name="Text">What was seen.</param>
internal sealed record ModelViolation(string Checker, string Property, string Text);

/// <summary>The result of one seed in a profile that has modelled topics in place of witnesses.</summary>
/// <param name="Violation">Null if every check held.</param>
/// <param name="Counts">How often some things have happened, by their names in the plural.</param>
internal sealed record ModelRun(ModelViolation? Violation, (string Name, long Count)[] Counts)
{
    public static bool IsProfile(string? profile) => profile is Profiles.Groups or Profiles.Gateways or Profiles.Orders;

    public static ModelRun Perform(string profile, ulong seed) => profile switch
    {
        Profiles.Groups => Of(new GroupRun(seed).Run()),
        Profiles.Gateways => Of(new GatewaysRun(seed).Run()),
        _ => Of(new OrdersRun(seed).Run()),
    };

    private static ModelRun Of(OrdersRun run) => new(
        run.Ledger.Violation,
        [("crashes", run.Crashes), ("openings", run.Ledger.Openings), ("cuts", run.Ledger.Cuts),
            ("replacements", run.Ledger.Replacements), ("restores", run.Restores),
            ("deliveries", run.Ledger.Deliveries), ("skipped batches", run.Ledger.Skips), ("batches without a position", run.Ledger.Unplaced)]);

    private static ModelRun Of(GroupRun run) => new(
        run.Checkers.Violation,
        [("crashes", run.Crashes), ("deliveries", run.Checkers.Deliveries),
            ("repeats", run.Checkers.Repeats), ("dead letters", run.Checkers.DeadLetters)]);

    private static ModelRun Of(GatewaysRun run) => new(
        run.Ledger.Violation,
        [("crashes", run.Crashes), ("takeovers", run.Ledger.TakeOvers), ("confirms", run.Ledger.Confirms),
            ("repeats", run.Ledger.Repeats)]);
}
