using System.CommandLine;
using Bft.Cli.Clusters;
using Bft.Cli.Output;

namespace Bft.Cli.Setup;

/// <summary>`bft context`: saves a cluster and an identity under a name.</summary>
internal static class ContextCommand
{
    private static readonly Argument<string> Name = new("NAME") { Description = "The context's name." };

    public static Command Create() => new Subcommand("context", "Save a cluster and an identity under a name, and switch between them.", List)
    {
        Takes =
        [
            new Subcommand("add", "Save a context, or replace it. The first one becomes current.", Save)
            {
                Takes = [Name, Options.Cluster, Options.Identity, HostOptions.Data],
            },
            new Subcommand("use", "Make a context the current one.", Use) { Name },
            new Subcommand("list", "List the contexts.", List),
            new Subcommand("remove", "Forget a context. Its keys and data are not touched.", Remove) { Name },
        ],
        Examples = """
            Examples:
              bft context add prod --cluster /etc/bft/cluster.yaml --identity ~/keys/ledger
              bft context use prod
              bft topic list --context test

            The current context applies when neither --cluster nor BFT_CLUSTER names a cluster.
            """,
    };

    private static void Save(Session session)
    {
        string name = session.Get(Name);
        CommandException.ThrowIfAny(ClusterFolder.WhyNoClient(name)?.Replace("client name", "context name", StringComparison.Ordinal));

        // Without this, a forgotten --cluster would silently copy the current context.
        ClusterFolder folder = session.Has(Options.Cluster) || ClusterFolder.IsInEnvironment
            ? ClusterFolder.Of(session)
            : throw new CommandException(ExitCode.Usage, "a context needs a cluster. Pass --cluster DIR/cluster.yaml.");
        _ = folder.Load();
        ContextFile file = ContextFile.Load();
        file.Contexts[name] = new NamedContext(
            Path.GetFullPath(folder.ClusterFilePath),
            session.Has(Options.Identity) ? Path.GetFullPath(folder.Identity(session)) : null,
            HostOptions.DataOf(session) is { } data ? Path.GetFullPath(data) : null);
        file = file with { Current = file.Current ?? name };
        file.Save();
        Report(session, file, name, IsCurrent(file, name) ? "is saved and is the current one" : $"is saved. `bft context use {name}` makes it current");
    }

    private static void Use(Session session)
    {
        ContextFile file = ContextFile.Load() with { Current = session.Get(Name) };
        _ = file.Find(file.Current);
        file.Save();
        Report(session, file, file.Current, "is the current one");
        if (ClusterFolder.IsInEnvironment || ClusterFolder.Variable(ContextFile.Variable) is not null)
        {
            session.Note("BFT_CLUSTER or BFT_CONTEXT is set in this shell, and takes precedence.");
        }
    }

    private static void Remove(Session session)
    {
        (ContextFile file, string name) = (ContextFile.Load(), session.Get(Name));
        _ = file.Find(name);
        file.Contexts.Remove(name);
        (IsCurrent(file, name) ? file with { Current = null } : file).Save();
        session.Say($"✓ The context '{name}' is removed.");
    }

    private static void List(Session session)
    {
        ContextFile file = ContextFile.Load();
        TextTable table = new("", "Name", "Cluster", "Identity");
        foreach ((string name, NamedContext context) in file.Contexts.OrderBy(one => one.Key, StringComparer.Ordinal))
        {
            table.Add(IsCurrent(file, name) ? "*" : "", name, context.Cluster, context.Identity ?? "");
            session.Event(EventOf(file, name));
        }

        table.Show(session, "There are no contexts. `bft context add` creates one.");
    }

    private static bool IsCurrent(ContextFile file, string name) => string.Equals(file.Current, name, StringComparison.Ordinal);

    private static void Report(Session session, ContextFile file, string name, string what)
    {
        session.Say($"✓ The context '{name}' {what}.");
        session.Event(EventOf(file, name));
    }

    private static ContextEvent EventOf(ContextFile file, string name)
    {
        NamedContext context = file.Contexts[name];
        return new ContextEvent(name, IsCurrent(file, name), context.Cluster, context.Identity, context.Data);
    }
}
