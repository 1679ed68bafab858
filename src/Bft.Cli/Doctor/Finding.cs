using Bft.Cli.Output;

namespace Bft.Cli.Doctor;

/// <summary>Something that is wrong with a cluster, and what to do about it. Its texts are not escaped.</summary>
/// <param name="Kind">A stable name, which docs/troubleshooting.md explains.</param>
/// <param name="Subject">The witness, topic, group or gateway that it is about. It is empty for the whole cluster.</param>
/// <param name="Problem">Sentences that say what is wrong.</param>
/// <param name="Advice">Sentences that say what to do.</param>
internal sealed record Finding(string Kind, string Subject, string Problem, string Advice) : JsonEvent("finding")
{
    public static Finding Unchecked(string subject, string problem) => new(
        "unchecked", subject, problem, "Run `bft doctor` again. If the finding stays, compare this cluster.yaml with those of the witnesses.");
}

/// <summary>The last line of `bft doctor`.</summary>
internal sealed record CheckupEvent(int Findings, int Witnesses, int Topics, int Groups, int Gateways) : JsonEvent("checkup");

/// <summary>The ages from which waiting messages are a finding.</summary>
/// <param name="Lag">For a job that is due.</param>
/// <param name="Hold">For a message that a topic keeps until a consumer is done.</param>
internal sealed record AgeLimits(TimeSpan Lag, TimeSpan Hold)
{
    public static AgeLimits Usual { get; } = new(Lag: TimeSpan.FromHours(1), Hold: TimeSpan.FromDays(2));
}
