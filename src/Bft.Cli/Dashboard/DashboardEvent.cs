using Bft.Cli.Output;

namespace Bft.Cli.Dashboard;

internal sealed record DashboardEvent(string Url) : JsonEvent("dashboard");
