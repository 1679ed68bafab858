using System.CommandLine;
using System.Security.Cryptography;
using Bft.Cli.Clusters;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Cli.Directories;

/// <summary>`bft client`: adds, shows, changes and removes an organisation's clients.</summary>
internal static class ClientCommand
{
    private const string NameHelp = "The client's name, such as alice or alice@acme.";

    private static readonly Argument<string> Name = new("NAME") { Description = NameHelp };
    private static readonly Argument<string?> NameOrFile =
        new("NAME") { Description = NameHelp, Arity = ArgumentArity.ZeroOrOne };

    private static readonly Option<string?> From = new("--from")
    {
        HelpName = "FILE",
        Description = "Entries that `bft identity` has printed on the clients' own machines.",
    };

    private static readonly Option<string?> Out = new("--out", "-o")
    {
        HelpName = "DIR",
        Description = "Without --from, the directory of the client's identity.key. Default: clients/NAME next to cluster.yaml.",
    };

    private static readonly LimitOption<long> Weight =
        new("--weight", "N", "Its part of the organisation's share", "4", Quantity.Count);
    private static readonly LimitOption<long> Messages =
        new("--messages-per-second", "N", "Its rate limit", "1000", Quantity.Count);
    private static readonly LimitOption<long> Bytes = new("--bytes-per-second", "SIZE", "Its rate limit", "5MB", Quantity.Bytes);

    private static Option[] Rates => [Weight.Option, Messages.Option, Bytes.Option];

