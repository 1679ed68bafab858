using Bft.Bench.Peers;

namespace Bft.Bench.Tests.Peers;

/// <summary>A test that runs BFT-SMaRt; skipped unless BFT_SMART names a build of it.</summary>
[AttributeUsage(AttributeTargets.Method)]
internal sealed class SmartFactAttribute : ProgramFactAttribute
{
    public SmartFactAttribute() => Skip = Build is null ? "BFT_SMART names no build of BFT-SMaRt." : null;

    public static SmartBuild? Build => Environment.GetEnvironmentVariable("BFT_SMART") is { Length: > 0 } folder ? new SmartBuild(folder) : null;
}
