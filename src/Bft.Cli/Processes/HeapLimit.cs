using System.Globalization;
using System.Runtime.CompilerServices;

namespace Bft.Cli.Processes;

/// <summary>Applies a heap limit that is written with 0x. .NET documents that form, but its native runtime ignores it.</summary>
internal static class HeapLimit
{
    /// <summary>Returns why the limit cannot be applied, or null.</summary>
    public static string? Apply() =>
        RuntimeFeature.IsDynamicCodeSupported ? null : Apply("GCHeapHardLimitPercent") ?? Apply("GCHeapHardLimit");

    private static string? Apply(string setting)
    {
        if (Environment.GetEnvironmentVariable($"DOTNET_{setting}") is not ['0', 'x' or 'X', .. string digits]
            || !ulong.TryParse(digits, NumberStyles.HexNumber, CultureInfo.InvariantCulture, out ulong limit))
        {
            return null;
        }

        try
        {
            AppContext.SetData(setting, limit);
            GC.RefreshMemoryLimit();
            return null;
        }
        catch (InvalidOperationException)
        {
            return $"The program cannot run with the heap limit in DOTNET_{setting}. Raise or remove it.";
        }
    }
}
