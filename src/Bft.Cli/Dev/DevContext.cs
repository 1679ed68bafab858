using Bft.Cli.Clusters;

namespace Bft.Cli.Dev;

/// <summary>Makes the cluster of `bft dev` the current context until it is disposed.</summary>
internal sealed class DevContext : IDisposable
{
    private const string FirstName = "dev";

    private readonly string? _before;

    private DevContext(string name, string? before)
    {
        Name = name;
        _before = before;
    }

    public string Name { get; }

    /// <summary>Switches to the cluster's context, which never replaces one of another cluster.</summary>
    public static DevContext Use(Session session, ClusterFolder folder)
    {
        ContextFile file = ContextFile.Load();
        string name = Enumerable.Range(1, int.MaxValue).Select(number => number == 1 ? FirstName : $"{FirstName}-{number}")
            .First(one => file.Contexts.GetValueOrDefault(one) is not { } taken || taken.Cluster == folder.ClusterFilePath);
        file.Contexts.TryAdd(name, new NamedContext(folder.ClusterFilePath));
        (file with { Current = name }).Save();
        if (file.Current is { } before && before != name)
        {
            Session.Warn($"The current context is '{name}' until this command stops. Then it is '{before}' again.");
        }

        if (ClusterFolder.Variable(ClusterFolder.ClusterVariable) is { } other ? ClusterFolder.At(other).Root != folder.Root
            : (ClusterFolder.Variable(ContextFile.Variable) ?? name) != name)
        {
            session.Note($"BFT_CLUSTER or BFT_CONTEXT names another cluster, so commands in this shell need --context {name}.");
        }

        return new DevContext(name, file.Current);
    }

    /// <summary>Goes back to the earlier context, unless the user has chosen another one or removed it meanwhile.</summary>
    public void Dispose()
    {
        ContextFile file = ContextFile.Load();
        if (file.Current == Name)
        {
            (file with { Current = _before is not null && file.Contexts.ContainsKey(_before) ? _before : null }).Save();
        }
    }
}
