using System.CommandLine;
using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Configuration;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Cli.Setup;

/// <summary>`bft init`: a new cluster.yaml, either with all keys or from the operators' public entries.</summary>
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

    private static readonly Option<string[]> From = new("--from")
    {
        HelpName = "FILE",
        Description = "A witness.yaml from `bft witness init`. Give one for each witness, in index order. Then no "
            + "witness keys are created.",
        AllowMultipleArgumentsPerToken = true,
    };

    private static readonly Option<string[]> Client = new("--client")
    {
        HelpName = "NAME[=KEY]",
        Description = "A client with access to all topics. NAME creates a key, and NAME=KEY admits an existing public "
            + "key. Repeat it for more clients. Default: one called client, or none with --from or --client-from.",
    };

    private static readonly Option<string[]> ClientFrom = new("--client-from")
    {
        HelpName = "FILE",
        Description = "A file with a client's entry, as `bft identity` prints it. Repeat it for more clients.",
        AllowMultipleArgumentsPerToken = true,
    };

    private static readonly Option<bool> NoDirectory = new("--no-directory")
    {
        Description =
            "Write no organisations. Clients and topics are then managed in cluster.yaml alone.",
    };

    private static readonly Option<string?> RetainBytes = new("--retain-bytes")
    {
        HelpName = "SIZE",
        Description = "With --from, the most bytes of messages that a witness keeps for each organisation, such as 10GB. Without "
            + "it, one organisation can fill the disks, and none can have an append-only topic.",
    };

    public static Command Create() => new Subcommand(
        "init", "Create a cluster.yaml, with new keys or from the operators' public entries.", Run)
    {
        Takes = [Witnesses, Out, Name, Host, Port, Unix, From, Client, ClientFrom, NoDirectory, RetainBytes],
        Examples = """
            Examples:
              bft init --witnesses 4 --out cluster
              bft init --out cluster --client alice --client bob
              bft init --out cluster --unix /run/bft
              bft init --out cluster --host w0.example --host w1.example --host w2.example --host w3.example
              bft init --out cluster --from a.yaml --from b.yaml --from c.yaml --from d.yaml --client-from alice.yaml

            Without --from, this command creates every witness's private keys, so you could sign for all of them. If
            the witnesses have different operators, let each run `bft witness init`, and use --from.
            """,
    };

    private static void Run(Session session)
    {
        ClusterFolder folder = new(Path.Combine(session.Get(Out), ClusterFolder.ClusterFileName));
        string name = session.Get(Name);
        CommandException.ThrowIf(
            Topic.WhyIllegal(name) is not null, "--name must be 1 to 255 bytes long, without control characters.");
        Members members = MembersOf(session);
        Organisation[] organisations = OrganisationsOf(session, members);
        ClusterFile file = session.Has(From)
            ? ClusterMaker.Assemble(folder, name, members.Witnesses, members.NewClients, members.KnownClients, organisations)
            : ClusterMaker.Make(
                folder,
                name,
                Addresses(session.Get(Witnesses), session.Get(Host), session.Get(Port)),
                members.NewClients,
                Sockets(session.Get(Unix)),
                members.KnownClients,
                hasDirectory: !session.Get(NoDirectory));
        InitReport.Print(session, session.Get(Out), file, members);
    }

    private static Members MembersOf(Session session)
    {
        Members members = new();
        if (session.Has(From))
        {
            members.AddWitnesses(WitnessFiles(session));
        }

        bool hasDefaultClient = !session.Has(Client) && !session.Has(ClientFrom) && !session.Has(From);
        Array.ForEach(hasDefaultClient ? ["client"] : session.Get(Client), members.AddClient);
        Array.ForEach(session.Get(ClientFrom), members.AddClientsFrom);
        return members;
    }

    private static Organisation[] OrganisationsOf(Session session, Members members)
    {
        Organisation[] organisations = session.Get(NoDirectory) ? [] : [.. members.Organisations];
        if (session.Get(RetainBytes) is not { } text)
        {
            return organisations;
        }

        long? bytes = Quantity.Bytes(text);
        CommandException.ThrowIf(!(bytes > 0), "--retain-bytes takes a size, such as 10GB.");
        CommandException.ThrowIf(
            organisations is [], "--retain-bytes needs --from, with files of `bft witness init --organisation`.");
        return [.. organisations.Select(one => one with { RetainBytes = bytes })];
    }

    private static string[] WitnessFiles(Session session)
    {
        if (Array.Find<Option>([Host, Port, Unix], session.Has) is { } option)
        {
            throw new CommandException(
                ExitCode.Usage, $"{option.Name} cannot be used with --from, because each witness.yaml says where its witness is.");
        }

        string[] files = session.Get(From);
        return !session.Has(Witnesses) || session.Get(Witnesses) == files.Length ? files : throw new CommandException(
            ExitCode.Usage, $"--witnesses is {session.Get(Witnesses)}, but --from names {files.Length}. Give one file for each witness.");
    }

    private static Uri[] Addresses(int witnesses, string[] hosts, int port)
    {
        CommandException.ThrowIf(
            witnesses is < CommitteeSize.Min or > CommitteeSize.Max,
            $"--witnesses must be from {CommitteeSize.Min} to {CommitteeSize.Max}. "
            + $"It takes {CommitteeSize.Min} to tolerate one faulty witness.");
        CommandException.ThrowIf(
            hosts.Length != 1 && hosts.Length != witnesses,
            $"--host must be given once, or once per witness ({witnesses} times), not {hosts.Length} times.");
        long last = hosts.Length == 1 ? (long)port + witnesses - 1 : port;
        CommandException.ThrowIf(
            port < 1 || last > ushort.MaxValue,
            $"--port: the witnesses would use ports {port} to {last}, but ports must be from 1 to 65535.");
        return [.. Enumerable.Range(0, witnesses).Select(index => hosts.Length == 1 ? Address(hosts[0], port + index) : Address(hosts[index], port))];
    }

    private static Func<int, string>? Sockets(string? directory)
    {
        if (directory is not { Length: > 0 })
        {
            return directory is null ? null : throw new CommandException(ExitCode.Usage, "--unix is empty, but must be a directory.");
        }

        string full = OperatingSystem.IsWindows() ? directory : Path.GetFullPath(directory); // a path on the witnesses' hosts
        return WitnessEntry.WhyNoSocket(SocketOf(CommitteeSize.Max)) is { } problem ? throw new CommandException(ExitCode.Usage, $"--unix: {PlainText.Escape(problem)}.") : SocketOf;

        string SocketOf(int index) => string.Create(CultureInfo.InvariantCulture, $"{full.TrimEnd('/')}/w{index}.sock");
    }

    private static Uri Address(string host, int port) =>
        Uri.CheckHostName(host) is not (UriHostNameType.Unknown or UriHostNameType.Basic)
        && Uri.TryCreate(new UriBuilder(Uri.UriSchemeHttps, host, port).ToString(), UriKind.Absolute, out Uri? address)
        && WitnessAddress.HasValidHost(address)
            ? address
            : throw new CommandException(
                ExitCode.Usage,
                $"--host: '{PlainText.Escape(host)}' is not a valid host. Write a host name or an IP address, without a port.");
}
