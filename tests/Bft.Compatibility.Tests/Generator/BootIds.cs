using System.Text.RegularExpressions;

namespace Bft.Compatibility.Tests;

internal static class BootIds
{
    /// <summary>
    /// Takes this machine's boot id out of the witnesses' clock files. Otherwise a test would take another path here than
    /// on all other machines.
    /// </summary>
    public static void Replace(ClusterFolder folder)
    {
        foreach (string file in Directory.GetFiles(folder.Root, "clock", SearchOption.AllDirectories))
        {
            File.WriteAllText(file, Regex.Replace(File.ReadAllText(file), @"^boot \S+", $"boot {Guid.Empty}"));
        }
    }
}
