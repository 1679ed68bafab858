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
        session.Event(new CostsEvent { Costs = JsonSerializer.Deserialize<Dictionary<string, JsonElement>>(costs.ToJson())! });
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
            session.Event(new ValidationEvent(
                Name: one.Name,
                Predicted: one.Predicted,
                Simulated: one.Simulated,
                Measured: one.Measured,
                Error: one.Error,
                SimulationError: one.SimulationError,
                IsMet: one.IsMet));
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
            session.Event(new StageEvent(
                Name: stage.Name,
                CapacityPerSecond: stage.Capacity,
                Busy: busy,
                QueuedBatches: now.IsWindow ? null : queue,
                IsSlowest: stage.Name == plan.Slowest.Name));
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
                session.Event(new PathStepEvent(
                    To: end,
                    Name: step.Name,
                    TransferMilliseconds: step.Transfer * 1e3,
                    DelayMilliseconds: step.Delay * 1e3,
                    WorkMilliseconds: step.Work * 1e3));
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
            session.Event(new PlannedQueueEvent(
                By: name,
                Seconds: seconds,
                Messages: messages,
                Bytes: messages * plan.Deployment.Size));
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
                session.Event(new OtherPlanEvent(
                    Witnesses: count,
                    Link: link.Name,
                    CapacityPerSecond: other.Capacity,
                    Fits: same.Fits,
                    DeliveredMilliseconds: same.Fits ? same.DeliveredSeconds * 1e3 : null));
            }

            table.AddRow([.. cells.Select(Markup.Escape)]);
        }

        _output.Show(table);
    }

    private void ShowPlan(Plan plan, PlanSimulation simulation, PlanSimulation fast)
    {
        Deployment what = plan.Deployment;
        double egress = (plan.PublisherEgress * what.Publishers) + (plan.WitnessEgress * what.Witnesses.Count);
        session.Event(new PlanSummaryEvent(
            Witnesses: what.Witnesses.Count,
            Publishers: what.Publishers,
            Receivers: what.Receivers,
            PayloadBytes: what.Size,
            RatePerSecond: plan.Rate,
            Link: what.Link.Name,
            BandwidthBytesPerSecond: what.Link.BytesPerSecond,
            DelayMilliseconds: what.Link.DelaySeconds * 1e3,
            Cores: what.Cores,
            Shared: what.IsShared,
            CapacityPerSecond: plan.Capacity,
            SimulatedCapacityPerSecond: fast.EndToEndPerSecond,
            Slowest: plan.Slowest.Name,
            Fits: plan.Fits,
            GrowthPerSecond: plan.Growth,
            SecondsUntilPublishersWait: plan.Fits ? null : plan.Room / plan.Growth,
            BatchMessages: plan.BatchMessages,
            SimulatedBatchMessages: simulation.BatchMessages,
            CertifiedMilliseconds: plan.Fits ? plan.CertifiedSeconds * 1e3 : null,
            SimulatedCertifiedMillisecondsP50: simulation.CertifiedP50 * 1e3,
            SimulatedCertifiedMillisecondsP99: simulation.CertifiedP99 * 1e3,
            DeliveredMilliseconds: plan.Fits ? plan.DeliveredSeconds * 1e3 : null,
            SimulatedDeliveredMillisecondsP50: simulation.DeliveredP50 * 1e3,
            SimulatedDeliveredMillisecondsP99: simulation.DeliveredP99 * 1e3,
            PublisherEgressBytesPerDay: Plan.PerDay(plan.PublisherEgress),
            WitnessEgressBytesPerDay: Plan.PerDay(plan.WitnessEgress),
            EgressBytesPerDay: Plan.PerDay(egress),
            EgressBytesPerMonth: Plan.PerMonth(egress),
            DiskBytesPerDayPerWitness: Plan.PerDay(plan.WitnessDisk),
            DiskBytesPerMonthPerWitness: Plan.PerMonth(plan.WitnessDisk),
            KeptBytesPerWitness: plan.KeptBytes));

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
