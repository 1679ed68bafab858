using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Subscribing;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Cli.Messaging;

/// <summary>`bft consume`: takes jobs from a topic, alone or as a member of a group.</summary>
internal static class ConsumeCommand
{
    private const int ConcurrencyMax = 256;
    private const int MaxAckPendingMax = 16_384;

    private static readonly TimeSpan AckWaitMax = TimeSpan.FromHours(12);

    private static readonly Argument<string> Topic = new("TOPIC") { Description = "The topic with the jobs." };

    private static readonly Option<string?> Exec = new("--exec", "-e")
    {
        HelpName = "COMMAND",
        Description = "Run this shell command for each job, with the job as its input. Exit code 0 acknowledges it. Default: print the jobs.",
    };

    private static readonly Option<string?> Group = new("--group", "-g")
    {
        HelpName = "NAME",
        Description = "Share the jobs with the other members of this group. The cluster keeps the group's progress.",
    };

    private static readonly Option<string?> Name = new("--name")
    {
        HelpName = "NAME",
        Description = "Without --group, the name under which this machine keeps the progress. Default: consume.",
    };

    private static readonly Option<int?> Concurrency = new("--concurrency")
    {
        HelpName = "N",
        Description = "Run this many commands at once. Jobs with the same key run in order. Default: 1.",
    };

    private static readonly Option<int?> MaxDeliver = new("--max-deliver")
    {
        HelpName = "N",
        Description = "Move a job to the dead letters after this many failed deliveries. Default: 5.",
    };

    private static readonly Option<TimeSpan?> AckWait = Options.Time("--ack-wait", "Kill the command after this long, and count a failure. Default: 30s.");

    private static readonly Option<TimeSpan?> Drain = Options.Time(
        "--drain", "After a signal, take no new job, and let running commands finish for this long. Default: kill them at once.");

    private static readonly Option<TimeSpan?> RetryDelay = Options.Time(
        "--retry-delay", "Wait this long before a failed job comes again. Default: 1s, and then 8 times as long after each failure.");

    private static readonly Option<double?> RetryBackoff = new("--retry-backoff")
    {
        HelpName = "FACTOR",
        Description = "Multiply the delay by this after each further failure. Default: 8, or 1 if --retry-delay is given.",
    };

    private static readonly Option<TimeSpan?> RetryDelayMax = Options.Time("--retry-delay-max", "Let the delay grow to at most this. Default: 10m.");

    private static readonly Option<int?> MaxAckPending = new("--max-ack-pending")
    {
        HelpName = "N",
        Description = "Hold at most this many unfinished jobs. After a crash, as many may come again as redeliveries. Default: 1024.",
    };

    private static readonly Option<string?> DeadLetters = new("--dead-letters")
    {
        HelpName = "TOPIC",
        Description = "The topic for jobs that keep failing. Default: dead/ followed by the group or the name.",
    };

    private static readonly Option<bool> AllowGaps = new("--allow-gaps")
    {
        Description = "Go on with a warning when retention or a restore has taken waiting jobs. Without it, the worker stops with "
            + "exit code 10, and a group does not start on a topic whose retention ignores it. With it, a job above "
            + "--spool-bytes becomes a dead letter, and does not stop the worker.",
    };

    public static Command Create() => new Subcommand(
        "consume", "Work on a topic's jobs, alone or in a group, with retries and dead letters.", BusConnection.Running(RunAsync))
    {
        Takes =
        [
            Topic, Options.Cluster, Options.Identity, Exec, Group, Name, Concurrency, MaxDeliver, AckWait, Drain, RetryDelay,
            RetryBackoff, RetryDelayMax, MaxAckPending, DeadLetters, SubscribeOptions.Subject, SubscribeOptions.Dedupe,
            AllowGaps, MessageLoop.Count, SubscribeOptions.Raw, LargeOutput.SpoolBytes, ConsumeRun.TimeoutOption, .. HostOptions.OfClient,
        ],
        Examples = """
            Examples:
              bft consume jobs --exec ./resize.sh
              bft consume jobs --group mill --concurrency 8 --drain 20s --exec ./resize.sh
              bft consume jobs --exec ./mail.sh --max-deliver 20 --retry-delay 5s --retry-backoff 2 --retry-delay-max 1h
              bft consume jobs --group images --subject 'image/#' --dedupe 10000 --exec ./resize.sh
              bft subscribe dead/mill --json

            The command finds BFT_SENDER, BFT_SUBJECT, BFT_KEY, BFT_ID, BFT_REDELIVERY and BFT_DELIVERIES in its
            environment. A job can come more than once. --count counts deliveries, including those that fail, and
            the exit code is 17 if a job has failed in its last delivery.
            If the command's program is missing or not executable, `bft consume` stops, and no job counts as failed.
            All members of a group need the same --subject, so give other subjects another group. A topic with --until-done
            must name them: `bft topic edit jobs --until-done 'images=image/#'`.
            """,
    };

