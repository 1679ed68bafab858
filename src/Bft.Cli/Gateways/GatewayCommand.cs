using System.CommandLine;
using System.Net;
using System.Runtime.InteropServices;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Bft.Cli.Clusters;
using Bft.Cli.Dashboard;
using Bft.Cli.Output;
using Bft.Cli.Processes;
using Bft.Cli.Witnesses;
using Bft.Configuration;
using Bft.Gateway;
using Bft.Node;
using Bft.Protocol.Model;
using Bft.ServiceDefaults;
using Bft.Storage;

namespace Bft.Cli.Gateways;

/// <summary>`bft gateway`: serves AMQP, MQTT and HTTP clients with this identity's key.</summary>
internal static class GatewayCommand
{
    private static readonly Option<string?> Mqtt =
        Text("--mqtt", "IP:PORT", "Listen here for MQTT 3.1.1 and 5. Default, without other addresses: 127.0.0.1:1883.");
    private static readonly Option<string?> Http = Text(
        "--http", "IP:PORT", "Listen here for HTTP, and for MQTT over WebSocket. Default, without other addresses: 127.0.0.1:8080.");
    private static readonly Option<string?> Amqp =
        Text("--amqp", "IP:PORT", "Listen here for AMQP 0-9-1, which RabbitMQ's clients speak. Default, with --vhost: 127.0.0.1:5672.");
    private static readonly Option<string?> Root = Text("--root", "TOPIC", "The topic that takes all other MQTT names as subjects. Without it, they are refused.");
    private static readonly Option<string?> Users = Text("--users", "FILE", "Require a name and password from this file, which also lists each user's topics.");
    private static readonly Option<string?> Certificate =
        Text("--tls-cert", "FILE", "Use TLS on all addresses, with this PEM certificate and its chain.");
    private static readonly Option<string?> Key = Text("--tls-key", "FILE", "The certificate's private key, in PEM.");

    private static readonly Option<string[]> Topics = new("--topic")
    {
        HelpName = "TOPIC",
        Description = "A topic to serve, or a pattern such as 'site-*'. The MQTT name rates/fx/eur is the subject fx/eur of the "
            + "topic rates. Can be repeated.",
    };

    private static readonly Option<string[]> Public = new("--public")
    {
        HelpName = "TOPIC",
        Description = "Let anybody read this topic with its proofs over HTTP, without a login. Can be repeated.",
    };

    private static readonly Option<string[]> Limit = new("--limit")
    {
        HelpName = "NAME=VALUE",
        Description = $"Change a limit: {Limits.Names}. Can be repeated.",
    };

    private static readonly Option<string?> Iterations =
        Text("--iterations", "N", "How slow the hash is. Default: 600000. For a random password of a device, 10000 is enough.");

    private static readonly Option<string[]> Origins = new("--allow-origin")
    {
        HelpName = "ORIGIN",
        Description = "Let the web pages of this origin, such as https://app.example, use the gateway. Can be repeated.",
    };

    private static readonly Option<bool> NoPublisher = new("--no-publisher-property")
    {
        Description = "Do not add the user property bft-publisher, which names the verified publisher, to MQTT 5 messages.",
    };

    private static readonly Option<bool> NoPublisherHeader = new("--no-publisher-header")
    {
        Description = "Do not add the header bft-publisher to AMQP messages, so that their headers arrive as they were sent.",
    };

    private static readonly Option<bool> RetentionLoss = new("--allow-retention-loss")
    {
        Description = "Serve AMQP queues and HTTP workers although a topic's retention can delete messages that still wait.",
    };

    private static readonly Option<TimeSpan?> SessionExpiry = Options.Time(
        "--session-expiry", "End an MQTT session with its waiting messages when its client has been away for this long. Default: never.");

    private static readonly Option<bool> DiscardUnserved = new("--discard-unserved")
    {
        Description = "Give up the messages that wait for MQTT sessions in topics which this gateway no longer serves.",
    };

