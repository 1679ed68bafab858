using System.CommandLine;
using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Commands;

/// <summary>`bft init`: a new cluster's keys, certificates, identities and cluster.yaml.</summary>
internal static class InitCommand
{
    private static readonly Option<int> Witnesses = new("--witnesses", "-n")
    {
        HelpName = "N",
        Description = $"Number of witnesses, from {CommitteeSize.Min} to {CommitteeSize.Max}. A cluster of 3f + 1 "
            + "tolerates f faulty witnesses.",
        DefaultValueFactory = _ => CommitteeSize.Min,
    };

    private static readonly Option<string> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Output directory. Existing files are never overwritten.",
        DefaultValueFactory = _ => "cluster",
    };

    private static readonly Option<string> Name = new("--name")
    {
        HelpName = "NAME",
        Description = "The cluster's name. It is part of the cluster id and cannot change later.",
        DefaultValueFactory = _ => "bft",
    };

    private static readonly Option<string[]> Host = new("--host")
    {
        HelpName = "HOST",
        Description = "Host name or IP address of the witnesses. Give it once to put all witnesses on one host with "
            + "consecutive ports, or once per witness to use --port on each host.",
        DefaultValueFactory = _ => ["127.0.0.1"],
    };

    private static readonly Option<int> Port = new("--port")
    {
        HelpName = "PORT",
        Description = "The first witness's port.",
        DefaultValueFactory = _ => 7400,
    };

    private static readonly Option<string?> Unix = new("--unix")
    {
        HelpName = "DIR",
        Description = "Also give each witness a Unix socket (DIR/w0.sock, DIR/w1.sock, ...) for processes on its "
            + "host. Only the witness's user may have write access to DIR.",
    };

    private static readonly Option<string[]> Client = new("--client")
    {
        HelpName = "NAME",
        Description = "Name of a client to create, with access to all topics. Repeat it for more clients.",
        DefaultValueFactory = _ => ["client"],
    };

    public static Command Create(Interruption interruption)
    {
        Command command = new("init", "Create a cluster: keys, TLS certificates, client identities and cluster.yaml.")
        {
            Witnesses, Out, Name, Host, Port, Unix, Client,
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft init --witnesses 4 --out cluster
              bft init --out cluster --host w0.example --host w1.example --host w2.example --host w3.example
              bft init --out cluster --client alice --client bob
              bft init --out cluster --unix /run/bft
            """);
        Session.Bind(command, interruption, session => Task.FromResult(Run(session)));
        return command;
    }

    private static ExitCode Run(Session session)
    {
        string directory = session.Get(Out);
        ClusterFolder folder = new(Path.Combine(directory, ClusterFolder.ClusterFileName));
        Uri[] addresses = Addresses(session.Get(Witnesses), session.Get(Host), session.Get(Port));
        string[] clients = Clients(session.Get(Client));
        string name = session.Get(Name);
        if (Topic.WhyIllegal(name) is not null)
        {
            throw new CommandException(ExitCode.Usage, "--name must be 1 to 255 bytes long, without control characters.");
        }

        ClusterFile file = ClusterMaker.Make(folder, name, addresses, clients, Sockets(session.Get(Unix)));
        if (session.IsJson)
        {
            session.Json.Write("cluster", fields =>
            {
                fields.WriteString("cluster", file.Genesis.Cluster.ToString());
                fields.WriteString("file", folder.ClusterFilePath);
                fields.WriteNumber("witnesses", addresses.Length);
                fields.WriteNumber("quorum", file.Committee.Size.Quorum);
                fields.WriteStartArray("clients");
                Array.ForEach(clients, fields.WriteStringValue);
                fields.WriteEndArray();
            });
            return ExitCode.Ok;
        }

        CommitteeSize size = file.Committee.Size;
        string path = Screen.Quoted(folder.ClusterFilePath);
        session.Say($"""
            Created a cluster of {size.Count} witnesses in {directory}. A quorum is {size.Quorum}, and {size.FaultyMax} may be faulty.
              cluster.yaml        shared by all witnesses and clients; contains no secrets
              {$"witness-0 … {size.Count - 1}",-18}  private keys; move each to its witness's machine
              {"clients/" + clients[0] + (clients.Length > 1 ? " …" : ""),-18}  private key for publishing and subscribing
            Cluster id: {file.Genesis.Cluster}

            Next, start each witness (--index 0 to {size.Count - 1}), then publish and subscribe:
              {Screen.Program} node --cluster {path} --index 0
              {Screen.Program} publish news --cluster {path} --message hello
              {Screen.Program} subscribe news --cluster {path} --from earliest
            """);
        return ExitCode.Ok;
    }

    private static Uri[] Addresses(int witnesses, string[] hosts, int port)
    {
        if (witnesses is < CommitteeSize.Min or > CommitteeSize.Max)
        {
            throw new CommandException(
                ExitCode.Usage,
                $"--witnesses must be from {CommitteeSize.Min} to {CommitteeSize.Max}. "
                + $"It takes {CommitteeSize.Min} to tolerate one faulty witness.");
        }

        if (hosts.Length != 1 && hosts.Length != witnesses)
        {
            throw new CommandException(
                ExitCode.Usage, $"--host must be given once, or once per witness ({witnesses} times), not {hosts.Length} times.");
        }

        int last = hosts.Length == 1 ? port + witnesses - 1 : port;
        if (port < 1 || last > ushort.MaxValue)
        {
            throw new CommandException(
                ExitCode.Usage, $"--port: the witnesses would use ports {port} to {last}, but ports must be from 1 to 65535.");
        }

        return [.. Enumerable.Range(0, witnesses).Select(index => hosts.Length == 1 ? Address(hosts[0], port + index) : Address(hosts[index], port))];
    }

    private static Func<int, string>? Sockets(string? directory)
    {
        if (directory is not { Length: > 0 })
        {
            return directory is null ? null : throw new CommandException(ExitCode.Usage, "--unix is empty, but must be a directory.");
        }

        string full = OperatingSystem.IsWindows() ? directory : Path.GetFullPath(directory); // a path on the witnesses' hosts
        return WitnessEntry.WhyNoSocket(SocketOf(CommitteeSize.Max)) is { } problem ? throw new CommandException(ExitCode.Usage, $"--unix: {problem}.") : SocketOf;

        string SocketOf(int index) => string.Create(CultureInfo.InvariantCulture, $"{full.TrimEnd('/')}/w{index}.sock");
    }

    private static Uri Address(string host, int port) =>
        Uri.CheckHostName(host) is UriHostNameType.Unknown or UriHostNameType.Basic
            ? throw new CommandException(
                ExitCode.Usage, $"--host: '{host}' is not a valid host. Write a host name or an IP address, without a port.")
            : new UriBuilder(Uri.UriSchemeHttps, host, port).Uri;

    private static string[] Clients(string[] names)
    {
        if (names.Select(ClusterFolder.WhyNoClient).FirstOrDefault(reason => reason is not null) is { } reason)
        {
            throw new CommandException(ExitCode.Usage, $"--client: {reason}");
        }

        return names.Distinct(StringComparer.Ordinal).Count() == names.Length ? names : throw new CommandException(ExitCode.Usage, "--client: the same name was given twice.");
    }
}
