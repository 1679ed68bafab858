using System.Diagnostics.CodeAnalysis;
using Bft.Testing;

/// <summary>The runtime calls this before Main, in a process whose DOTNET_STARTUP_HOOKS names this assembly.</summary>
[SuppressMessage("Design", "MA0047", Justification = "The runtime looks for this class in the global namespace.")]
internal static class StartupHook
{
    public static void Initialize() => CommandLoop.Run();
}
