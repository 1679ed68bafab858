using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;

namespace Bft.Cli.Directories;

/// <summary>What the commands of the directory share: their options, and how a change is shown, confirmed and made.</summary>
internal static class DirectoryRun
{
    private const int ShownMax = 50;

    private static readonly Option<TimeSpan?> Timeout = Options.Timeout(
        "Give up after this long without progress. Default: 30s. "
        + "A witness may stay silent for 10s, or with this option for up to 60s.");

    public static Option<bool> DryRun { get; } =
        new("--dry-run") { Description = "Check the change and show it, but do not make it." };

    public static Option<bool> Yes { get; } = new("--yes", "-y") { Description = "Do not ask before a step that cannot be taken back." };

    public static Option[] ToRead => [Options.Cluster, Options.Identity, Timeout, .. HostOptions.OfClient];

    public static Option[] ToChange => [DryRun, Yes, .. ToRead];

    public static Func<Session, Task> Reading(Action<Session, ClusterFile, PublicKey> show) => async session =>
    {
        await using Connection connection = Open(session);
        show(session, await ReadAsync(session, connection, connection.Client.Directory.RefreshAsync), connection.Client.Identity);
    };

    /// <summary>
    /// Makes a command of a change. Before it deletes messages, it asks for <paramref name="word"/>, or else for "delete".
    /// </summary>
    public static Func<Session, Task> Changing(
        Action<Session, DirectoryEdit> change, Func<Session, DirectoryEdit, string>? word = null, Predicate<Session>? needsAllKeys = null,
        Func<Session, ClientDirectory, CancellationToken, Task<DirectoryEdit>>? begin = null) =>
        async session =>
        {
            await using Connection connection = Open(session);
            ClientDirectory directory = connection.Client.Directory;
            if (needsAllKeys?.Invoke(session) == true)
            {
                // D6: an edit may pass over the changes of other organisations.
                await ReadAsync(session, connection, directory.RefreshAsync);
            }

            DirectoryEdit edit = await ReadAsync(
                session, connection, stop => begin?.Invoke(session, directory, stop) ?? directory.EditAsync(stop));
            change(session, edit);
            if (edit.Confirmed is null && edit.Cluster.Rules.IsWaiting(edit.Organisation.Name))
            {
                edit.Note(RightAdvice.WaitOf(edit.Organisation.Name));
            }

            IReadOnlyList<TopicInfo> doomed = await ReadAsync(session, connection, stop => directory.PreviewAsync(edit, stop));
            TopicInfo[] purged = [.. doomed.Where(one => edit.Draft.IsPurged(one.Topic))];
            TopicInfo[] shortened = [.. doomed.Except(purged)];
            edit.Notes.Distinct(StringComparer.Ordinal).Take(ShownMax).ToList().ForEach(note => Session.Warn($"warning: {note}"));
            if (session.Get(DryRun))
            {
                Show(session, connection.Cluster, edit, new DirectoryResult([.. edit.Outcome], purged, []), shortened);
                return;
            }

            if (doomed.Count > 0 && !session.Get(Yes))
            {
                await ConfirmAsync(session, edit, purged, shortened, word?.Invoke(session, edit) ?? "delete");
            }

            CommandException.ThrowIf(
                edit.Orders.RetiresOrderer && !session.Get(Yes) && !await Prompt.AskForAsync(session, "Type 'retire' to go on:", "retire"),
                "that was not confirmed, so nothing was changed. Scripts pass --yes.");
            if (edit.Confirmed is not null && edit.Organisation.Admins.Count > 1 && !session.Get(Yes))
            {
                Session.Warn("This repeats only what this admin had seen. The others check theirs with `bft directory lost`.");
                CommandException.ThrowIf(
                    !await Prompt.AskForAsync(session, "Type 'confirm' to go on:", "confirm"),
                    "that was not confirmed, so nothing was changed. Scripts pass --yes.");
            }

            string[] shown = [.. edit.Notes];
            DirectoryResult result = await CallAsync(
                session, connection, stop => directory.ApplyAsync(edit, stop),
                "The change may still take effect. It is safe to run the command again.");
            Show(session, connection.Cluster, edit.Applied!, result, shortened);
            foreach (string note in edit.Applied!.Notes.Except(shown, StringComparer.Ordinal))
            {
                Session.Warn($"warning: {note}");
            }
        };

    public static Connection Open(Session session, bool prefersAdmin = true) => Connection.Open(
        session, TimeSpan.FromSeconds(Math.Clamp(session.Get(Timeout)?.TotalSeconds ?? 0, 10, 60)),
        reloads: false, prefersAdmin: prefersAdmin);

    public static Task<T> ReadAsync<T>(Session session, Connection connection, Func<CancellationToken, Task<T>> call) =>
        CallAsync(session, connection, call, outcome: null);

    /// <summary>The connection of these commands gives a silent witness 10 s, and a cluster that is stopped is reported at once.</summary>
    public static WitnessWait WaitOf(Session session, Connection connection) =>
        new(session, connection, session.Get(Timeout), TimeSpan.FromSeconds(30)) { FirstAnswer = TimeSpan.Zero };

