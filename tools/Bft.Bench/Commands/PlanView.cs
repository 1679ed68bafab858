using System.Globalization;
using System.Text.Json;
using Bft.Bench.Planning;
using Bft.Cli;
using Bft.Protocol.Membership;
using Spectre.Console;
using static Bft.Bench.Commands.PlanOutput;
using Link = Bft.Bench.Planning.Link;

namespace Bft.Bench.Commands;

/// <summary>What `bft plan` shows: tables, or a line of JSON for each of their rows.</summary>
internal sealed class PlanView(Session session)
{
    private const double Mega = 1e6;
    private const double Giga = 1e9;
    private static readonly int[] Committees = [4, 7, 10, 16, 31, 64];
    private static readonly double[] QueueTimes = [1, 10, 60, 600, 3600];

    private readonly PlanOutput _output = new(session);

    /// <summary>Says what goes on while something is measured.</summary>
    public BenchView Bench { get; } = new(session, isMachineShown: false);

    public void Show(StageCosts costs, Plan plan, int seed)
    {
        if (session.IsJson)
        {
            session.Json.Write("costs", fields =>
            {
                using JsonDocument document = JsonDocument.Parse(costs.ToJson());
                foreach (JsonProperty cost in document.RootElement.EnumerateObject())
                {
                    cost.WriteTo(fields);
                }
            });
        }

        ShowStages(plan);
        ShowPath(plan);
        PlanSimulation simulation = PlanSimulation.AtRate(costs, plan, seed);
        PlanSimulation fast = PlanSimulation.AtCapacity(costs, plan, seed);
        ShowQueues(plan, simulation);
        ShowOthers(costs, plan);
        ShowPlan(plan, simulation, fast);
    }

    /// <returns><see cref="ExitCode.Slower"/> when a prediction is off by more than <see cref="Validated.ErrorMax"/>.</returns>
    public ExitCode Show(IReadOnlyList<Validated> validated)
    {
        Table table = NewTable("validated", "predicted", "simulated", "measured", "error", "of the simulation", "");
        foreach (Validated one in validated)
        {
            table.AddRow(Markup.Escape(one.Name), Text(one.Predicted), Text(one.Simulated), Text(one.Measured), Percent(one.Error), Percent(one.SimulationError), one.IsMet ? "" : "[red]off[/]");
            _output.Write("validation", ("name", one.Name), ("predicted", one.Predicted), ("simulated", one.Simulated), ("measured", one.Measured), ("error", one.Error), ("simulationError", one.SimulationError), ("isMet", one.IsMet));
        }

        _output.Show(table);
        int off = validated.Count(one => !one.IsMet);
        session.Say(string.Create(CultureInfo.InvariantCulture, $"{off} of {validated.Count} predictions are off by more than {Validated.ErrorMax:P0}."));
        return off > 0 ? ExitCode.Slower : ExitCode.Ok;
    }

    private void ShowStages(Plan plan)
    {
        Table table = NewTable("stage", "messages/s at most", "busy", "batches there");
        foreach (Stage stage in plan.Full.Stages())
        {
            Stage now = plan.Times.Stages().Single(one => one.Name == stage.Name);
            (double busy, double queue) = (plan.BatchesPerSecond * now.SecondsPerBatch, plan.QueueOf(now));
            table.AddRow(Markup.Escape(stage.Name), Text(stage.Capacity), Percent(busy), now.IsWindow ? "" : Text(queue));
            _output.Write("stage", ("name", stage.Name), ("capacityPerSecond", stage.Capacity), ("busy", busy), ("queuedBatches", now.IsWindow ? null : queue), ("isSlowest", stage.Name == plan.Slowest.Name));
        }

        _output.Show(table);
    }

    private void ShowPath(Plan plan)
    {
        Table table = NewTable("way of a batch (ms)", "M/B", "L", "P", "sum");
        foreach ((string end, IEnumerable<PathStep> steps) in new[] { ("certified", plan.Times.PathToCertified()), ("delivered", plan.Times.PathToDelivered()) })
        {
            foreach (PathStep step in steps)
            {
                _output.Write("step", ("to", end), ("name", step.Name), ("transferMilliseconds", step.Transfer * 1e3), ("delayMilliseconds", step.Delay * 1e3), ("workMilliseconds", step.Work * 1e3));
                if (end == "delivered")
                {
                    table.AddRow(Markup.Escape(step.Name), Text(step.Transfer * 1e3), Text(step.Delay * 1e3), Text(step.Work * 1e3), Text(step.Seconds * 1e3));
                }
            }
        }

        _output.Show(table);
    }

    private void ShowQueues(Plan plan, PlanSimulation simulation)
    {
        Table table = NewTable("sent and not certified", "after (s)", "messages", "MB");
        IEnumerable<(string Name, double Seconds, double Messages)> rows =
            [.. QueueTimes.Select(at => ("predicted", at, plan.QueueAt(at))), .. simulation.Queue.Select(sample => ("simulated", sample.Seconds, sample.Messages))];
        foreach ((string name, double seconds, double messages) in rows)
        {
            table.AddRow(name, Text(seconds), Text(messages), Text(messages * plan.Deployment.Size / Mega));
            _output.Write("queue", ("by", name), ("seconds", seconds), ("messages", messages), ("bytes", messages * plan.Deployment.Size));
        }

        _output.Show(table);
    }

