using System.Diagnostics;
using System.IO.Compression;
using System.Reflection.PortableExecutable;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Bft.Cli.Processes;
using Bft.Packaging.Tests.Support;

namespace Bft.Packaging.Tests;

/// <summary>Uses the packages and the installation as a user would, after the checkout that built them is gone.</summary>
[Trait("Category", "Long")]
public sealed class PackageTests(Release release) : IClassFixture<Release>
{
    private const string Native = "\"native\":true";

    private static readonly string[] ShortBench = ["bench", "receipt", "--seconds", "0.5", "--warm-up", "0.5", "--json"];

    [CheckoutFact]
    public void Packing_and_installing_leave_the_checkout_as_it_was()
    {
        Assert.Equal("", release.Changes);
        Assert.Empty(release.NormalBuildOutput);
    }

    [CheckoutFact]
    public void Each_library_has_a_description_a_licence_a_readme_symbols_and_XML_docs()
    {
        Dictionary<string, string[]> contents = new(StringComparer.Ordinal)
        {
            ["Bft.Client"] = ["Bft.Client", "Bft.Configuration", "Bft.Crypto", "Bft.Protocol", "Bft.Storage", "Bft.Wire"],
            ["Bft.Hosting"] = ["Bft.Hosting"],
            ["Bft.Messaging"] = ["Bft.Messaging"],
            ["Bft.Testing"] = ["Bft.Node", "Bft.ServiceDefaults", "Bft.Testing"],
        };
        foreach ((string id, string[] libraries) in contents)
        {
            using ZipArchive package = ZipFile.OpenRead(PackageOf(id));
            using ZipArchive symbols = ZipFile.OpenRead(Path.ChangeExtension(PackageOf(id), "snupkg"));
            XElement[] metadata = [.. XDocument.Load(package.GetEntry($"{id}.nuspec")!.Open()).Descendants()];
            string Field(string name) => Assert.Single(metadata, element => element.Name.LocalName == name).Value;

            Assert.Contains("Bft", Field("description"), StringComparison.Ordinal);
            Assert.Equal("Apache-2.0", Field("license"));
            Assert.NotNull(package.GetEntry(Field("readme")));
            string[] assemblies = [.. package.Entries.Select(entry => entry.FullName).Where(name => Path.GetExtension(name) == ".dll")];
            Assert.Equal(libraries, assemblies.Select(Path.GetFileNameWithoutExtension).Order(StringComparer.Ordinal));
            Assert.All(assemblies, assembly => Assert.NotNull(package.GetEntry(Path.ChangeExtension(assembly, "xml"))));
            Assert.All(assemblies, assembly => Assert.NotNull(symbols.GetEntry(Path.ChangeExtension(assembly, "pdb"))));
        }
    }

    [CheckoutFact]
    public void Each_package_requires_exactly_its_own_version_of_the_others()
    {
        List<string> ranges = [];
        foreach (string file in Directory.GetFiles(release.Artifacts, "*.nupkg"))
        {
            using ZipArchive package = ZipFile.OpenRead(file);
            ranges.AddRange(XDocument.Load(package.Entries.Single(entry => Path.GetExtension(entry.Name) == ".nuspec").Open())
                .Descendants()
                .Where(element => element.Name.LocalName == "dependency")
                .Where(element => element.Attribute("id")!.Value.StartsWith("Bft.", StringComparison.Ordinal))
                .Select(element => element.Attribute("version")!.Value));
        }

        Assert.Equal([$"[{VersionOf("Bft.Client")}]"], ranges.Distinct());
    }

    [CheckoutFact]
    public async Task Every_file_has_a_checksum_and_the_dependencies_are_listed()
    {
        ProcessStartInfo check = new("sha256sum", ["--check", "SHA256SUMS"]) { WorkingDirectory = release.Artifacts };
        string verified = await Child.RunAsync(check);
        string dependencies = await File.ReadAllTextAsync(Path.Combine(release.Artifacts, "dependencies.txt"));

        Assert.Equal(Directory.GetFiles(release.Artifacts).Length - 1, verified.Trim().Split('\n').Length);
        foreach (string id in new[] { "libsodium", "nats.net", "microsoft.extensions.diagnostics.healthchecks" })
        {
            Assert.Contains($"pkg:nuget/{id}@", dependencies, StringComparison.Ordinal);
        }
    }

