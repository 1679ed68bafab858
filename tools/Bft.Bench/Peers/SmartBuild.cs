namespace Bft.Bench.Peers;

/// <summary>The user's build of BFT-SMaRt 2.0: a folder with lib and config, which is only read.</summary>
public sealed class SmartBuild(string folder)
{
    /// <summary>Where a replica looks for its TLS key. The password is compiled into the library, so we take the key that comes with it.</summary>
    internal const string KeyStore = "config/keysSSL_TLS/EC_KeyPair_256.pkcs12";

    private const string Jar = "lib/BFT-SMaRt.jar";

    /// <summary>Why it cannot be run, and what to do; null when it can.</summary>
    public string? Problem => ProblemWith(Java);

    /// <summary>The program; null without a compiler, which it needs to run a source file.</summary>
    internal static string? Java => ServerProcess.Find("javac") is null ? null : ServerProcess.Find("java");

    internal string PathOf(string file) => Path.GetFullPath(Path.Combine(folder, file));

    internal string? ProblemWith(string? java)
    {
        if (Array.Find([Jar, KeyStore], file => !File.Exists(PathOf(file))) is { } missing)
        {
            return $"'{folder}' is not a build of BFT-SMaRt 2.0, because it has no {missing}. Give the folder that contains lib and config, which Gradle writes under build/install.";
        }

        return java is null ? "BFT-SMaRt needs java and javac, 11 or later, on PATH (Debian, Ubuntu: apt-get install default-jdk-headless)." : null;
    }
}
