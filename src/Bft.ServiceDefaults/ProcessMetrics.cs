using System.Diagnostics.Metrics;
using System.Reflection;

namespace Bft.ServiceDefaults;

/// <summary>The metrics that every server process of Bft has.</summary>
internal static class ProcessMetrics
{
    public static string Version { get; } =
        typeof(ProcessMetrics).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "";

    public static void Register(Meter meter)
    {
        double started = TimeProvider.System.WallMs / 1e3;
        meter.CreateObservableGauge(
            "bft_build_info", () => new Measurement<int>(1, [new("version", Version)]), description: "Always 1. The label gives the version.");
        meter.CreateObservableCounter(
            "bft_gc_pause_seconds_total", () => GC.GetTotalPauseDuration().TotalSeconds,
            description: "Time for which garbage collection paused the process.");
        meter.CreateObservableGauge(
            "process_start_time_seconds", () => started, description: "Start time of the process, in seconds since the Unix epoch.");
        meter.CreateObservableCounter(
            "process_cpu_seconds_total", () => Environment.CpuUsage.TotalTime.TotalSeconds, description: "User and system CPU time of the process.");
        meter.CreateObservableGauge(
            "process_resident_memory_bytes", () => Environment.WorkingSet, description: "Resident memory of the process.");
    }
}
