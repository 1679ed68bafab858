using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Messaging;
using Bft.Messaging;

namespace Bft.Cli.Groups;

/// <summary>What the commands of `bft group` and `bft dead` share: their options, and their way to the group.</summary>
internal sealed class GroupConnection(Session session, Connection connection, GroupAdmin admin)
{
    private static readonly Option<TimeSpan?> Timeout = Options.Timeout("Give up after this long without progress. Default: 60s.");

    public static Argument<string> Group { get; } = new("GROUP") { Description = "The group's name, as given to `bft consume --group`." };

    public static Option<string?> DeadLetters { get; } = new("--dead-letters")
    {
        HelpName = "TOPIC",
        Description = "The topic of the group's dead letters. Default: those that its workers have used.",
    };

    public static Option<bool> Exact { get; } = new("--exact")
    {
        Description = "Read all open jobs to count them, and not only the first 16 MiB.",
    };

    public static Option[] Client => [Options.Cluster, Options.Identity, Timeout, .. HostOptions.OfClient];

    public Connection Connection => connection;

    public GroupAdmin Admin => admin;

    public static Func<Session, Task> Running(Func<Session, GroupConnection, Task> run) => async session =>
    {
        string group = session.Get(Group);
        CommandException.ThrowIf(group.Length == 0, "the group's name must not be empty.");
        await using Connection connection = Connection.Open(session);
        group = connection.Group(group);
        GroupAdminOptions options = new() { DeadLetterTopic = session.Get(DeadLetters) is { } dead ? connection.ReadableTopic(dead).Name : null };
        await using MessageBus bus = connection.CreateBus();
        GroupAdmin admin = new(bus, group, session.Get(Exact) ? options with { ReadBytesMax = long.MaxValue } : options);
        await run(session, new GroupConnection(session, connection, admin));
    };

    /// <summary>Waits for a call that only reads.</summary>
    public Task<T> ReadAsync<T>(Func<CancellationToken, Task<T>> call) => CallAsync(call, "the group could not be read", "Nothing was changed.");

    /// <summary>Waits for a call that writes a record.</summary>
    public Task<T> ChangeAsync<T>(Func<CancellationToken, Task<T>> call) =>
        CallAsync(call, "nothing was certified", "The change may still take effect.");

    private Task<T> CallAsync<T>(Func<CancellationToken, Task<T>> call, string what, string outcome) =>
        BusConnection.CallAsync(session, connection, session.Get(Timeout), call, what, outcome);
}