    private static readonly Option<bool> DiscardUndelivered = new("--discard-undelivered")
    {
        Description = "Give up the messages that queues and durable sessions cannot get, such as those that are too large or do not open.",
    };

    private static readonly Option<bool> NoTls = new("--no-tls")
    {
        Description = "Listen without TLS in a private network, such as that of containers. Passwords and messages are readable there.",
    };

    private static readonly Option<bool> Standby = new("--standby")
    {
        Description = "Wait while another process with this key is active, and take over when it fails. Start both with this option.",
    };

    private static readonly Option<bool> ReplaceState = new("--replace-state")
    {
        Description = "Drop the sessions, cursors and retained messages in the gateway's topic for those of an old state file.",
    };

    public static Command Create() => new Subcommand("gateway", "Let AMQP, MQTT and HTTP clients publish and read with this identity.", RunAsync)
    {
        Takes =
        [
            Options.Cluster, Options.Identity, Mqtt, Http, Amqp, Topics, Root, Public, VirtualHostOption.Option, Users,
            DashboardCommand.AnyLocalUser, RetentionLoss, DiscardUndelivered, DiscardUnserved, SessionExpiry,
            Certificate, Key, NoTls, Origins, Limit, NoPublisher, NoPublisherHeader, Standby, ReplaceState,
            NodeCommand.Metrics, NodeCommand.Format, NodeCommand.Level, NodeCommand.StopWithInput, .. HostOptions.OfClient,
            new Subcommand("password", "Read a password from standard input, and print its hash for the users file.", HashAsync)
            {
                Takes = [Iterations],
                Examples = """
                    Examples:
                      bft gateway password
                      bft gateway password < password.txt
                    """,
            },
        ],
        Examples = """
            Examples:
              bft gateway --topic rates --root misc
              bft gateway --topic 'site-*' --limit connections=100000
              bft gateway --amqp 127.0.0.1:5672 --vhost /=jobs --vhost trade=orders,shared
              bft gateway --amqp 127.0.0.1:5672 --vhost /=jobs --standby
              bft gateway --public releases --http 0.0.0.0:8080
              mosquitto_pub -q 1 -t rates/fx/eur -m 1.08
              curl -N localhost:8080/topics/rates

            The gateway signs every message with its key, and verifies every message that it delivers. It acknowledges a
            message only when a quorum has certified it. An address other than loopback needs --users, and --tls-cert with
            --tls-key or else --no-tls, unless the gateway has only --public topics. Without --users, it serves only you and root.
            The gateway reads the users and the certificate again when they change, and on SIGHUP. It also follows cluster.yaml.
            """,
    };

    private static Option<string?> Text(string name, string value, string description) => new(name) { HelpName = value, Description = description };

    private static async Task RunAsync(Session session)
    {
        Sighup.StopIgnoring();
        ReloadRequest reload = new();
        using PosixSignalRegistration? hangUp = OperatingSystem.IsWindows() ? null : PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
        {
            signal.Cancel = true;
            reload.Set();
        });
        await using Connection connection = Connection.Open(session, exportsTelemetry: false, watchesKey: true);
        bool isDefault = !session.Has(Mqtt) && !session.Has(Http) && !session.Has(Amqp);
        Topic[] topics =
            [.. session.Get(Topics).Select(name => name.EndsWith('*') ? PatternOf(connection, name) : Usable(connection, name))];
        Topic? root = session.Get(Root) is { } rest ? Usable(connection, rest) : null;
        VirtualHostOptions[] hosts = VirtualHostOption.Parse(session, name => Usable(connection, name));
        if (hosts.Length == 0 && session.Has(Amqp)
            && (root ?? (topics is [var only] && !NameMap.IsPattern(only) ? only : null)) is { } usual)
        {
            hosts = [new("/", usual)];
        }

