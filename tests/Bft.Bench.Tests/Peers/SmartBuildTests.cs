using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

public sealed class SmartBuildTests : IDisposable
{
    private const string Jar = "lib/BFT-SMaRt.jar";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("bft-smart-build-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Theory]
    [InlineData(Jar, SmartBuild.KeyStore)]
    [InlineData(SmartBuild.KeyStore, Jar)]
    public void What_a_folder_lacks_is_named(string present, string missing) =>
        Assert.Contains($"has no {missing}", BuildOf(present).ProblemWith("java"), StringComparison.Ordinal);

    [Fact]
    public void A_whole_build_needs_only_java()
    {
        SmartBuild build = BuildOf(Jar, SmartBuild.KeyStore);

        Assert.Null(build.ProblemWith("java"));
        Assert.Contains("apt-get install", build.ProblemWith(java: null), StringComparison.Ordinal);
    }

    private SmartBuild BuildOf(params string[] files)
    {
        foreach (string file in files)
        {
            _folder.CreateSubdirectory(Path.GetDirectoryName(file)!);
            File.WriteAllText(Path.Combine(_folder.FullName, file), "");
        }

        return new SmartBuild(_folder.FullName);
    }
}
