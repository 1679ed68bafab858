using YamlDotNet.RepresentationModel;

namespace Bft.Configuration;

/// <summary>The values of one mapping, under the documented spelling of their keys.</summary>
internal sealed class YamlFields(StrictYaml yaml, YamlNode mapping, Dictionary<string, YamlNode> values)
{
    /// <summary>A hundred years: longer is a slip, and would not fit the clock.</summary>
    private static readonly TimeSpan DurationMax = TimeSpan.FromDays(36_500);

    public YamlNode? this[string key] => values.GetValueOrDefault(key);

    public YamlNode Required(string key) => this[key] ?? throw yaml.Fault(mapping, $"the required key '{key}' is missing.");

    public IList<YamlNode> Items(string key) => this[key] is { } node ? yaml.Sequence(node, key) : [];

    public string[] Texts(string key) => [.. Items(key).Select(yaml.Text)];

    public long? Count(string key, long min = 1, long max = long.MaxValue)
    {
        if (this[key] is not { } node)
        {
            return null;
        }

        return Quantity.Count(NumberText(key, node)) is { } count && count >= min && count <= max
            ? count
            : throw yaml.Fault(node, $"{key} must be a whole number {Range(min, max)}, not '{yaml.Text(node)}'.");
    }

    public long? Bytes(string key, long min = 1, long max = long.MaxValue)
    {
        if (this[key] is not { } node)
        {
            return null;
        }

        long bytes = Quantity.Bytes(NumberText(key, node))
            ?? throw yaml.Fault(node, $"{key}: '{yaml.Text(node)}' is not a size. {Quantity.SizeAdvice}{Hint(node)}");
        return bytes >= min && bytes <= max
            ? bytes
            : throw yaml.Fault(node, $"{key} must be a size {Range(min, max)} bytes, not '{yaml.Text(node)}'.");
    }

    /// <summary>Reads a duration, rounded up to whole seconds. Only 0 needs no unit.</summary>
    public TimeSpan? Duration(string key)
    {
        if (this[key] is not { } node)
        {
            return null;
        }

        string text = yaml.Text(node);
        return (Quantity.Count(text) == 0 ? TimeSpan.Zero : Quantity.Duration(text)) is { } time && time <= DurationMax
            ? TimeSpan.FromSeconds((time.Ticks + TimeSpan.TicksPerSecond - 1) / TimeSpan.TicksPerSecond)
            : throw yaml.Fault(
                node,
                $"{key}: '{text}' is not a valid duration. Write a number and a unit (s, m for minutes, h, d, w or y), "
                + $"such as 30d or 12 hours, at most 36500d.{Hint(node)}");
    }

    private static string Range(long min, long max) => max < long.MaxValue ? $"from {min} to {max}" : $"of at least {min}";

    private string NumberText(string key, YamlNode node) =>
        key.EndsWith("PerSecond", StringComparison.Ordinal) ? Quantity.WithoutPerSecond(yaml.Text(node)) : yaml.Text(node);

    private string Hint(YamlNode node) => yaml.Text(node).ToUpperInvariant() switch
    {
        "-1" or "UNLIMITED" or "FOREVER" or "INFINITE" or "NONE" or "NULL" or "~" => " To get the default, remove the line.",
        string text when text.AsSpan().ContainsAny('.', ',') =>
            " Countries differ in what 1,500 and 1.500 mean, so write 1500 or 1.5.",
        _ => "",
    };
}
