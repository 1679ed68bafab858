using System.Text.Json.Serialization;
using Bft.Cli.Output;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Bft.Cli.Demo;

internal sealed record DemoStepEvent(int Number, string Title, double Seconds, IEnumerable<string> Details) : JsonEvent("step");

internal sealed record DemoEvent(
    long Messages,
    string Sha256,
    double Seconds,
    [property: JsonIgnore(Condition = WhenWritingNull)] string? Folder) : JsonEvent("demo");
