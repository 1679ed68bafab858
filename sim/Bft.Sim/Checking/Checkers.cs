namespace Bft.Sim;

/// <summary>All properties, in the order of their exit codes.</summary>
internal static class Checkers
{
    /// <summary>Exit code of the first checker's violations; the next one's is one more, and so on.</summary>
    public const int FirstExitCode = 10;

    private static readonly string[] Names = [.. All().Select(checker => checker.Name)];

    /// <summary>New ones, for one run.</summary>
    public static IReadOnlyList<Checker> All() =>
    [
        new Consistency(),
        new Integrity(),
        new Validity(),
        new Totality(),
        new Order(),
        new NoDuplication(),
        new Durability(),
        new HonestEquivocation(),
        new CertificateValidity(),
        new Bounded(),
        new Accountability(),
        new NoCrash(),
        new FreshAcks(),
        new Authenticity(),
        new StoredData(),
        new Thresholds(),
        new AccessControl(),
        new OneChain(),
        new TakeOvers(),
        new Shares(),
        new GoodParts(),
        new FairVote(),
        new Completeness(),
        new OneOwner(),
        new SameRules(),
        new Revocation(),
        new StaysPurged(),
        new Proofs(),
        new UntilDone(),
        new Restores(),
    ];

    /// <summary>Tells whether a checker applies to a run. Most assume that disks keep what is durable, which a restore breaks.</summary>
    public static bool Applies(Checker checker, RunPlan plan) => checker switch
    {
        Consistency or Integrity or NoDuplication or CertificateValidity or Bounded or Accountability or NoCrash or Authenticity
            or Restores or SameRules => true,
        Proofs or UntilDone or StaysPurged or Verdicts or Hoard or CombinedProgress => plan.IsCombined || !plan.HasRestores,
        _ => plan is { IsCombined: false, HasRestores: false },
    };

    /// <exception cref="ArgumentException">There is no such checker.</exception>
    public static int ExitCodeOf(string name) => Array.IndexOf(Names, name) is var index and >= 0
        ? FirstExitCode + index
        : throw new ArgumentException($"There is no checker '{name}'.", nameof(name));

#if PLANTED
    /// <summary>For each checker a falsified report that only it must see.</summary>
    public static IReadOnlyList<string> Canaries => [.. Names.Select(name => "canary-" + name)];
#endif
}