    [CheckoutFact]
    public void The_tool_for_other_platforms_is_portable_and_contains_no_benchmark()
    {
        using ZipArchive package = ZipFile.OpenRead(PackageOf("Bft.Cli.any"));

        foreach (string runtime in new[] { "linux-x64", "linux-arm64", "win-x64", "osx-arm64" })
        {
            Assert.Contains(package.Entries, entry => entry.FullName.Contains($"/{runtime}/native/libsodium", StringComparison.Ordinal));
        }

        Assert.DoesNotContain(package.Entries, entry => Regex.IsMatch(entry.Name, "NATS|RabbitMQ|bench|^bft(-node)?$"));
        Assert.DoesNotContain(package.Entries, entry => entry.Name.EndsWith(".dll", StringComparison.Ordinal) && IsPrecompiled(entry.Open()));
        Assert.Empty(Directory.GetFiles(release.Archive, "*.dll"));
        Assert.True(IsPrecompiled(File.OpenRead(Path.Combine(release.Prefix, "lib", "bft", "Bft.Protocol.dll"))));
    }

    [CheckoutFact]
    public async Task The_installed_tool_runs_the_demo_and_starts_the_bench_tool()
    {
        string bft = Path.Combine(await InstallToolAsync("Bft.Cli", "tools"), "bft");
        await Child.RunAsync(release.Command(bft, "demo"));

        await InstallToolAsync("Bft.Bench", "tools");
        Assert.Contains(Native, await Child.RunAsync(release.Command(bft, ShortBench)), StringComparison.Ordinal);
        Assert.Contains("--bandwidth", await Child.RunAsync(release.Command(bft, "plan", "--help")), StringComparison.Ordinal);
    }

    [CheckoutFact]
    public async Task The_bench_tool_measures_a_cluster_when_it_is_installed_alone()
    {
        string bench = Path.Combine(await InstallToolAsync("Bft.Bench", "bench-alone"), "bft-bench");

        Assert.Contains("verifyMillisecondsP50", await Child.RunAsync(release.Command(bench, ShortBench)), StringComparison.Ordinal);
    }

    [CheckoutFact]
    public void Without_a_C_toolchain_the_installation_says_that_it_is_not_native() =>
        Assert.Contains("there is no C toolchain", release.FallbackOutput, StringComparison.Ordinal);

    [CheckoutFact]
    public async Task The_archive_runs_the_demo_without_dotnet() =>
        await Child.RunAsync(WithoutDotnet(Path.Combine(release.Archive, "bft"), "demo"));

    [CheckoutFact]
    public async Task The_native_program_raises_its_soft_limit_on_open_files()
    {
        const string Limited = """ulimit -Sn 512 && ulimit -Hn 1000 && exec "$0" node -c "$1" --index 0 --stop-with-input""";
        string bft = Path.Combine(release.Archive, "bft");

        using Child witness = new(release.Command("bash", "-c", Limited, bft, await InitClusterAsync(bft)));
        await witness.WaitForAsync("ready");

        Assert.Matches("Max open files +1000 +1000 ", await File.ReadAllTextAsync($"/proc/{witness.Id}/limits"));
    }

    [CheckoutFact]
    public async Task The_installation_runs_the_demo_and_a_benchmark()
    {
        string bft = Path.Combine(release.Prefix, "bin", "bft");

        await Child.RunAsync(WithoutDotnet(bft, "demo"));
        Assert.Contains("verifyMillisecondsP50", await Child.RunAsync(WithoutDotnet(bft, ShortBench)), StringComparison.Ordinal);
        Assert.Contains(Native, await Child.RunAsync(WithoutDotnet($"{bft}-bench", ShortBench)), StringComparison.Ordinal);
        Assert.Equal(["bft"], Directory.GetFileSystemEntries(Path.Combine(release.Prefix, "lib")).Select(Path.GetFileName));
        Assert.False(File.Exists(Path.Combine(release.Prefix, "lib", "bft", "stale.dll")));
    }

    [CheckoutFact]
    public async Task A_new_program_runs_the_example_of_the_README_from_the_packed_client()
    {
        string output = await BuildExampleAsync("Bft.Client", release.Example);
        string settings = await File.ReadAllTextAsync(Path.Combine(output, "Example.runtimeconfig.json"));
        Assert.DoesNotContain("Microsoft.AspNetCore.App", settings, StringComparison.Ordinal);

        await RunBesideClusterAsync(release.Command("dotnet", Path.Combine(output, "Example.dll")), "EURUSD 1.0842");
    }

    [CheckoutFact]
    public async Task A_native_program_uses_the_packed_libraries_without_a_warning()
    {
        string output = await BuildExampleAsync("Bft.Hosting", NativeExample.Source, NativeExample.Settings);

        await RunBesideClusterAsync(WithoutDotnet(Path.Combine(output, "Example")), NativeExample.Output);
    }

