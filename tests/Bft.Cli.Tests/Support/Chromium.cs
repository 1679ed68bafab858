using PuppeteerSharp;

namespace Bft.Cli.Tests.Support;

/// <summary>Starts the Chromium on the PATH without a window, and without its own network traffic.</summary>
internal static class Chromium
{
    public static Task<IBrowser> StartAsync(string profile) => Puppeteer.LaunchAsync(new LaunchOptions
    {
        ExecutablePath = OutsideProgram.PathOf("chromium"),
        UserDataDir = profile,
        Timeout = 120_000,
        Args =
        [
            "--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
            "--host-resolver-rules=\"MAP * ~NOTFOUND, EXCLUDE 127.0.0.1\"",
            .. Environment.IsPrivilegedProcess ? (string[])["--no-sandbox"] : [], // Chromium has no sandbox for root.
        ],
    });
}
