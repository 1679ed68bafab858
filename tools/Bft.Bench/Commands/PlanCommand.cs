using System.CommandLine;
using System.Text;
using Bft.Bench.Planning;
using Bft.Cli;
using Bft.Cli.Clusters;
using Bft.Cli.Files;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Configuration;
using Bft.Protocol.Membership;

namespace Bft.Bench.Commands;

/// <summary>`bft plan`: what a cluster would do, before there is one.</summary>
internal static class PlanCommand
{
    private static readonly int[] ValidatedSizes = [100, 1024, 16 * 1024];

    private static readonly Option<int> Witnesses = new("--witnesses", "-n")
    {
        HelpName = "N",
        Description = "The number of witnesses, from 4 to 64. --cluster takes it from cluster.yaml instead.",
        DefaultValueFactory = _ => 4,
    };

    private static readonly Option<int> Size = new("--size")
    {
        HelpName = "BYTES",
        Description = "The size of a message, from 8 to 1MiB.",
        CustomParser = result => BenchCommand.SizeOf(result.Tokens[0].Value, result.AddError),
        DefaultValueFactory = _ => 100,
    };

    private static readonly Option<double?> Rate = new("--rate")
    {
        HelpName = "N",
        Description = "The messages per second of all publishers together. The default is half of the capacity.",
    };

    private static readonly Option<int> Publishers = new("--publishers") { HelpName = "N", Description = "The number of publishers. All send at the same rate.", DefaultValueFactory = _ => 1 };

    private static readonly Option<int> Receivers = new("--receivers") { HelpName = "N", Description = "The number of receivers. Each receives every message.", DefaultValueFactory = _ => 1 };

    private static readonly Option<string> LinkName = new("--link")
    {
        HelpName = "LINK",
        Description = $"The network between any two machines: {string.Join(", ", Link.Presets.Select(link => link.Name))}.",
        DefaultValueFactory = _ => "lan",
    };

    private static readonly Option<double?> Bandwidth = new("--bandwidth")
    {
        HelpName = "MBIT",
        Description = "The bandwidth of each machine in each direction, in Mbit/s. It overrides that of --link.",
    };

    private static readonly Option<TimeSpan?> Delay = Options.Time("--delay", "The one-way network delay. It overrides that of --link.");

    private static readonly Option<double?> Cores = new("--cores")
    {
        HelpName = "N",
        Description = "The number of cores of each machine, assumed to be as fast as the measured ones. "
            + "The default is the number on this machine.",
    };

    private static readonly Option<bool> Shared = new("--shared")
    {
        Description = "Assume that all processes share one machine, as in `bft bench`. By default each has its own.",
    };

    private static readonly Option<double?> Retention = new("--retention")
    {
        HelpName = "DAYS",
        Description = "How many days witnesses keep messages. The default is the retention of the topic * in --cluster, "
            + "or forever.",
    };

    private static readonly Option<string?> Costs = new("--costs")
    {
        HelpName = "FILE",
        Description = "Read the cost of each stage from FILE. If FILE does not exist, measure the costs and write them to it. "
            + "In a file of your own, a party's cost that is left out counts as 0.",
    };

    private static readonly Option<bool> Validate = new("--validate")
    {
        Description = "Also run the cluster on this machine and show the predicted, simulated and measured figures. "
            + "Exit with code 14 if a prediction is off by more than 25 %.",
    };

    private static readonly Option<TimeSpan?> Seconds = Options.Time("--seconds", "With --validate: how long to measure each figure. The default is 3s.");

    private static readonly Option<int> Seed = new("--seed") { HelpName = "N", Description = "The seed for the simulation.", DefaultValueFactory = _ => 1 };

