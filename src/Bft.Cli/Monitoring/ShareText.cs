using Bft.Cli.Output;
using Bft.Node;
using Bft.Wire.Frames;

namespace Bft.Cli.Monitoring;

/// <summary>A share's use, as `bft status`, `bft order status` and the dashboard write it.</summary>
internal static class ShareText
{
    public static string LineOf(ShareUse use) =>
        $"{Amounts.Size(use.UsedBytes)} of {Amounts.Size(use.LimitBytes)}, or {ShareNames.PercentOf(use)} ({ShareNames.TitleOf(use)})";

    public static string? WarningOf(ShareUse use) => use.IsHalfUsed ? $"{ShareNames.WarningOf(use)}." : null;
}
