using System.CommandLine;
using Bft.Bench.Faults;
using Bft.Bench.Floors;
using Bft.Bench.Peers;
using Bft.Bench.Results;
using Bft.Bench.Running;
using Bft.Cli;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Cli.Witnesses;
using Bft.Protocol.Model;

namespace Bft.Bench.Commands;

/// <summary>`bft bench`: how fast it is here, measured with real processes.</summary>
internal static class BenchCommand
{
    private const string ClosedLoops = "For throughput, size, publishers and fanout";

    private static readonly Argument<string[]> Workloads = new("WORKLOAD")
    {
        HelpName = "WORKLOAD",
        Arity = ArgumentArity.ZeroOrMore,
        Description = $"What to measure: {string.Join(", ", BenchRun.Workloads)}.",
        DefaultValueFactory = _ => ["throughput", "latency"],
    };

    private static readonly Option<bool> Peers = new("--peers")
    {
        Description = "For throughput and latency: also send the same messages through NATS JetStream (three replicas) "
            + "and RabbitMQ (a quorum queue on three nodes), if they are installed, and show the ratios. "
            + "For queues and amqp: do so with RabbitMQ. For gateway: with Mosquitto.",
    };

    private static readonly Option<SmartBuild?> BftSmart = new("--bft-smart")
    {
        HelpName = "DIR",
        Description = "With --peers: also measure BFT-SMaRt 2.0 (four replicas). DIR is a build of it that contains "
            + "lib and config. This needs a JDK.",
        CustomParser = result => new SmartBuild(result.Tokens[0].Value),
    };

    private static readonly Option<int[]> Size = new("--size")
    {
        HelpName = "BYTES",
        AllowMultipleArgumentsPerToken = true,
        Description = "The payload size of a message, such as 100, 1KiB or 1MiB. The default is 100. For throughput "
            + "it is 16, 100, 1KiB, 16KiB and 1MiB, and with --peers it is 100 and 1KiB.",
        CustomParser = result => [.. result.Tokens.Select(token => SizeOf(token.Value, result.AddError))],
    };

    private static readonly Option<TimeSpan?> Seconds = Options.Time(
        "--seconds", "How long to measure each figure. The default is 10s, or 4s with --peers.");

    private static readonly Option<TimeSpan?> WarmUp = Options.Time(
        "--warm-up",
        "How long to run the load before each measurement. The default is 3s, or 2s with --peers. Without this option, "
            + "a newly started cluster also gets a longer warm-up, so that its code is fully compiled.");

    private static readonly Option<double?> Rate = new("--rate")
    {
        HelpName = "N",
        Description = "The highest rate that the cluster sustains, in messages per second. Fixed-rate runs use a share "
            + "of it. By default it is measured first.",
    };

    private static readonly Option<int[]> Load = new("--load")
    {
        HelpName = "PERCENT",
        AllowMultipleArgumentsPerToken = true,
        Description = "For latency: the loads to measure, in percent of --rate. 0 means one message at a time.",
        DefaultValueFactory = _ => [0, 10, 50, 80],
    };

    private static readonly Option<int> Rounds = new("--rounds")
    {
        HelpName = "N",
        Description = "How often to repeat faulty, recovery, transport, queues, amqp, order and --peers (3 by default for --peers). "
            + "The medians are shown.",
        DefaultValueFactory = _ => 5,
    };

    private static readonly Option<string[]> Fault = new("--fault")
    {
        HelpName = "FAULT",
        AllowMultipleArgumentsPerToken = true,
        Description = $"For faulty: how one witness misbehaves ({string.Join(", ", BenchRun.Faults)}).",
        DefaultValueFactory = _ => [.. BenchRun.Faults],
    };

    private static readonly Option<string[]> Feature = new("--feature")
    {
        HelpName = "FEATURE",
        AllowMultipleArgumentsPerToken = true,
        Description = $"For features: what to measure ({string.Join(", ", BenchRun.Features)}). The default is all.",
    };

    private static readonly Option<int> Streams = new("--streams")
    {
        HelpName = "N",
        Description = "For idle-streams and heads: the number of streams.",
        DefaultValueFactory = _ => 2000,
    };

