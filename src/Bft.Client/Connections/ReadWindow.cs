using System.Globalization;

namespace Bft.Client;

/// <summary>The HTTP/2 window of a call that reads. The runtime doubles it while the measured rate and round trip fill it.</summary>
internal static class ReadWindow
{
    /// <summary>The runtime's only setting for the widest window. It is read once, before the first connection.</summary>
    private const string Variable = "DOTNET_SYSTEM_NET_HTTP_SOCKETSHTTPHANDLER_FLOWCONTROL_MAXSTREAMWINDOWSIZE";
    private const int MiB = 1024 * 1024;

    /// <summary>A quarter of the widest window, which is 16 MiB by default, so that two doublings reach it.</summary>
    public static int InitialBytes =>
        int.TryParse(Environment.GetEnvironmentVariable(Variable), CultureInfo.InvariantCulture, out int widest)
            ? Math.Max(ushort.MaxValue, widest / 4)
            : 4 * MiB;
}
