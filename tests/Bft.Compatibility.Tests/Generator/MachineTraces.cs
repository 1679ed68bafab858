using System.Text.RegularExpressions;

namespace Bft.Compatibility.Tests;

/// <summary>Takes out of the witnesses' folders what belongs to this machine.</summary>
internal static class MachineTraces
{
    public static void Remove(ClusterFolder folder)
    {
        // With the real boot id, a test would take another path here than on all other machines.
        foreach (string file in Directory.GetFiles(folder.Root, "clock", SearchOption.AllDirectories))
        {
            File.WriteAllText(file, Regex.Replace(File.ReadAllText(file), @"^boot \S+", $"boot {Guid.Empty}"));
        }

        // This file only reserves megabytes of the disk.
        foreach (string file in Directory.GetFiles(folder.Root, "ballast", SearchOption.AllDirectories))
        {
            File.Delete(file);
        }
    }
}