        // A relative path would stay with the old folder when the working directory is swapped for a new one.
        string? FullPathOf(Option<string?> option) => session.Get(option) is { } path ? Path.GetFullPath(path) : null;
        Limits defaults = Limits.For(SystemLimits.Read().HeapBytes);
        GatewayOptions options = new()
        {
            PublicTopics = [.. session.Get(Public).Select(name => name.EndsWith('*') ? connection.Topic(name) : connection.ReadableTopic(name))],
            Mqtt = isDefault && (topics.Length + hosts.Length > 0 || root is not null) ? new IPEndPoint(IPAddress.Loopback, 1883) : AddressOf(session, Mqtt),
            Http = isDefault ? new IPEndPoint(IPAddress.Loopback, 8080) : AddressOf(session, Http),
            Metrics = AddressOf(session, NodeCommand.Metrics),
            Amqp = AddressOf(session, Amqp) ?? (hosts.Length > 0 ? new IPEndPoint(IPAddress.Loopback, 5672) : null),
            VirtualHosts = hosts,
            IsStandby = session.Get(Standby),
            ReplacesState = session.Get(ReplaceState),
            Topics = [.. topics, .. hosts.Select(host => host.Topic).Except(topics).Where(topic => topic != root)],
            Root = root,
            KeyWatch = connection.KeyWatch,
            Secrets = new FileWatch(FullPathOf(Users), FullPathOf(Certificate), FullPathOf(Key)),
            Users = session.Get(Users) is { } users ? UserFile.Load(users) : null,
            Certificates = CertificatesOf(session),
            UsersPath = FullPathOf(Users),
            CertificatePaths = FullPathOf(Certificate) is { } certificate ? (certificate, FullPathOf(Key)!) : null,
            Reload = reload,
            Limits = Parsed("--limit: ", () => session.Get(Limit).Aggregate(defaults, (limits, text) => limits.With(text))),
            AllowedOrigins = [.. session.Get(Origins).Select(OriginOf)],
            HasPublisherProperty = !session.Get(NoPublisher),
            HasPublisherHeader = !session.Get(NoPublisherHeader),
            AllowsAnyLocalUser = session.Get(DashboardCommand.AnyLocalUser),
            AllowsRetentionLoss = session.Get(RetentionLoss),
            DiscardsUndelivered = session.Get(DiscardUndelivered),
            DiscardsUnserved = session.Get(DiscardUnserved),
            SessionExpirySeconds = uint.CreateSaturating(Math.Ceiling((session.Get(SessionExpiry) ?? TimeSpan.MaxValue).TotalSeconds)),
            AllowsPlaintext = session.Get(NoTls),
            Collector = HostOptions.CollectorOf(session),
            Log = new StreamWriter(StandardOutput.Open(), bufferSize: 32 * 1024),
            OnLogOpened = log => connection.Watch.Log = log.WitnessNotice,
            LogFormat = session.IsJson ? LogFormat.Json : NodeCommand.FormatOf(session),
            LogLevel = NodeCommand.LevelOf(session),
        };
        CommandException.ThrowIfAny(options.WhyIllegal());
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        if (session.Get(NodeCommand.StopWithInput))
        {
            _ = NodeCommand.StopWithInputAsync(stop);
        }

