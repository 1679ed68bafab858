namespace Bft.Bench.Tests.Queues;

/// <summary>What happens to one delivery of a job.</summary>
internal enum Step
{
    Ack,
    Nak,

    /// <summary>The worker refuses the job for good.</summary>
    Term,

    /// <summary>The job runs until all other jobs of its scene have ended, and then succeeds.</summary>
    Slow,

    /// <summary>The handler does not end before the system gives up on it.</summary>
    Hang,

    /// <summary>The worker stops cleanly in the middle of the job.</summary>
    Stop,

    /// <summary>The worker's process gets SIGKILL.</summary>
    Kill,

    /// <summary>The worker's process gets SIGSTOP. It continues after the scene, and acknowledges the job then.</summary>
    Freeze,
}

/// <summary>A job with a step for each time that it runs. Any further run succeeds.</summary>
/// <param name="Number">Its payload.</param>
/// <param name="Steps">The steps.</param>
/// <param name="IsBacklog">Whether it is published only when all workers are busy.</param>
internal sealed record ScriptedJob(int Number, Step[] Steps, bool IsBacklog = false)
{
    public Step StepOf(int run) => run < Steps.Length ? Steps[run] : Step.Ack;

    public override string ToString() => $"job {Number} [{string.Join(' ', Steps)}]{(IsBacklog ? " in the backlog" : "")}";
}

/// <summary>Jobs that are published together. The next scene begins when they have all ended.</summary>
internal sealed record Scene(string Name, ScriptedJob[] Jobs);

/// <summary>Makes the scenes of a seed. They say what happens to each job, whichever worker gets it.</summary>
internal sealed class WorkerScript(int seed)
{
    public const int Workers = 3;
    public const int MaxDeliver = 3;
    public const string AllKilled = "all workers are killed";
    public const string StopInLastDelivery = "a clean stop in the last delivery";

    /// <summary>Only the workers of the last scene have this limit, so a slow machine cannot end a slow job.</summary>
    public static readonly TimeSpan AckWait = TimeSpan.FromSeconds(20);

    private readonly Random _random = new(seed);
    private int _jobs;

    public Scene[] Scenes()
    {
        Scene[] scenes =
        [
            Shuffled("uneven jobs", [Job(Step.Slow), Job(Step.Slow), .. Quick(12)]),
            Shuffled("a clean stop", [Interrupted(Step.Stop), Job(Step.Slow), .. Quick(6)]),
            Shuffled("a kill", [Interrupted(Step.Kill), Job(Step.Slow), .. Quick(6)]),
            Shuffled("a frozen worker", [Interrupted(Step.Freeze), Job(Step.Slow), .. Quick(6)]),
            WithBacklog("all workers stop", Step.Stop),
            WithBacklog(AllKilled, Step.Kill),
            Shuffled("a job that kills each worker", [Job([.. Enumerable.Repeat(Step.Kill, MaxDeliver)]), .. Quick(3)]),
            Shuffled(StopInLastDelivery, [Job([.. Naks(MaxDeliver - 1), Step.Stop])]),
        ];
        _random.Shuffle(scenes);
        return [.. scenes, Shuffled("hung handlers", [Interrupted(Step.Hang), Job([.. Naks(MaxDeliver - 1), Step.Hang]), .. Quick(6)])];
    }

    private static IEnumerable<Step> Naks(int count) => Enumerable.Repeat(Step.Nak, count);

    private ScriptedJob Job(params Step[] steps) => new(_jobs++, steps);

    /// <summary>Returns up to MaxDeliver naks, and then an ack or a term.</summary>
    private Step[] Ending() => [.. Naks(_random.Next(2) * _random.Next(1, MaxDeliver + 1)), _random.Next(5) == 0 ? Step.Term : Step.Ack];

    private ScriptedJob[] Quick(int count) => [.. Enumerable.Range(0, count).Select(_ => Job(Ending()))];

    private ScriptedJob Interrupted(Step how) => Job([.. Naks(_random.Next(MaxDeliver - 1)), how, .. Ending()]);

    private Scene WithBacklog(string name, Step how) => new(name,
    [
        .. Enumerable.Range(0, Workers).Select(_ => Interrupted(how)),
        .. Enumerable.Range(0, 4).Select(_ => Job(Step.Ack) with { IsBacklog = true }),
    ]);

    private Scene Shuffled(string name, ScriptedJob[] jobs)
    {
        _random.Shuffle(jobs);
        return new Scene(name, jobs);
    }
}