    private static readonly Option<int[]> Count = new("--count")
    {
        HelpName = "N",
        AllowMultipleArgumentsPerToken = true,
        Description = "For publishers and fanout: the numbers of publishers or receivers to measure. The default is "
            + "1 10 100 1000 for publishers and 1 10 100 for fanout.",
        DefaultValueFactory = _ => [],
    };

    private static readonly Option<int> Witnesses = new("--witnesses", "-n")
    {
        HelpName = "N",
        Description = "The number of witnesses.",
        DefaultValueFactory = _ => 4,
    };

    private static readonly Option<int> Seed = new("--seed")
    {
        HelpName = "N",
        Description = "The seed for the payloads. The same seed gives the same messages.",
        DefaultValueFactory = _ => 1,
    };

    private static readonly Option<string> Payload = new("--payload")
    {
        HelpName = "random|json",
        Description = $"{ClosedLoops}: fill messages with random bytes, or with JSON, which compresses.",
        DefaultValueFactory = _ => "random",
    };

    private static readonly Option<bool> Compress = new("--compress")
    {
        Description = $"{ClosedLoops}: compress batches, as `bft publish --compress` does.",
    };

    private static readonly Option<int[]> RoundTrip = new("--round-trip")
    {
        HelpName = "MS",
        AllowMultipleArgumentsPerToken = true,
        Description = "For wan: the round trips to measure, in milliseconds.",
        DefaultValueFactory = _ => [20, 100, 200],
    };

    private static readonly Option<bool> Verbose = new("--verbose")
    {
        Description = "Without a workload: measure more sizes and loads, and show every figure.",
    };

    private static readonly Option<string?> Compare = new("--compare")
    {
        HelpName = "FILE",
        Arity = ArgumentArity.ZeroOrOne,
        Description = "Compare the results with a file that --json wrote, and exit with code 14 if a figure is more than "
            + "10 % worse. Without FILE, compare with the figures that come with this program.",
    };

