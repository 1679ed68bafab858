using System.CommandLine;
using System.Text;
using Bft.Configuration;
using Bft.Gateway;
using Bft.Protocol.Model;

namespace Bft.Cli.Gateways;

/// <summary>The option --vhost of `bft gateway` and `bft dev`.</summary>
internal static class VirtualHostOption
{
    private const string SharedSuffix = ",shared";

    public static Option<string[]> Option { get; } = new("--vhost")
    {
        HelpName = "NAME=TOPIC",
        Description = "An AMQP virtual host and the topic of its messages, such as /=jobs. Add ,shared if other gateways have "
            + "queues in it, so that no mandatory message is returned. Can be repeated.",
    };

    /// <param name="session">The command line.</param>
    /// <param name="topicOf">Checks the rights to a topic with a valid name.</param>
    public static VirtualHostOptions[] Parse(Session session, Func<string, Topic> topicOf) =>
        [.. session.Get(Option).Select(text => Parse(text, topicOf))];

    private static VirtualHostOptions Parse(string text, Func<string, Topic> topicOf)
    {
        bool isShared = text.EndsWith(SharedSuffix, StringComparison.Ordinal);
        string[] parts = text[..^(isShared ? SharedSuffix.Length : 0)].Split('=', 2);
        string? problem = parts is not [{ Length: > 0 } name, var topic] ? "Write NAME=TOPIC, such as /=jobs."
            : Encoding.UTF8.GetByteCount(name) > byte.MaxValue ? "A name must be at most 255 bytes of UTF-8."
            : topic.Contains(',', StringComparison.Ordinal) ? "Only ,shared may follow the topic."
            : topic.EndsWith('*') ? "A virtual host is one topic, and not a pattern."
            : BuiltInTopics.Split(topic) is (BuiltInTopics.Gateway or BuiltInTopics.GatewayStatus, _)
                ? "That topic is for a gateway's state."
            : Topic.WhyIllegal(topic);
        CommandException.ThrowIfAny(problem is null ? null : $"--vhost: '{text}' is not valid. {problem}");
        return new(parts[0], topicOf(parts[1]), isShared);
    }
}
