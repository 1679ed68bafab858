namespace Bft.Compatibility.Tests;

/// <summary>Runs C# text as a program that uses today's libraries.</summary>
internal static class ConsoleProgram
{
    /// <summary>Compiles the program and starts it in the cluster's folder.</summary>
    public static async Task<ChildProcess> StartAsync(ProcessCluster cluster, string source)
    {
        string folder = cluster.Folder.PathOf($"program-{Guid.NewGuid():N}");
        return cluster.Start(CSharpCompiler.Dotnet, await CSharpCompiler.CompileAsync(folder, source));
    }
}
