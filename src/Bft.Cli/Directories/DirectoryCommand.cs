using System.CommandLine;
using System.Globalization;
using Bft.Cli.Clusters;
using Bft.Cli.Help;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Cli.Directories;

/// <summary>`bft directory`: shows and applies all entries of an organisation, and shows their history.</summary>
internal static class DirectoryCommand
{
    private static readonly Argument<string> FileName =
        new("FILE") { Description = "A file as `bft directory show` prints it, or - for standard input." };
    private static readonly Option<bool> Prune =
        new("--prune") { Description = "Also remove what the file lacks, and delete its messages." };
    private static readonly Option<bool> ReplaceOrders = new("--replace-orders")
    {
        Description = "Let the file change the orderers of present orders, and bring back ended ones. `bft directory lost` says when.",
    };

    private static readonly Option<bool> DiscardLost = new("--discard-lost")
    {
        Description = "Repeat no lost change. Clients that were removed since the backup get their rights back.",
    };

    private static readonly Option<bool> Ignored =
        new("--ignored") { Description = "Show only the records that count for nothing." };

    private static readonly Option<string?> Named = new("--organisation")
    {
        HelpName = "NAME",
        Description = "The organisation to show. Default: that of the identity.",
    };

    private static readonly Option<string?> Trust = new("--trust")
    {
        HelpName = "KEY",
        Description = "Count the records of this former admin key too, so that you can review them and apply them again.",
    };