    public static Command Create()
    {
        Options.Demand(Witnesses, value => value is >= CommitteeSize.Min and <= CommitteeSize.Max, "--witnesses must be from 4 to 64.");
        Options.Demand(Rate, value => value is null or (> 0 and <= 1e9), "--rate must be above 0 and at most 1,000,000,000.");
        Options.Demand(Publishers, value => value is >= 1 and <= 1000, "--publishers must be from 1 to 1,000.");
        Options.Demand(Receivers, value => value is >= 0 and <= 1000, "--receivers must be from 0 to 1,000.");
        Options.Demand(Bandwidth, value => value is null or (>= 0.01 and <= 1e6), "--bandwidth must be from 0.01 to 1,000,000 Mbit/s.");
        Options.Demand(Cores, value => value is null or (>= 0.1 and <= 1024), "--cores must be from 0.1 to 1,024.");
        Options.Demand(Retention, value => value is null or (> 0 and <= 36500), "--retention must be above 0 and at most 36,500 days.");
        LinkName.AcceptOnlyFromAmong([.. Link.Presets.Select(link => link.Name)]);
        Subcommand command = new("plan", BenchLauncher.PlanDescription, Measurement.Running(RunAsync))
        {
            Witnesses, Options.Cluster, Size, Rate, Publishers, Receivers, LinkName, Bandwidth, Delay, Cores, Shared, Retention, Costs, Validate, Seconds, Seed,
        };
        StorageOptions.AddTo(command);
        Options.Demand(
            command,
            result => result.GetResult(Options.Cluster) is null or { Implicit: true } || result.GetResult(Witnesses) is null or { Implicit: true },
            "Use either --cluster or --witnesses, not both.");
        Options.Demand(command, result => !result.GetValue(Validate) || result.GetValue(Publishers) <= 10, "--validate works with at most 10 publishers.");
        HelpWithExamples.Add(command, """
            Examples:
              bft plan --witnesses 7 --size 1KiB --rate 20000 --link continent --cores 8
              bft plan --costs costs.json                           measure the costs once and keep them
              bft plan --costs costs.json --cluster cluster/cluster.yaml --receivers 10 --rate 5000
              bft plan --costs costs.json --bandwidth 100 --delay 20ms --retention 7 --json
              bft plan --validate --shared --link loopback          check the prediction against a real run

            The command first measures this machine for about three minutes, unless --costs names an existing file.
            It times hashing, signing, flushing and copying, and what a batch, a byte and a message cost in real
            clusters. It then predicts the figures with a formula, and shows a queueing simulation beside them.
            docs/reference/performance.md describes the model.

            Links, with each machine's bandwidth and the one-way delay:
              loopback          100 Gbit/s, none
              lan               10 Gbit/s, 0.1 ms
              metro             10 Gbit/s, 1 ms
              continent         1 Gbit/s, 15 ms
              intercontinental  1 Gbit/s, 75 ms

            Object storage for a year of history, with example prices:
              bft plan --rate 10 --size 16KiB --retention 1y --local-bytes 100GB \
                --read-back 500GB --price-storage 0.02 --price-egress 0.01 \
                --price-put 0.005 --price-get 0.0004 --price-delete 0

            No prices are built in. Without any, the plan shows only bytes and requests. A GB is 1,000,000,000 bytes.
            docs/reference/sizing.md explains the figures, and how to spread topics over several clusters.
            """);
        return command;
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        Deployment deployment = DeploymentOf(session);
        Tiering? tiering = StorageOptions.TieringOf(session, deployment);
        PlanView view = new(session);
        StageCosts costs;
        await using (new ProgressLine(session, () => view.Bench.Progress))
        {
            costs = await CostsAsync(session, view);
        }

        Plan plan = Plan.Of(costs, deployment, session.Get(Rate));
        view.Show(costs, plan, session.Get(Seed));
        ClusterSplitView.Show(session, plan);
        if (tiering is not null)
        {
            new StorageView(session).Show(plan, tiering, StorageOptions.PricesOf(session));
        }

        if (!session.Get(Validate))
        {
            return ExitCode.Ok;
        }

        IReadOnlyList<Validated> validated;
        await using (new ProgressLine(session, () => view.Bench.Progress))
        {
            TimeSpan time = session.Get(Seconds) ?? TimeSpan.FromSeconds(3);
            int[] sizes = session.Has(Size) ? [deployment.Size] : ValidatedSizes;
            validated = await new PlanValidation(costs, deployment, TimeSpan.FromSeconds(3), time, view.Bench).RunAsync(sizes, session.Interrupted);
        }

        return view.Show(validated);
    }

    private static async Task<StageCosts> CostsAsync(Session session, PlanView view)
    {
        string? path = session.Get(Costs);
        if (path is not null && File.Exists(path))
        {
            try
            {
                return StageCosts.Parse(await File.ReadAllTextAsync(path, session.Interrupted));
            }
            catch (FormatException error)
            {
                throw new CommandException(ExitCode.Usage, $"{path} does not contain valid stage costs: {error.Message} Delete the file to measure them again.");
            }
        }

        if (path is not null && !Directory.Exists(Path.GetDirectoryName(Path.GetFullPath(path))))
        {
            throw new CommandException(ExitCode.Usage, $"Cannot write {path}, because its folder does not exist.");
        }

        StageCosts costs = await Calibration.MeasureAsync(view.Bench, session.Interrupted);
        if (path is not null)
        {
            ReplacedFile.WriteAll(path, "the costs file", Encoding.UTF8.GetBytes(costs.ToJson()));
        }

        return costs;
    }

    private static Deployment DeploymentOf(Session session)
    {
        Link preset = Link.Presets.Single(link => link.Name == session.Get(LinkName));
        (double? megabits, TimeSpan? delay) = (session.Get(Bandwidth), session.Get(Delay));
        Deployment deployment = new()
        {
            Witnesses = new CommitteeSize(session.Get(Witnesses)),
            Size = session.Get(Size),
            Publishers = session.Get(Publishers),
            Receivers = session.Get(Receivers),
            Link = new Link(megabits is null && delay is null ? preset.Name : "named", megabits * 1e6 / 8 ?? preset.BytesPerSecond, delay?.TotalSeconds ?? preset.DelaySeconds),
            Cores = session.Get(Cores) ?? Environment.ProcessorCount,
            IsShared = session.Get(Shared),
        };
        if (session.Has(Options.Cluster) || (ClusterFolder.IsInEnvironment && !session.Has(Witnesses)))
        {
            ClusterFile file = ClusterFolder.Of(session).Load();
            TopicPolicy? policy = file.Topics.FirstOrDefault(topic => topic.Pattern == "*");
            deployment = deployment with { Witnesses = file.Committee.Size, Limits = file.Limits, RetainAge = policy?.RetainAge, RetainBytes = policy?.RetainBytes };
        }

        if (deployment.Size > deployment.Limits.MessageBytesMax - 1024)
        {
            throw new CommandException(ExitCode.Usage, $"--size is too large. The cluster accepts messages of up to {deployment.Limits.MessageBytesMax} bytes, including their metadata.");
        }

        return session.Get(Retention) is { } days ? deployment with { RetainAge = TimeSpan.FromDays(days), RetainBytes = null } : deployment;
    }
}