    public static Command Create()
    {
        Options.Demand(Rounds, value => value >= 1, "--rounds must be at least 1.");
        Options.Demand(Streams, value => value is >= 4 and <= 260_000, "--streams must be from 4 to 260,000.");
        Options.Demand(Count, value => (value ?? []).All(count => count is >= 1 and <= 4000), "--count must be from 1 to 4,000.");
        Options.Demand(Witnesses, value => value is >= 4 and <= 64, "--witnesses must be from 4 to 64.");
        Options.Demand(Rate, value => value is null or >= 10, "--rate must be at least 10.");
        Options.Demand(Load, value => (value ?? []).All(load => load is >= 0 and <= 100), "--load must be from 0 to 100.");
        Options.Demand(RoundTrip, value => (value ?? []).All(time => time is >= 1 and <= 1000), "--round-trip must be from 1 to 1,000.");
        Workloads.AcceptOnlyFromAmong([.. BenchRun.Workloads]);
        Fault.AcceptOnlyFromAmong([.. BenchRun.Faults]);
        Feature.AcceptOnlyFromAmong([.. BenchRun.Features]);
        Payload.AcceptOnlyFromAmong("random", "json");
        Subcommand command = new("bench", BenchLauncher.BenchDescription, Measurement.Running(RunAsync))
        {
            Workloads, Peers, BftSmart, Size, Seconds, WarmUp, Rate, Load, Rounds, Fault, Feature, Count, Streams, Witnesses, Seed, Payload,
            Compress, RoundTrip, Verbose, Compare,
        };
        Options.Demand(
            command,
            result => !result.GetValue(Peers) || result.GetValue(Workloads)!.All(workload => BenchRun.WorkloadsOfPeers.Contains(workload, StringComparer.Ordinal)),
            "--peers works only with throughput and latency, and with queues, gateway and amqp.");
        Options.Demand(command, result => result.GetValue(Peers) || result.GetValue(BftSmart) is null, "--bft-smart needs --peers.");
        HelpWithExamples.Add(command, """
            Examples:
              bft bench                                             show the main figures (about a minute)
              bft bench --verbose                                   show all figures (about two minutes)
              bft bench wan                                         put 20, 100 and 200 ms between the parties
              bft bench throughput --compare                        compare with the published figures
              bft bench throughput --size 100 --seconds 60
              bft bench throughput --size 1KiB --payload json --compress
              bft bench latency --size 1KiB --rate 200000
              bft bench latency --load 0                            send one message at a time
              bft bench faulty --fault dead --rounds 5 --json
              bft bench catchup
              bft bench features --feature publishing jobs --size 100
              bft bench --peers                                     compare with NATS and RabbitMQ (about half an hour)
              bft bench --peers --bft-smart build/install/library   also compare with BFT-SMaRt
              bft bench queues --peers                              compare a work queue with RabbitMQ's
              bft bench amqp --peers                                compare an AMQP queue with RabbitMQ's

            Workloads:
              throughput    the highest rate of one publisher and one receiver, on a fresh cluster for each size
              latency       one message at a time with the time of each stage, then fixed rates
              faulty        half the highest rate with one faulty witness, in turn with a healthy cluster
              fanout        the highest rate with several receivers
              publishers    the highest rate with several publishers, each with its own key and journal
              size          the highest rate with 4, 7, 10 and 13 witnesses
              replay        a late receiver that reads a backlog of up to 1 GiB
              recovery      the time until a killed witness is ready again, and until it has caught up
              catchup       the highest rate while a witness catches up, and without that
              receipt       the time to verify one receipt without cached signatures
              transport     TLS on loopback beside Unix sockets
              idle-streams  the witnesses' memory before and after creating many streams
              heads         the signed heads of one topic with many streams
              wan           rate and latency with all parties apart, and with one distant witness
              hash          Bft's hashing of a 2 MiB body beside the framework's SHA-256
              gateway       MQTT at QoS 1 beside the library, and the gateway's memory with --count subscribers
              amqp          persistent messages through a gateway's queue, with confirms and acks, at 100 B and 1 KiB
              order         the highest rate and a lone message's latency with four orderers, in turn with a plain topic
              features      the processor time of each feature through each interface, as a multiple of the library's
              messaging     work queues, encryption, requests and subjects beside plain publishing
              queues        the rate of 1, 100 and 1,000 workers, and the time that three need for jobs of very uneven length

            Faults:
              dead          the witness is killed
              slow          it is 200 ms away in each direction
              hostile       it floods the others with useless signatures
              garbling      it sends invalid data

            Each witness runs in its own process on a free port of 127.0.0.1. It uses TLS and flushes to disk
            before it acknowledges. The publisher and the receiver run in this process. The receiver checks
            every byte, and the run fails if a message is lost, duplicated or changed.

            A fixed-rate run sends messages on a schedule. Latency counts from the time at which a message was
            due, even if it could not be sent then. Other systems run with their default durability, and a
            second time with flushing if they offer it. All temporary files are removed at the end.
            A witness writes at most 2 GiB. docs/reference/cli.md describes the JSON fields.

            The comparison with BFT-SMaRt is not like for like. It orders all clients' requests, which Bft does
            not, and gets one unsigned message per request, at most 2,048 in flight. It has no consumers, so one
            replica's word counts as delivery, and the CPU time of its Java client counts as server time.
            """);
        return command;
    }

    /// <summary>What stands in the witnesses' place while the transport floor is measured.</summary>
    public static Command CreateDiscard()
    {
        Option<string> directory = new("--directory") { Required = true };
        Option<string> listen = new("--listen") { Required = true };
        Option<string> journal = new("--journal") { Required = true };
        Option<double> flushes = new("--flushes") { Required = true };
        return new Subcommand(DiscardParty.Command, "Discard all input, to measure the transport alone.", RunPartyAsync)
        {
            Takes = [directory, listen, journal, flushes],
            Hidden = true,
        };

        async Task RunPartyAsync(Session session)
        {
            using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
            _ = NodeCommand.StopWithInputAsync(stop);
            await DiscardParty.RunAsync(session.Get(directory), session.Get(listen), session.Get(journal), session.Get(flushes), Console.Out, stop.Token);
        }
    }