    /// <summary>The same messages with more witnesses and longer links.</summary>
    private void ShowOthers(StageCosts costs, Plan plan)
    {
        Table table = NewTable("witnesses", [.. Link.Presets.SelectMany(link => new[] { $"{link.Name}: messages/s", "ms" })]);
        foreach (int count in Committees)
        {
            List<string> cells = [count.ToString(CultureInfo.InvariantCulture)];
            foreach (Link link in Link.Presets)
            {
                Plan other = Plan.Of(costs, plan.Deployment with { Witnesses = new CommitteeSize(count), Link = link });
                Plan same = Plan.Of(costs, other.Deployment, plan.Rate);
                cells.AddRange([Text(other.Capacity), same.Fits ? Text(same.DeliveredSeconds * 1e3) : "–"]);
                _output.Write("other", ("witnesses", count), ("link", link.Name), ("capacityPerSecond", other.Capacity), ("fits", same.Fits), ("deliveredMilliseconds", same.Fits ? same.DeliveredSeconds * 1e3 : null));
            }

            table.AddRow([.. cells.Select(Markup.Escape)]);
        }

        _output.Show(table);
    }

    private void ShowPlan(Plan plan, PlanSimulation simulation, PlanSimulation fast)
    {
        Deployment what = plan.Deployment;
        double egress = (plan.PublisherEgress * what.Publishers) + (plan.WitnessEgress * what.Witnesses.Count);
        _output.Write(
            "plan", ("witnesses", what.Witnesses.Count), ("publishers", what.Publishers), ("receivers", what.Receivers), ("payloadBytes", what.Size), ("ratePerSecond", plan.Rate), ("link", what.Link.Name),
            ("bandwidthBytesPerSecond", what.Link.BytesPerSecond), ("delayMilliseconds", what.Link.DelaySeconds * 1e3), ("cores", what.Cores), ("shared", what.IsShared),
            ("capacityPerSecond", plan.Capacity), ("simulatedCapacityPerSecond", fast.EndToEndPerSecond), ("slowest", plan.Slowest.Name), ("fits", plan.Fits), ("growthPerSecond", plan.Growth),
            ("secondsUntilPublishersWait", plan.Fits ? null : plan.Room / plan.Growth), ("batchMessages", plan.BatchMessages), ("simulatedBatchMessages", simulation.BatchMessages),
            ("certifiedMilliseconds", plan.Fits ? plan.CertifiedSeconds * 1e3 : null), ("simulatedCertifiedMillisecondsP50", simulation.CertifiedP50 * 1e3), ("simulatedCertifiedMillisecondsP99", simulation.CertifiedP99 * 1e3),
            ("deliveredMilliseconds", plan.Fits ? plan.DeliveredSeconds * 1e3 : null), ("simulatedDeliveredMillisecondsP50", simulation.DeliveredP50 * 1e3), ("simulatedDeliveredMillisecondsP99", simulation.DeliveredP99 * 1e3),
            ("publisherEgressBytesPerDay", Plan.PerDay(plan.PublisherEgress)), ("witnessEgressBytesPerDay", Plan.PerDay(plan.WitnessEgress)), ("egressBytesPerDay", Plan.PerDay(egress)), ("egressBytesPerMonth", Plan.PerMonth(egress)),
            ("diskBytesPerDayPerWitness", Plan.PerDay(plan.WitnessDisk)), ("diskBytesPerMonthPerWitness", Plan.PerMonth(plan.WitnessDisk)), ("keptBytesPerWitness", plan.KeptBytes));

        Table table = NewTable("plan", "predicted", "simulated");
        table.AddRow("messages/s at most", Text(plan.Capacity), Text(fast.EndToEndPerSecond));
        table.AddRow("messages per batch", Text(plan.BatchMessages), Text(simulation.BatchMessages));
        table.AddRow("certified, mean and p50 (ms)", plan.Fits ? Text(plan.CertifiedSeconds * 1e3) : "–", Text(simulation.CertifiedP50 * 1e3));
        table.AddRow("delivered, mean and p50 (ms)", plan.Fits ? Text(plan.DeliveredSeconds * 1e3) : "–", Text(simulation.DeliveredP50 * 1e3));
        Row("sent by each publisher", plan.PublisherEgress);
        Row("sent by each witness", plan.WitnessEgress);
        Row("sent by all", egress);
        Row("written by each witness", plan.WitnessDisk);
        _output.Show(table);
        session.Say(string.Create(CultureInfo.InvariantCulture, $"The slowest stage is '{plan.Slowest.Name}', with {Text(plan.Capacity)} messages/s. ") + (plan.Fits
            ? string.Create(CultureInfo.InvariantCulture, $"A rate of {Text(plan.Rate)}/s fits and uses {plan.Rate / plan.Capacity:P0} of that.")
            : string.Create(CultureInfo.InvariantCulture, $"A rate of {Text(plan.Rate)}/s does not fit. The queue grows by {Text(plan.Growth)} messages/s, and publishers have to wait after {Text(plan.Room / plan.Growth)} s.")));
        session.Say(plan.KeptBytes is { } kept ? $"Each witness keeps {Text(kept / Giga)} GB." : "Each witness keeps all messages, because no retention is set.");

        void Row(string name, double perSecond) => table.AddRow(
            name, string.Create(CultureInfo.InvariantCulture, $"{Text(perSecond / Mega)} MB/s, {Text(Plan.PerDay(perSecond) / Giga)} GB a day, {Text(Plan.PerMonth(perSecond) / Giga)} GB in 30 days"), "");
    }
}