    private static async Task RunAsync(Session session, Connection connection, MessageBus bus)
    {
        ConsumeOptions defaults = new();
        ConsumeOptions options = new()
        {
            Group = session.Get(Group),
            Name = session.Get(Name) ?? defaults.Name,
            Concurrency = session.Get(Concurrency) ?? defaults.Concurrency,
            MaxDeliver = session.Get(MaxDeliver) ?? defaults.MaxDeliver,
            AckWait = session.Get(AckWait) ?? defaults.AckWait,
            RetryBackoff = session.Get(RetryBackoff),
            RetryDelayMax = session.Get(RetryDelayMax) ?? defaults.RetryDelayMax,
            MaxAckPending = session.Get(MaxAckPending) ?? defaults.MaxAckPending,
            Subjects = SubscribeOptions.SubjectsOf(session),
            DuplicateWindow = session.Get(SubscribeOptions.Dedupe) ?? 0,
            AllowGaps = session.Get(AllowGaps),
        };

        // Setting the delay makes it fixed, so the default is left unset, unless the limit is below it.
        TimeSpan? delay = session.Get(RetryDelay) ?? (options.RetryDelayMax < defaults.RetryDelay ? options.RetryDelayMax : null);
        options = delay is null ? options : options with { RetryDelay = delay.Value };
        Topic topic = connection.Topic(connection.FullTopicName(session.Get(Topic)));
        options = options.Group is { } group ? options with { Group = connection.Group(group) } : options;
        Topic dead = connection.Topic(session.Get(DeadLetters) ?? DeadLettersOf(connection, options));
        CommandException.ThrowIfAny(ProblemWith(session, options, dead == topic));

        // A short name may mean a group that this client has not read of yet, and the library then finds its dead letters.
        options = options with { DeadLetterTopic = options.Group is null || session.Has(DeadLetters) ? dead.Name : null };
        _ = connection.ReadableTopic(topic.Name);
        if (session.Has(RetryDelayMax) && session.Has(RetryDelay) && !session.Has(RetryBackoff))
        {
            session.Note("--retry-delay-max has no effect, because --retry-delay is fixed without --retry-backoff.");
        }

        if (session.Get(Exec) is { } exec)
        {
            ExecCheck.AtStart(exec);
        }

        await using MissingTopic missing = new(session, connection, topic);
        MessageFormat format = MessagePrinter.FormatOf(session, session.Get(SubscribeOptions.Raw));
        using MessagePrinter printer = new(format, isDurable: true, session.Interrupted);
        await new ConsumeRun(session, options, session.Get(Exec), session.Get(Drain) ?? TimeSpan.Zero, printer).RunAsync(connection, bus, topic);
    }

    private static string DeadLettersOf(Connection connection, ConsumeOptions options)
    {
        string usual = $"dead/{options.Group ?? options.Name}";
        return Protocol.Model.Topic.WhyIllegal(usual) is not null
            || connection.MayBeTrue(cluster => cluster.MayPublish(new Topic(usual), connection.Client.Identity))
            ? usual
            : options.DeadLetterTopicFor(connection.Client).Name;
    }

    private static string? ProblemWith(Session session, ConsumeOptions options, bool isOwnDeadLetterTopic) =>
        session.Has(Group) && session.Has(Name) ? "use only one of --group and --name."
        : options.Group is "" || options.Name is "" ? "--group and --name must not be empty."
        : session.Get(Exec) is { } exec && string.IsNullOrWhiteSpace(exec) ? "--exec is empty, which would acknowledge every job without any work."
        : session.Has(Exec) && session.Has(SubscribeOptions.Raw) ? "use only one of --exec and --raw."
        : session.Has(Concurrency) && !session.Has(Exec) ? "--concurrency needs --exec."
        : session.Has(Drain) && !session.Has(Exec) ? "--drain needs --exec."
        : session.Get(Drain) > AckWaitMax ? "--drain can be at most 12h."
        : options.Concurrency is < 1 or > ConcurrencyMax ? $"--concurrency must be from 1 to {ConcurrencyMax}."
        : options.MaxDeliver < 1 ? "--max-deliver must be at least 1."
        : options.MaxAckPending < options.Concurrency || options.MaxAckPending > MaxAckPendingMax
            ? $"--max-ack-pending must be from {options.Concurrency}, the concurrency, to {MaxAckPendingMax}."
        : options.AckWait > AckWaitMax || options.RetryDelay > AckWaitMax || options.RetryDelayMax > AckWaitMax
            ? "--ack-wait, --retry-delay and --retry-delay-max can be at most 12h."
        : session.Get(RetryDelayMax) < options.RetryDelay ? "--retry-delay-max must be at least --retry-delay."
        : options.RetryBackoff is not (null or (>= 1 and <= 1000)) ? "--retry-backoff must be from 1 to 1000."
        : isOwnDeadLetterTopic ? "the dead letters need another topic than the jobs. Set --dead-letters."
        : null;
}
