using System.Diagnostics;

namespace Bft.Amqp.Tests.Differential;

/// <summary>Records the script of one seed at RabbitMQ, and plays it again at another broker.</summary>
internal sealed class Comparison(int seed)
{
    /// <summary>How long the second broker may take to show what RabbitMQ has shown.</summary>
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    public int Seed => seed;

    public List<PlayedStep> Steps { get; } = [];

    /// <summary>Tells whether the script ended early, because an unforeseen error made a step a race.</summary>
    public bool IsCutShort { get; private set; }

    /// <summary>The first difference, with the script up to it.</summary>
    public string? Failure { get; private set; }

    public Task RecordAsync(IBroker rabbit, SharedRestarts restarts) => PlayAsync(rabbit, restarts, async player =>
    {
        World world = new();
        Script script = new(seed, world);
        FalseRedeliveries marks = new();
        foreach (Step step in Enumerable.Range(0, Script.Restarts + 1).SelectMany(_ => script.NextPart()))
        {
            Ending ending = await Explained(Steps.Count, step, SendAsync(player, step, restarts));
            Impact impact = new(world, step, ending);
            if (impact.IsRace)
            {
                IsCutShort = true;
                return;
            }

            Probe probe = impact.ToProbe();
            Outcome outcome = await Explained(Steps.Count, step, player.SettleAsync(probe));
            player.EndStep();
            world.Apply(step, ending, outcome);
            Steps.Add(new PlayedStep(step, probe, outcome, marks.RemoveFrom(step, outcome)));
        }
    });

    public Task ReplayAsync(IBroker broker, SharedRestarts restarts) => PlayAsync(broker, restarts, async player =>
    {
        foreach ((int index, (Step step, Probe probe, Outcome expected, Outcome corrected)) in Steps.Index())
        {
            await Explained(index, step, SendAsync(player, step, restarts));
            Outcome outcome = await Explained(index, step, player.SettleAsync(probe));
            bool IsAlike() => outcome.Text == expected.Text || outcome.Text == corrected.Text;

            // The gateway answers probes while it still reads a body from the witnesses. So a delivery can come late, and
            // a queue can count a dead letter late.
            long begun = Stopwatch.GetTimestamp();
            while (!IsAlike() && MayBeLate(probe, outcome, expected) && Stopwatch.GetElapsedTime(begun) < Timeout)
            {
                await Task.Delay(10);
                outcome = await Explained(index, step, player.SettleAsync(probe));
            }

            if (!IsAlike())
            {
                Fail(index, step, $"RabbitMQ:{expected.Text}\n{broker.GetType().Name}:{outcome.Text}");
                return;
            }

            player.EndStep();
        }
    });

    /// <summary>Tells whether a delivery is missing, or the step can make dead letters and a queue has another count.</summary>
    private static bool MayBeLate(Probe probe, Outcome outcome, Outcome expected) =>
        outcome.Received.Count < expected.Received.Count
        || (probe.MayDeadLetter && string.Concat(outcome.Found) != string.Concat(expected.Found));

    private static async Task<Ending> SendAsync(Player player, Step step, SharedRestarts restarts)
    {
        // The player reads while the broker stops, because the broker waits for the answers to its closes.
        Task restarted = step.Ends == Ending.Broker ? await restarts.ArriveAsync() : Task.CompletedTask;
        Task<Ending> sent = player.SendAsync(step);
        await Task.WhenAll(restarted, sent);
        return await sent;
    }

    private async Task PlayAsync(IBroker broker, SharedRestarts restarts, Func<Player, Task> play)
    {
        using Player player = new(broker, seed);
        try
        {
            await play(player);
            await player.CleanUpAsync();
        }
        catch (Exception error)
        {
            Failure ??= $"Seed {seed} fails: {error}";
        }
        finally
        {
            restarts.Leave();
        }
    }

    private async Task<T> Explained<T>(int index, Step step, Task<T> task)
    {
        try
        {
            return await task;
        }
        catch (Exception error)
        {
            Fail(index, step, $"RabbitMQ:{Steps.ElementAtOrDefault(index)?.Outcome.Text}\nThe step fails: {error}");
            throw;
        }
    }

    private void Fail(int index, Step step, string outcomes) => Failure ??= string.Join('\n',
    [
        $"Seed {seed} differs at step {index}. Repeat it with BFT_AMQP_SEEDS={seed}..{seed}. These steps were alike:",
        .. Steps.Take(index).Select((played, number) => $"{number,4}: {played.Step}{played.Outcome.Text}"),
        $"Seed {seed} differs here:",
        $"{index,4}: {step}",
        outcomes,
    ]);
}