    public static Command Create()
    {
        Command command = new("client", "Add, show, rotate or remove the clients of your organisation.")
        {
            new Subcommand("add", "Add a client. It has a mailbox at once, and `bft topic` gives it rights.",
                DirectoryRun.Changing(Add))
            {
                Takes = [NameOrFile, From, Out, .. Rates, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft client add --from alice.yaml
                      bft client add bob --messages-per-second 1000

                    With a name alone, the command makes the key on this machine, unless `bft identity` has made it already.
                    """,
            },
            new Subcommand("list", "List the clients of all organisations and of cluster.yaml.", DirectoryRun.Reading(List))
            {
                Takes = [.. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft client list --json",
            },
            new Subcommand("connections", "List the clients that are connected to the witnesses.", ConnectedClients.ShowAsync)
            {
                Takes = [Options.Cluster, Options.Identity, Connection.AnswerTime, .. HostOptions.OfClient],
                Examples = """
                    Examples:
                      bft client connections --identity admin

                    An admin sees the clients of its organisation, and any other key sees itself. The exit codes are those of `bft status`.
                    """,
            },
            new Subcommand("show", "Show a client's key, rates, rights and groups.", DirectoryRun.Reading(Show))
            {
                Takes = [Name, .. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft client show alice",
            },
            new Subcommand("edit", "Change a client's weight or rate limits.", DirectoryRun.Changing(Edit))
            {
                Takes = [Name, .. Rates, .. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft client edit bob --weight 4 --messages-per-second none",
            },
            new Subcommand("rotate", "Give a client a new key. It keeps its name, rights, mailbox and groups.", RotateAsync)
            {
                Takes = [NameOrFile, From, Out, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft client rotate --from alice-new.yaml
                      bft client rotate bob

                    The old key stops working at once and for ever, so restart the client with the new one. With a name alone,
                    the command replaces the identity.key on this machine.
                    """,
            },
            new Subcommand(
                "remove", "Remove a client for ever, and delete its mailbox.",
                DirectoryRun.Changing((session, edit) => edit.RemoveClient(session.Get(Name)), (session, _) => session.Get(Name)))
            {
                Takes = [Name, .. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft client remove bob\n\nIt asks first if there is mail. What the client has published stays, under its name.",
            },
        };
        HelpWithExamples.Add(command, """
            Examples:
              bft client add alice
              bft client list

            A change needs an admin's key. That is admin/identity.key next to cluster.yaml, or else the one given with --identity.
            """);
        return command;
    }

    private static void Add(Session session, DirectoryEdit edit)
    {
        void AddOne(DirectoryEdit to, DirectoryClient client) => to.AddClient(WithRates(session, client));
        if (FromFile(session, edit) is { } entries)
        {
            Array.ForEach(entries, entry => AddOne(edit, Known(entry)));
            return;
        }

        AddOne(edit, Known(Local(session, edit, KeyFileOf(session), AddOne)));

        // Adding a client again keeps the limits that it has been given since.
        DirectoryClient Known(DirectoryClient entry) =>
            edit.FindClient(entry.Name) is { } known && known.Key == entry.Key ? known : entry;
    }

    private static void Edit(Session session, DirectoryEdit edit) => edit.AddClient(WithRates(
        session, edit.FindClient(session.Get(Name))
            ?? throw new DirectoryException($"{edit.Organisation.Name} has no client '{session.Get(Name)}'.")));

    /// <summary>
    /// The new key waits beside the old one until the witnesses have it, so that a command that failed can be repeated.
    /// </summary>
    private static async Task RotateAsync(Session session)
    {
        string? replaced = null;
        await DirectoryRun.Changing(
            (_, edit) => Array.ForEach(FromFile(session, edit) ?? [Next(edit)], edit.RotateClient))(session);
        if (replaced is not null && !session.Get(DirectoryRun.DryRun))
        {
            File.Move(replaced + ClusterFolder.NextKeySuffix, replaced, overwrite: true);
            session.Note($"The new key is now in {replaced}. Restart the programs that use it.");
        }

        DirectoryClient Next(DirectoryEdit edit)
        {
            replaced = KeyFileOf(session);
            if (edit.FindClient(session.Get(NameOrFile)!) is not { } client)
            {
                return new DirectoryClient(session.Get(NameOrFile)!, default, default);
            }

            CommandException.ThrowIf(
                File.Exists(replaced)
                    ? edit.Cluster.NameOf(
                        NewKeys.PublicKeyIn(replaced, HostOptions.KeyPermissionsOf(session))) != client.Name
                    : !session.Has(Out),
                $"{replaced} is not a key of {client.Name}. Pass --from with the client's new entry, or --out with a place for its new key.");
            return Local(session, edit, replaced + ClusterFolder.NextKeySuffix, (trial, next) => trial.RotateClient(next));
        }
    }

    private static DirectoryClient[]? FromFile(Session session, DirectoryEdit edit)
    {
        CommandException.ThrowIf(
            !session.Has(From) && !session.Has(NameOrFile), "give the client's name, or its entry with --from.");
        CommandException.ThrowIf(
            session.Has(From) && session.Has(Out), "--out cannot be used with --from, because the key exists already.");
        CommandException.ThrowIf(session.Get(From) is "" || session.Get(Out) is "", "--from and --out must not be empty.");
        DirectoryClient[]? entries = session.Get(From) is { } path
            ? EntryFile.LoadSignedClients(path == "-" ? "/dev/stdin" : path)
            : null;
        foreach (DirectoryClient entry in entries ?? [])
        {
            string wanted = DirectoryNames.FullOf(
                session.Get(NameOrFile) ?? DirectoryNames.ShortOf(entry.Name), edit.Organisation.Name);
            CommandException.ThrowIf(
                entry.Name != wanted,
                $"the key has signed for the name {entry.Name}, and not for {wanted}. Its owner can do that with "
                + $"`bft identity {wanted} --out DIR --show`.",
                ExitCode.Invalid);
        }

        return entries;
    }

    private static string KeyFileOf(Session session) => session.Get(Out) is { } directory
        ? Path.Combine(directory, ClusterFolder.IdentityFileName)
        : ClusterFolder.Of(session).ClientKey(DirectoryNames.ShortOf(session.Get(NameOrFile)!));

    /// <summary>
    /// Returns the entry of a key on this machine. A missing key is made only after the change has passed with a trial
    /// key.
    /// </summary>
    private static DirectoryClient Local(
        Session session, DirectoryEdit edit, string path, Action<DirectoryEdit, DirectoryClient> change)
    {
        string name = DirectoryNames.FullOf(session.Get(NameOrFile)!, edit.Organisation.Name);
        CommandException.ThrowIfAny(DirectoryNames.WhyNoClient(name));
        if (!File.Exists(path))
        {
            using Ed25519Signer key = new(RandomNumberGenerator.GetBytes(Ed25519Signer.SeedLength));
            (DirectoryEdit trial, DirectoryClient entry) =
                (new(edit.Cluster, edit.Admin, Ed25519.Instance), DirectoryClient.Sign(name, key, null));
            change(trial, entry);
            _ = trial.Records.ToRecords();
            if (session.Get(DirectoryRun.DryRun))
            {
                return entry;
            }

            ClientKeys.Make(path, HostOptions.KeyPermissionsOf(session));
            session.Note($"Created {path}. Keep it secret: anyone who has it can act as {name}.");
        }

        return ClientKeys.Sign(path, HostOptions.KeyPermissionsOf(session), name, edit.Cluster);
    }

    private static DirectoryClient WithRates(Session session, DirectoryClient client) => client with
    {
        Weight = int.CreateSaturating(Weight.Apply(session, client.Weight) ?? 1),
        MessagesPerSecond = Messages.Apply(session, client.MessagesPerSecond),
        BytesPerSecond = Bytes.Apply(session, client.BytesPerSecond),
    };

    private static void List(Session session, ClusterFile cluster, PublicKey self)
    {
        TextTable table = new("CLIENT", "KEY", ">WEIGHT", "RATES", "FROM");
        foreach (ClientEntry client in cluster.AllClients)
        {
            session.Event(EventOf(cluster, client, rights: null));
            table.Add(client.Name, client.Key.ToString()[..16], Amounts.Number(client.Weight),
                EntryFields.RatesOf(client), EntryFields.SourceOf(cluster, client));
        }

        table.Show(session, "There are no clients.");
    }

    private static void Show(Session session, ClusterFile cluster, PublicKey self)
    {
        ClientEntry client = cluster.ClientNamed(session.Get(Name), self)
            ?? throw new DirectoryException(IsClosed(cluster, session.Get(Name), self)
                ? $"The client '{session.Get(Name)}' is closed, because its last change no longer counts. `bft directory show` says what to do."
                : $"There is no client '{session.Get(Name)}'. `bft client list` shows the names.");
        bool IsIn(IReadOnlyList<string> list) => list.Any(item => DirectoryNames.Means(item, client));
        ClientRights topics = new(cluster, client);
        IEnumerable<DirectoryEntry> entries = cluster.Directory.EntriesOf(client.Organisation)?.Entries ?? [];
        ClientRightsJson rights = new(
            Publish: topics.Granted(right => right.MayPublish),
            Read: topics.Granted(right => right.MayRead),
            PublishExcept: topics.Excepted(right => right.MayPublish),
            ReadExcept: topics.Excepted(right => right.MayRead),
            Groups: cluster.Directory.Groups.Where(group => IsIn(group.Members)).Select(group => group.Name),
            RetiredKeys: entries.OfType<RetiredKey>().Where(old => old.Name == client.Name).Select(old => old.Key.ToString()));
        session.Event(EventOf(cluster, client, rights));
        session.Answer(TerminalText.Lines(
        [
            $"Client: {client.Name} ({EntryFields.SourceOf(cluster, client)})",
            $"Key: {client.Key}",
            $"Weight: {client.Weight}",
            $"Rates: {EntryFields.RatesOf(client)}",
            $"May publish: {topics.TextOf(right => right.MayPublish)}",
            $"May read: {topics.TextOf(right => right.MayRead)}",
            $"Groups: {EntryFields.List(rights.Groups, "none")}",
            $"Retired keys: {EntryFields.List(rights.RetiredKeys, "none")}",
        ]));
    }

    private static bool IsClosed(ClusterFile cluster, string name, PublicKey self)
    {
        string full = cluster.Rules.Clients.HomeOf(self) is { } home ? DirectoryNames.FullOf(name, home) : name;
        return cluster.Directory.ClosedAs(new EntryId(EntryKind.Client, full)) is DirectoryClient;
    }

    private static ClientEvent EventOf(ClusterFile cluster, ClientEntry client, ClientRightsJson? rights) => new(
        Name: client.Name,
        Organisation: client.Organisation,
        Source: EntryFields.SourceOf(cluster, client),
        Admin: cluster.Directory.ManagedBy(client.Key) is not null,
        Key: client.Key.ToString(),
        Weight: client.Weight,
        MessagesPerSecond: client.MessagesPerSecond,
        BytesPerSecond: client.BytesPerSecond,
        Rights: rights);
}
