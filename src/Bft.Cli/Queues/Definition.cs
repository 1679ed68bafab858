using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>One entry of RabbitMQ's definitions.json.</summary>
/// <param name="kind">Its section, in the singular.</param>
/// <param name="vhost">Is null for an entry of the whole broker, and in the export of one virtual host.</param>
/// <param name="name">Tells it from the others of its kind.</param>
internal sealed class Definition(string kind, string? vhost, string name)
{
    public string Kind => kind;

    public string? Vhost => vhost;

    public string Name => name;

    /// <summary>The AMQP method that declares it. It is empty for what is no exchange, queue or binding.</summary>
    public ReadOnlyMemory<byte> Declaration { get; init; }

    /// <summary>Why it is left out, or null.</summary>
    public string? Obstacle { get; set; }

    /// <summary>Why nothing may be imported, or null. Without this entry as it is, the others would lose messages.</summary>
    public string? Veto { get; set; }

    /// <summary>The ends of a binding that the file lacks. The gateway may have them already.</summary>
    public IReadOnlyList<(string Kind, string Name)> MissingEnds { get; init; } = [];

    /// <summary>The arguments that it gets from policies and from RabbitMQ's defaults.</summary>
    public FieldTable Policy { get; init; }

    /// <summary>The exchange that gets its dead letters or its unroutable messages.</summary>
    public string? Fallback { get; init; }

    /// <summary>Its arguments to which only RabbitMQ gives a meaning.</summary>
    public IReadOnlyList<string> Ignored { get; init; } = [];

    public override string ToString() => $"{kind} '{name}'{(vhost is null ? "" : $" in the virtual host '{vhost}'")}";
}