    private static async Task<T> CallAsync<T>(
        Session session, Connection connection, Func<CancellationToken, Task<T>> call, string? outcome)
    {
        WitnessWait wait = WaitOf(session, connection);
        TimeSpan timeout = wait.Timeout;
        using CancellationTokenSource stop = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        await using ProgressLine progress =
            new(session, () => $"The directory: {Counted.Batches(connection.Client.BatchesTransferred)} so far", false);

        // A change waits for the witnesses by itself, and only its own code knows which steps may be repeated.
        Task<T> calling = outcome is null ? wait.RepeatAsync(call, stop.Token) : call(stop.Token);
        if (!await WaitAsync(calling, connection.Client, timeout, session.Time))
        {
            await stop.CancelAsync();
        }

        try
        {
            return await calling;
        }
        catch (OperationCanceledException) when (!session.Interrupted.IsCancellationRequested)
        {
            if (wait.LastFailure is { } failure && !connection.Client.Directory.IsQueued)
            {
                throw failure;
            }

            string problem = connection.Watch.KnownCause is { } cause
                ? $"nothing was certified within {timeout.TotalSeconds} s. {cause}"
                : connection.Client.Directory.IsQueued
                ? $"another admin command of this organisation has not ended within {timeout.TotalSeconds} s."
                : $"too few witnesses answered within {timeout.TotalSeconds} s. `bft status` shows which.";
            throw new CommandException(ExitCode.Timeout, $"{problem} {outcome ?? "Nothing was changed."}");
        }
        catch (Exception error) when (outcome is not null && error is OperationCanceledException or TooFewAnswersException)
        {
            Session.Warn(outcome);
            throw;
        }
    }

    /// <summary>Returns false after the timeout. The changes of commands that have their turn first count as progress.</summary>
    private static async Task<bool> WaitAsync(Task work, BftClient client, TimeSpan timeout, TimeProvider time)
    {
        while (true)
        {
            OrganisationEntries? before = OwnEntriesOf(client);
            bool wasQueued = false;
            bool hasEnded = await new BusyLine(timeout, client.Cluster.Committee).WaitAsync(work, Observe, time);
            if (hasEnded || !wasQueued || OwnEntriesOf(client) == before)
            {
                return hasEnded;
            }

            Moved Observe()
            {
                wasQueued |= client.Directory.IsQueued;
                return Moved.By(client);
            }
        }
    }

    private static OrganisationEntries? OwnEntriesOf(BftClient client) =>
        client.Cluster.Directory.EntriesOf(client.Cluster.Directory.OrganisationOf(client.Identity));

    private static async Task ConfirmAsync(Session session, DirectoryEdit edit, TopicInfo[] purged, TopicInfo[] shortened, string word)
    {
        ClusterFile after = edit.Draft.Preview();
        string[] letters = purged.Any(topic => !topic.Topic.Name.StartsWith("dead/", StringComparison.Ordinal))
            ? ["Dead letters of purged jobs are not deleted, but only the workers that wrote them can then read them."]
            : [];
        Session.Warn(TerminalText.Lines(
        [
            "This deletes for ever, at all witnesses:",
            .. Some(purged, topic => $"  {Describe(topic)}"),
            .. Some(shortened, topic => $"  {DescribeShortened(topic, after)}"),
            .. letters,
        ]));
        CommandException.ThrowIf(
            !await Prompt.AskForAsync(session, $"Type '{word}' to go on:", word),
            "that was not confirmed, so nothing was changed. Scripts pass --yes.");
    }

    private static void Show(Session session, ClusterFile cluster, DirectoryEdit edit, DirectoryResult result, TopicInfo[] shortened)
    {
        ClusterFile after = shortened is [] ? cluster : edit.Draft.Preview();
        RevokedRight[] revoked = [.. RevokedRight.By(edit)];
        (bool isDry, int witnesses) = (session.Get(DryRun), cluster.Committee.Size.Count);
        session.Event(new DirectoryChangeEvent(
            DryRun: isDry,
            Changes: result.Changes.Select(EntryJson.Of),
            Purged: result.Purged.Select(topic => new PurgedTopicJson(topic.Topic.Name, topic.Messages, topic.Bytes)),
            Shortened: shortened.Select(topic => topic.Topic.Name),
            PendingWitnesses: result.Pending.Select(witness => witness.Value),
            Revoked: revoked));
        session.Say(TerminalText.Lines(
        [
            .. Some(result.Changes, entry => entry is TopicOrder order ? order.Describe(cluster.NameOf) : entry.Describe(), all: isDry),
            .. Some(revoked, right => right.Describe(), all: isDry),
            .. Some(result.Purged, topic => $"Purge {Describe(topic)}", all: isDry),
            .. Some(shortened, topic => $"Delete from {DescribeShortened(topic, after)}", all: isDry),
            result is { Changes: [], Purged: [] } ? "There is nothing to change or delete."
            : isDry ? "Nothing was changed, because of --dry-run."
            : $"Done. {witnesses - result.Pending.Count} of {witnesses} witnesses have applied it.",
        ]));
        if (result.Pending.Count > 0)
        {
            session.Note(
                $"No confirmation came from witness {string.Join(", ", result.Pending)}. A witness applies the change when it catches up.");
        }
    }

    private static string Describe(TopicInfo topic) =>
        $"{topic.Topic}: {Counted.Messages(topic.Messages)}, {Amounts.Size(topic.Bytes)}";

    private static string DescribeShortened(TopicInfo topic, ClusterFile after) =>
        $"{topic.Topic}: what its retention ({EntryFields.RetentionOf(after.RulesOf(topic.Topic).Entry!, after, topic.Topic)}) "
        + $"does not keep of {Counted.Messages(topic.Messages)}, {Amounts.Size(topic.Bytes)}";

    private static IEnumerable<string> Some<T>(IReadOnlyList<T> items, Func<T, string> describe, bool all = false) =>
        all || items.Count <= ShownMax
            ? items.Select(describe)
            : items.Take(ShownMax).Select(describe).Append($"… and {items.Count - ShownMax} more");
}
