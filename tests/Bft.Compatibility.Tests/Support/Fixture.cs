using Bft.Style.Tests;

namespace Bft.Compatibility.Tests;

/// <summary>The data that one released version wrote: a folder under Fixtures.</summary>
internal sealed class Fixture(string release)
{
    private static readonly string Root = Path.Combine(Repository.Root, "tests/Bft.Compatibility.Tests/Fixtures");

    public static TheoryData<string> Releases => [.. Directory.GetDirectories(Root).Select(path => Path.GetFileName(path))];

    /// <summary>The releases whose fixtures have the six packed clusters that came with 0.2.0.</summary>
    public static TheoryData<string> ReleasesWithClusters => ReleasesWith("changed");

    public Manifest Manifest { get; } = Manifest.Load(Path.Combine(Root, release));

    /// <summary>The releases whose fixtures have a packed cluster of this name.</summary>
    public static TheoryData<string> ReleasesWith(string name) =>
    [
        .. Directory.GetDirectories(Root)
            .Where(path => File.Exists($"{path}/clusters/{name}{ClusterArchive.Extension}"))
            .Select(path => Path.GetFileName(path)),
    ];

    public string PathOf(string relative) => Path.Combine(Root, release, relative);

    /// <summary>Copies the cluster's folder, adds its keys and gives it free ports. No witness runs yet.</summary>
    public ProcessCluster Restore()
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(10));
        Folders.Copy(PathOf("cluster"), cluster.Folder.Root);
        FixtureKeys.WriteTo(cluster.Folder);
        cluster.Folder.UseFreePorts();
        return cluster;
    }

    /// <summary>Does the same with one of the packed clusters.</summary>
    public ProcessCluster Restore(string name)
    {
        ProcessCluster cluster = new(TimeSpan.FromMinutes(5));
        ClusterArchive.Unpack(PathOf($"clusters/{name}{ClusterArchive.Extension}"), cluster.Folder.Root);
        FixtureKeys.WriteTo(cluster.Folder);
        FixtureKeys.WriteWitness(cluster.Folder, ClusterFolder.Newcomer);
        cluster.Folder.UseFreePorts();
        return cluster;
    }
}
