using Bft.Configuration;

namespace Bft.Compatibility.Tests;

/// <summary>Today's reader finds the same settings and cluster id in a cluster.yaml as the released reader did.</summary>
public sealed class ClusterFileTests
{
    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public void The_file_that_init_wrote_has_the_same_settings(string release) => AssertSameSettings(release, "init");

    [Theory]
    [MemberData(nameof(Fixture.Releases), MemberType = typeof(Fixture))]
    public void The_annotated_example_has_the_same_settings(string release) => AssertSameSettings(release, "annotated");

    private static void AssertSameSettings(string release, string name)
    {
        string path = new Fixture(release).PathOf($"configuration/{name}");

        Assert.Equal(File.ReadAllLines($"{path}.settings.txt"), ClusterSettings.Describe(ClusterFile.Load($"{path}.yaml")));
    }
}
