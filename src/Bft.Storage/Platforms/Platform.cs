using System.Runtime.Versioning;

namespace Bft.Storage;

/// <summary>Chooses between the Linux implementation of the system calls and the portable one.</summary>
/// <remarks>
/// Linux uses the Linux implementation, and every other system uses the portable one. The environment variable
/// <c>BFT_PLATFORM=portable</c> selects the portable one for clients on Linux too, so that it can be tested there.
/// </remarks>
internal static class Platform
{
    private static readonly bool IsPortableRequested =
        Environment.GetEnvironmentVariable("BFT_PLATFORM") == "portable";

    private static readonly AsyncLocal<bool> IsWitness = new();

    /// <summary>Whether the calling code runs on the Linux implementation.</summary>
    [SupportedOSPlatformGuard("linux")]
    public static bool UsesLinuxCalls => OperatingSystem.IsLinux() && (!IsPortableRequested || IsWitness.Value);

    internal static IPlatform Current => UsesLinuxCalls ? LinuxPlatform.Instance : PortablePlatform.Instance;

    /// <summary>
    /// Makes the calling async method, and everything that it starts, use the Linux implementation whatever
    /// <c>BFT_PLATFORM</c> says. A witness calls this, because no variable may weaken the durability of its acks.
    /// </summary>
    /// <returns>False if the system is not Linux.</returns>
    public static bool TryUseLinuxCalls()
    {
        if (IsPortableRequested)
        {
            IsWitness.Value = true;
        }

        return OperatingSystem.IsLinux();
    }
}
