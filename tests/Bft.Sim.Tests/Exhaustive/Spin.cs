using Bft.Style.Tests;

namespace Bft.Sim.Tests;

/// <summary>Searches all states of a model in sim/.</summary>
internal static class Spin
{
    /// <summary>Returns Spin's report.</summary>
    public static async Task<string> CheckAsync(string model, string definitions)
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("bft-spin");
        try
        {
            File.Copy(Path.Combine(Repository.Root, "sim", model), Path.Combine(folder.FullName, "model"));
            string script = $"spin {definitions} -a model && cc -O1 -DSAFETY -o pan pan.c && ./pan -E -n";
            (int code, string output, string error) =
                await SimProcess.RunAsync("sh", folder.FullName, TimeSpan.FromMinutes(20), "-c", script);

            Assert.True(code == 0, output + error);
            return output;
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }
}
