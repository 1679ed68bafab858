namespace Bft.Compatibility.Tests;

/// <summary>Compiles C# text against today's client library, with the settings of <c>dotnet new console</c>.</summary>
/// <remarks>It calls the SDK's compiler directly, because <c>dotnet build</c> would rebuild the library.</remarks>
internal static class ConsoleProgram
{
    private const string ImplicitUsings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Threading;
        global using System.Threading.Tasks;
        """;

    /// <summary>Compiles the program and starts it in the cluster's folder.</summary>
    public static async Task<ChildProcess> StartAsync(ProcessCluster cluster, string source)
    {
        // The program finds the library and its dependencies through links to this project's output.
        string folder = Directory.CreateDirectory(cluster.Folder.PathOf($"program-{Guid.NewGuid():N}")).FullName;
        foreach (string entry in Directory.EnumerateFileSystemEntries(AppContext.BaseDirectory))
        {
            File.CreateSymbolicLink(Path.Combine(folder, Path.GetFileName(entry)), entry);
        }

        await File.WriteAllTextAsync($"{folder}/Program.cs", source);
        await File.WriteAllTextAsync($"{folder}/Usings.cs", ImplicitUsings);
        string[] assemblies = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!).Split(Path.PathSeparator);
        string[] compile =
        [
            Programs.CSharpCompiler, "-nologo", "-nullable:enable", "-out:Program.dll", "Program.cs", "Usings.cs",
            .. assemblies.Select(path => $"-reference:{path}"),
        ];
        await ChildProcess.RunAsync(Programs.Dotnet, folder, compile, cluster.Timeout);

        string host = Path.Combine(folder, typeof(ConsoleProgram).Assembly.GetName().Name!);
        string[] settings = ["--depsfile", $"{host}.deps.json", "--runtimeconfig", $"{host}.runtimeconfig.json"];
        return cluster.Start(Programs.Dotnet, ["exec", .. settings, $"{folder}/Program.dll"]);
    }
}
