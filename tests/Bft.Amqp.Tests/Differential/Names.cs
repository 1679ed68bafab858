namespace Bft.Amqp.Tests.Differential;

/// <summary>Translates between a script's names, which begin with $, and those at one broker.</summary>
/// <param name="prefix">Keeps the names apart from those of the other scripts that run at the same time.</param>
internal sealed class Names(string prefix)
{
    private readonly Dictionary<string, string> _generated = [];
    private readonly Dictionary<string, string> _scripted = [];

    public string ToBroker(string text) =>
        text.StartsWith('$') ? _generated.GetValueOrDefault(text) ?? prefix + text[1..] : text;

    public string ToScript(string text) => text.StartsWith(prefix, StringComparison.Ordinal)
        ? $"${text[prefix.Length..]}"
        : _scripted.GetValueOrDefault(text, text);

    /// <summary>Learns the name that the broker has generated in this command, if any.</summary>
    public void Learn(Step step, Command received)
    {
        (string generated, string name) = received.Name switch
        {
            "queue.declare-ok" => (received.Arguments.Text("queue"), step.Queue),
            "basic.consume-ok" => (received.Arguments.Text("consumer-tag"), step.Consumer),

            // A request carries the script's name for its reply address as its correlation id.
            _ => (received.Properties.Text("reply-to"), $"${received.Properties.Text("correlation-id")}"),
        };
        if (Differences.IsGenerated(generated) && !_generated.ContainsKey(name) && _scripted.TryAdd(generated, name))
        {
            _generated.Add(name, generated);
        }
    }
}