    /// <summary>The hostile witness that `bench faulty` puts in an honest one's place.</summary>
    public static Command CreateHostile()
    {
        Option<string> directory = new("--directory") { Required = true };
        Option<string> listen = new("--listen") { Required = true };
        Option<string> run = new("--run") { Required = true };
        Option<bool> garbled = new("--garbled");
        return new Subcommand(HostileParty.Command, "Act as the hostile witness of `bench faulty`.", RunPartyAsync)
        {
            Takes = [Options.Cluster, directory, listen, run, garbled],
            Hidden = true,
        };

        async Task RunPartyAsync(Session session)
        {
            using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
            _ = NodeCommand.StopWithInputAsync(stop);
            await HostileParty.RunAsync(session.Get(Options.Cluster)!, session.Get(directory), session.Get(listen), session.Get(run), session.Get(garbled), Console.Out, stop.Token);
        }
    }

    private static async Task<ExitCode> RunAsync(Session session)
    {
        if (session.Get(BftSmart)?.Problem is { } problem)
        {
            throw new CommandException(ExitCode.Usage, problem);
        }

        bool hasPeers = session.Get(Peers);
        bool isOverview = !hasPeers && !session.Has(Workloads)
            && !(session.Has(Size) || session.Has(Seconds) || session.Has(WarmUp) || session.Has(Rate) || session.Has(Load)
                || session.Has(Payload) || session.Has(Compress));
        BenchOptions options = new()
        {
            HasPeers = hasPeers,
            BftSmart = session.Get(BftSmart),
            Workloads = isOverview ? [] : session.Get(Workloads),
            IsDetailed = session.IsJson || session.Get(Verbose) || session.Has(Compare),
            RoundTrips = session.Get(RoundTrip),
            Witnesses = session.Get(Witnesses),
            Sizes = session.Get(Size) ?? [],
            Time = session.Get(Seconds) ?? TimeSpan.FromSeconds(hasPeers ? 4 : 10),
            WarmUp = session.Get(WarmUp) ?? TimeSpan.FromSeconds(hasPeers ? 2 : 3),
            IsWarmedFirst = !session.Has(WarmUp),
            Rate = session.Get(Rate),
            Loads = session.Get(Load),
            Rounds = hasPeers && !session.Has(Rounds) ? 3 : session.Get(Rounds),
            Faults = session.Get(Fault),
            Features = session.Has(Feature) ? session.Get(Feature) : BenchRun.Features,
            Counts = session.Get(Count) ?? [],
            Streams = session.Get(Streams),
            Seed = session.Get(Seed),
            IsJson = session.Get(Payload) == "json",
            IsCompressed = session.Get(Compress),
        };
        Published? published = session.Has(Compare) ? PublishedIn(session.Get(Compare) ?? Path.Combine(AppContext.BaseDirectory, "figures.json")) : null;
        BenchView view = new(session) { LogsSteps = hasPeers && (session.IsJson || Console.IsErrorRedirected) };
        if (!MeasuredProgram.IsNative)
        {
            session.Note("The measured bft is not the native program, which `./bft install` builds and which is faster.");
        }

        try
        {
            await using (new ProgressLine(session, () => view.Progress))
            {
                await BenchRun.RunAsync(options, view, session.Interrupted);
            }
        }
        finally
        {
            view.Show(isBrief: isOverview && !session.Get(Verbose));
        }

        return published is null ? ExitCode.Ok : new ComparisonView(session).Show(published, view.Cases);
    }

    private static Published PublishedIn(string path)
    {
        try
        {
            return Published.Parse(File.ReadLines(path));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new CommandException(ExitCode.Usage, $"Could not read the figures in {path}: {error.Message}");
        }
    }

    internal static int SizeOf(string text, Action<string> addError)
    {
        if (NumberOptions.Bytes(text) is >= 8 and <= 1024 * 1024 and long size)
        {
            return (int)size;
        }

        addError($"'{PlainText.Escape(text)}' is not a valid size. Write a size from 8 to 1MiB, such as 100 or 16KiB.");
        return 8;
    }
}