    public static Command Create()
    {
        Command command = new("directory", "Show or apply all of an organisation's entries as one file, or show their history.")
        {
            new Subcommand("show", "Print an organisation's clients, topics and groups as YAML.", ShowAsync)
            {
                Takes = [Named, Trust, .. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft directory show > acme.yaml",
            },
            new Subcommand("apply", "Add and change the entries of a file.", ApplyAsync)
            {
                Takes = [FileName, Prune, ReplaceOrders, .. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft directory apply acme.yaml --dry-run\n  bft directory apply acme.yaml --prune --yes",
            },
            new Subcommand("log", "Show who changed what, and which records are ignored.", LogAsync)
            {
                Takes = [Ignored, .. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft directory log\n\nEach time is the signer's own claim.",
            },
            new Subcommand("lost", "After a restore from backups, list the changes that this client saw and the cluster has lost.", LostAsync)
            {
                Takes = [.. DirectoryRun.ToRead],
                Examples = "Examples:\n  bft directory lost --identity admin",
            },
            new Subcommand("confirm", "After a restore from backups, repeat the lost changes, and let the organisation go on.",
                DirectoryRun.Changing(
                    static (_, _) => { }, begin: (session, directory, stop) => directory.EditRestoredAsync(session.Get(DiscardLost), stop)))
            {
                Takes = [DiscardLost, .. DirectoryRun.ToChange],
                Examples = """
                    Examples:
                      bft directory confirm --dry-run
                      bft directory confirm

                    It repeats what this identity had seen, so use the admin that was active last. It repeats no purge or promise.
                    """,
            },
            new Subcommand("adopt", "Sign the other admins' entries again, before their keys are removed.",
                DirectoryRun.Changing((_, edit) => edit.Adopt()))
            {
                Takes = [.. DirectoryRun.ToChange],
                Examples = "Examples:\n  bft directory adopt --identity new-admin",
            },
        };
        HelpWithExamples.Add(command, "Examples:\n  bft directory show > acme.yaml\n  bft directory apply acme.yaml --dry-run");
        return command;
    }

    private static async Task ShowAsync(Session session)
    {
        PublicKey? former = session.Get(Trust) is not { } digits ? null
            : new PublicKey(HexText.Parse(digits, PublicKey.Length)
                ?? throw new CommandException(ExitCode.Usage, "--trust takes 64 hexadecimal digits."));
        await using Connection connection = DirectoryRun.Open(session);
        ClientDirectory reader = connection.Client.Directory;
        ClusterFile cluster = await DirectoryRun.ReadAsync(session, connection, reader.RefreshAsync);
        Organisation shown = cluster.Directory.Ownership.Named(session.Get(Named) ?? cluster.Rules.Clients.HomeOf(connection.Client.Identity))
            ?? throw new DirectoryException(
                $"Name one with --organisation. The cluster has: {EntryFields.List(cluster.Directory.Organisations.Select(one => one.Name), "none")}.");
        ClusterDirectory directory = former is not { } key ? cluster.Directory
            : await DirectoryRun.ReadAsync(session, connection, stop => reader.ReadTrustingAsync(key, shown.Name, stop));
        foreach (DirectoryEntry entry in directory.EntriesOf(shown.Name)?.Entries.Where(
            entry => entry is not (Removal or CounterEntry)) ?? [])
        {
            session.Event(new EntryEvent("entry", EntryJson.Of(entry)));
        }

        session.Answer(TerminalText.Lines(DirectoryFileWriter.Write(directory, shown).TrimEnd().Split('\n')));
        WarnOfClosed([.. directory.ClosedIn(shown.Name)]);
    }

    private static void WarnOfClosed(DirectoryEntry[] closed)
    {
        if (closed is [])
        {
            return;
        }

        Session.Warn(TerminalText.Lines(
        [
            "warning: these entries are closed, because their last change no longer counts:",
            .. closed.Select(entry => $"  {entry.Id.Kind.ToString().ToLowerInvariant()} {entry.Name}"),
            "Add or remove each of them. `bft directory show --trust OLDKEY` prints a former admin's entries for `bft directory apply`.",
        ]));
    }

    private static Task ApplyAsync(Session session)
    {
        CommandException.ThrowIf(session.Get(FileName) is "", "the file's name must not be empty.");
        string path = session.Get(FileName) is "-" ? "/dev/stdin" : session.Get(FileName);
        Task<DirectoryFile> loading = Task.Run(() => DirectoryFile.Load(path));
        Await(loading);
        return DirectoryRun.Changing(Apply, (_, edit) => edit.Organisation.Name)(session);

        void Apply(Session _, DirectoryEdit edit)
        {
            edit.ReplacesOrders = session.Get(ReplaceOrders);
            Await(Task.Run(() => edit.Apply(loading.Result, session.Get(Prune))));
        }

        // Reading and checking a large file take long and change nothing, so a signal leaves them behind.
        void Await(Task work) => work.WaitAsync(session.Interrupted).GetAwaiter().GetResult();
    }

    private static async Task LogAsync(Session session)
    {
        await using Connection connection = DirectoryRun.Open(session);
        IReadOnlyList<DirectoryEvent> events =
            await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.ReadLogAsync);
        TextTable table = new("TIME (UTC)", "SIGNER", "RECORD");
        foreach (DirectoryEvent one in events.Where(one => one.Problem is not null || !session.Get(Ignored)))
        {
            string? signer = connection.Cluster.NameOf(one.Signer);
            session.Event(new RecordEvent(
                Time: one.Time?.ToString("O", CultureInfo.InvariantCulture),
                Signer: signer,
                SignerKey: one.Signer.ToString(),
                Ignored: one.Problem,
                Entry: one.Entry is null ? null : EntryJson.Of(one.Entry)));
            table.Add(
                one.Time?.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture) ?? "",
                signer ?? one.Signer.ToString()[..16],
                one.Problem is null ? one.Entry!.Describe() : $"IGNORED. {one.Problem} {one.Entry?.Describe()}");
        }

        table.Show(session, "The directory has no such records.");
    }

    private static async Task LostAsync(Session session)
    {
        await using Connection connection = DirectoryRun.Open(session);
        TextTable table = new("LOST CHANGE");
        IReadOnlyList<DirectoryEntry> lost = await DirectoryRun.ReadAsync(session, connection, connection.Client.Directory.FindLostAsync);
        foreach (DirectoryEntry entry in lost)
        {
            session.Event(new EntryEvent("entry", EntryJson.Of(entry)));
            table.Add(entry.Describe());
        }

        table.Show(session, "The directory lacks no change that this client had seen.");

        // An admin's file is refused if it has another owner's order.
        ClusterDirectory directory = connection.Cluster.Directory;
        string? own = directory.ManagedBy(connection.Client.Identity)?.Name;
        IEnumerable<TopicOrder> wanted = lost.OfType<TopicOrder>()
            .Where(order => own is null || directory.Ownership.OwnerOf(order.Name)?.Name == own);
        if (DirectoryFileWriter.OrdersOf(wanted, directory) is { Length: > 0 } orders)
        {
            session.Answer(TerminalText.Lines(
            [
                "",
                "Add the lost clients and topics without --ordered, --orderers and --append-only, which would bind a topic to another order.",
                "Then give these lines to `bft directory apply --replace-orders`, and repeat --append-only last:",
                .. orders.TrimEnd().Split('\n'),
            ]));
        }
    }
}