        await GatewayHost.RunAsync(connection.Client, options, stop.Token);
    }

    private static Topic Usable(Connection connection, string name)
    {
        try
        {
            return Granted(connection, name);
        }
        catch (CommandException refused) when (refused.Code == ExitCode.Invalid && connection.Cluster.Directory.Mentions(name)
            && connection.Cluster.ClientOf(connection.Client.Identity) is not null)
        {
            // An admin who removes one topic must not keep the gateway from starting again.
            Session.Warn($"The gateway cannot serve a topic yet: {refused.Message}");
            return new Topic(name);
        }
    }

    private static Topic Granted(Connection connection, string name) =>
        connection.Topic(name) is var topic
            && connection.MayBeTrue(cluster => cluster.MayPublish(topic, connection.Client.Identity))
            ? topic
            : connection.ReadableTopic(name);

    private static Topic PatternOf(Connection connection, string pattern)
    {
        (ClusterFile cluster, Crypto.PublicKey key) = (connection.Cluster, connection.Client.Identity);
        CommandException.ThrowIfAny(Topic.WhyIllegal(pattern) is { } why ? $"'{pattern}' is not a valid pattern. {why}"
            : pattern.AsSpan(..^1).Contains('*') ? $"--topic: '{pattern}' may have a * only at its end."
            : null);
        // The directory may grant such topics at any time.
        return cluster.Directory.IsUsed || cluster.Topics.Any(policy => User.Intersect([policy.Pattern], pattern).Any()
            && (policy.Readers.Contains(key) || policy.Publishers.Contains(key))) ? new Topic(pattern) : Usable(connection, pattern);
    }

    internal static IPEndPoint? AddressOf(Session session, Option<string?> option) => session.Get(option) is not { } text ? null
        : IPEndPoint.TryParse(text.Replace("localhost:", "127.0.0.1:", StringComparison.Ordinal), out IPEndPoint? address)
            && (address.Port != 0 || text.EndsWith(":0", StringComparison.Ordinal)) ? address
        : throw new CommandException(ExitCode.Usage, $"{option.Name}: '{text}' is not a valid address. Write IP:PORT, such as 127.0.0.1:1883.");

    private static string OriginOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri is { Scheme: "http" or "https", PathAndQuery: "/" }
            ? uri.GetLeftPart(UriPartial.Authority)
            : throw new CommandException(ExitCode.Usage, $"--allow-origin: '{text}' is not an origin. Write a scheme, a host and perhaps a port, such as http://localhost:3000.");

    private static X509Certificate2Collection? CertificatesOf(Session session)
    {
        if ((session.Get(Certificate), session.Get(Key)) is not ({ } certificate, { } key))
        {
            return session.Has(Certificate) || session.Has(Key) ? throw new CommandException(ExitCode.Usage, "TLS needs both --tls-cert and --tls-key.") : null;
        }

        return Parsed("", () => Access.LoadCertificates(certificate, key));
    }

    private static T Parsed<T>(string prefix, Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (FormatException error)
        {
            throw new CommandException(ExitCode.Usage, prefix + error.Message);
        }
    }

    private static async Task HashAsync(Session session)
    {
        int iterations = session.Get(Iterations) is not { } text ? PasswordHash.UsualIterations
            : Quantity.Count(text) is >= PasswordHash.IterationsMin and <= PasswordHash.IterationsMax and long count ? (int)count
            : throw new CommandException(ExitCode.Usage, "--iterations must be a number from 10,000 to 10,000,000.");
        string? password = await Task.Run(() => Console.IsInputRedirected ? ReadPiped() : ReadHidden(session)).WaitAsync(session.Interrupted);
        string hash = string.IsNullOrEmpty(password)
            ? throw new CommandException(ExitCode.Usage, "the password is empty. Write it as one line on standard input.")
            : PasswordHash.Of(Encoding.UTF8.GetBytes(password), iterations).ToString();
        session.Answer(hash);
        session.Event(new PasswordEvent(hash));
    }

    /// <summary>Unlike the console's reader, this one knows a byte-order mark.</summary>
    private static string? ReadPiped()
    {
        using StreamReader input = new(StandardDescriptors.OpenInput());
        return input.ReadLine();
    }

    private static string ReadHidden(Session session)
    {
        session.Note("Type the password and press Enter. It is not shown.");
        string password = "";
        while (Console.ReadKey(intercept: true) is { Key: not ConsoleKey.Enter } key)
        {
            password = key.Key == ConsoleKey.Backspace ? password[..Math.Max(0, password.Length - 1)] : password + key.KeyChar;
        }

        return password;
    }
}
