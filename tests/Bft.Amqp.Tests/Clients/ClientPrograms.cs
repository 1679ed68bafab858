namespace Bft.Amqp.Tests.Clients;

/// <summary>Prepares and runs the programs in the folder Programs, which the build copies beside the tests.</summary>
internal static class ClientPrograms
{
    /// <summary>Only Debian's own Python finds Debian's modules.</summary>
    public const string Python = "/usr/bin/python3";

    public const string Pika = "/usr/lib/python3/dist-packages/pika/__init__.py";
    public const string Celery = "/usr/lib/python3/dist-packages/celery/__init__.py";
    public const string JavaClient = "/usr/share/java/amqp-client.jar";
    public const string ClassPath = $"{JavaClient}:/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-nop.jar:.";

    private static readonly Lazy<Task> NodePackages = new(InstallNodePackagesAsync);

    private static readonly Lazy<Task> JavaClasses = new(() => RunAsync(
        "java", "javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all", "-Werror", "-cp", ClassPath, "Patterns.java"));

    public static Task WhenNodePackagesInstalled => NodePackages.Value;

    /// <summary>Fails if the compiler's linter has a warning.</summary>
    public static Task WhenJavaCompiled => JavaClasses.Value;

    /// <summary>Runs a program in a language's folder, expects success, and returns the lines of its output.</summary>
    public static async Task<string[]> RunAsync(string language, string program, params string[] arguments)
    {
        await using ChildProcess child = new(program, FolderOf(language), arguments);
        child.Input.Close();
        Assert.True(await child.EndedAsync() == 0, child.ToString());
        return child.Output;
    }

    private static string FolderOf(string language) =>
        Path.Combine(AppContext.BaseDirectory, "Clients", "Programs", language);

    private static async Task InstallNodePackagesAsync()
    {
        // A missing file has the oldest time.
        static DateTime TimeOf(string file) => File.GetLastWriteTimeUtc(Path.Combine(FolderOf("node"), file));

        if (TimeOf("node_modules/.package-lock.json") < TimeOf("package-lock.json"))
        {
            await RunAsync("node", "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier");
        }
    }
}