    [CheckoutFact]
    public async Task A_new_program_runs_a_cluster_from_the_packed_testing_library()
    {
        const string Source = """
            await using var cluster = await Bft.Testing.BftTestCluster.StartAsync();
            await using var bus = Bft.Messaging.MessageBus.Connect(cluster.ClusterFilePath, cluster.KeyFileOf("alice"));
            await bus.PublishAsync("news", new Bft.Protocol.Bodies.Message("hello"u8.ToArray()));
            Console.WriteLine("certified");
            """;
        string output = await BuildExampleAsync("Bft.Testing", Source);

        Assert.Contains("certified", await DotnetAsync(Path.Combine(output, "Example.dll")), StringComparison.Ordinal);
    }

    private async Task RunBesideClusterAsync(ProcessStartInfo start, string expected)
    {
        string bft = Path.Combine(release.Archive, "bft");
        string cluster = await InitClusterAsync(bft);
        Child[] witnesses = [.. Enumerable.Range(0, 4).Select(index => new Child(
            WithoutDotnet(bft, "node", "--cluster", cluster, "--index", $"{index}", "--stop-with-input")))];
        try
        {
            await Task.WhenAll(witnesses.Select(witness => witness.WaitForAsync("ready")));

            // A program can find .NET without PATH or DOTNET_ROOT, so check that it has loaded no runtime.
            string mappedFiles = await File.ReadAllTextAsync($"/proc/{witnesses[0].Id}/maps");
            Assert.DoesNotContain("libcoreclr.so", mappedFiles, StringComparison.Ordinal);

            start.WorkingDirectory = cluster;
            using Child example = new(start);
            await example.WaitForAsync(expected);
        }
        finally
        {
            Array.ForEach(witnesses, witness => witness.Dispose());
        }
    }

    private static bool IsPrecompiled(Stream assembly)
    {
        MemoryStream copy = new();
        using (assembly)
        {
            assembly.CopyTo(copy);
        }

        copy.Position = 0;
        using PEReader reader = new(copy);
        return reader.PEHeaders.CorHeader is { ManagedNativeHeaderDirectory.Size: > 0 };
    }

    private string PackageOf(string id) => Assert.Single(
        Directory.GetFiles(release.Artifacts, $"{id}.*.nupkg"), file => char.IsDigit(Path.GetFileName(file)[id.Length + 1]));

    private string VersionOf(string id) => Path.GetFileNameWithoutExtension(PackageOf(id))[(id.Length + 1)..];

    private ProcessStartInfo WithoutDotnet(string program, params string[] arguments)
    {
        ProcessStartInfo start = release.Command(program, arguments);
        start.Environment["PATH"] = start.Environment["DOTNET_ROOT"] = Path.Combine(release.Folder, "nothing");
        return start;
    }

    /// <summary>Uses a package cache of its own, because the user's may hold an older package with the same version.</summary>
    private Task<string> DotnetAsync(params string[] arguments)
    {
        ProcessStartInfo start = release.Command("dotnet", arguments);
        start.Environment["NUGET_PACKAGES"] = release.PackageCache;
        return Child.RunAsync(start);
    }

    private async Task<string> InstallToolAsync(string id, string folderName)
    {
        string folder = Path.Combine(release.Folder, folderName);
        await DotnetAsync("tool", "install", id, "--tool-path", folder, "--source", release.Artifacts);
        return folder;
    }

    /// <summary>Returns the folder of the built program.</summary>
    private async Task<string> BuildExampleAsync(string package, string source, string settings = "")
    {
        string project = Directory.CreateDirectory(Path.Combine(release.Folder, $"example of {package}")).FullName;
        await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), source);
        await File.WriteAllTextAsync(Path.Combine(project, "Example.csproj"), $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net11.0</TargetFramework>
                <ImplicitUsings>enable</ImplicitUsings>
                <Nullable>enable</Nullable>
                <RestoreAdditionalProjectSources>{release.Artifacts}</RestoreAdditionalProjectSources>
              </PropertyGroup>
              <ItemGroup>
                <PackageReference Include="{package}" Version="{VersionOf(package)}" />
              </ItemGroup>
              {settings}
            </Project>
            """);
        string output = Path.Combine(project, "bin", "out");
        await DotnetAsync("publish", project, "--output", output, "-warnaserror");
        return output;
    }

    /// <summary>Creates a cluster on free ports and returns its folder.</summary>
    private async Task<string> InitClusterAsync(string bft)
    {
        string cluster = Path.Combine(release.Folder, $"cluster-{Guid.NewGuid():N}");
        await Child.RunAsync(release.Command(bft, "init", "--witnesses", "4", "--out", cluster));
        string file = Path.Combine(cluster, "cluster.yaml");
        Queue<int> ports = new(FreePorts.Take(4));
        string yaml = await File.ReadAllTextAsync(file);
        await File.WriteAllTextAsync(file, Regex.Replace(yaml, @"(?<=https://127\.0\.0\.1:)\d+", _ => $"{ports.Dequeue()}"));
        return cluster;
    }
}
