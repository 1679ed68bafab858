using Bft.Gateway.Amqp;

namespace Bft.Cli.Queues;

/// <summary>Imports the entries of one virtual host at a gateway, and notes in each what has kept it out.</summary>
internal static class GatewayImport
{
    private const bool Passive = true;

    /// <summary>Finds out what the file alone cannot tell. It changes nothing at the gateway.</summary>
    public static async Task CheckAsync(Session session, IGrouping<string, Definition> vhost)
    {
        await using AmqpCaller gateway = new(session, vhost.Key);
        if (await RefusalOfAsync(gateway, Question("exchange", Topology.TopicExchange)) is { } refusal && gateway.IsShutOut)
        {
            // A file often has virtual hosts that are not to be moved. They must not stop the others.
            foreach (Definition one in vhost)
            {
                one.Obstacle ??= Describe(refusal);
                one.Veto = null;
            }

            return;
        }

        foreach (Definition one in vhost)
        {
            if (one.MissingEnds.Count > 0 && await HasAllAsync(gateway, one.MissingEnds))
            {
                one.Obstacle = null;
                one.Veto = null;
            }
            else if (one is { Obstacle: null, Veto: null, Policy.Bytes.IsEmpty: false })
            {
                one.Veto = await PolicyProblemOfAsync(gateway, one);
            }
        }
    }

    public static async Task DeclareAsync(Session session, IGrouping<string, Definition> vhost, Action onDone)
    {
        await using AmqpCaller gateway = new(session, vhost.Key);
        foreach (Definition one in vhost.Where(one => one is { Obstacle: null, Declaration.IsEmpty: false }))
        {
            if (await RefusalOfAsync(gateway, one.Declaration) is { } refusal)
            {
                one.Obstacle = Describe(refusal);
            }

            onDone();
        }
    }

    private static async Task<string?> PolicyProblemOfAsync(AmqpCaller gateway, Definition one)
    {
        if (gateway.Capabilities[ImportedPolicy.Capability]?.Flag != true)
        {
            return "The gateway would ignore its policy. Upgrade the gateway first.";
        }

        // A declaration of something that exists only compares.
        return await HasAllAsync(gateway, [(one.Kind, one.Name)]) && await RefusalOfAsync(gateway, one.Declaration) is { } refusal
            ? $"The gateway has it already, and cannot give it its policy: {refusal.Message}. Stop its programs, and remove it there first."
            : null;
    }

    private static async Task<bool> HasAllAsync(AmqpCaller gateway, IEnumerable<(string Kind, string Name)> wanted)
    {
        foreach ((string kind, string name) in wanted)
        {
            // An exclusive queue exists too, although the gateway refuses the question.
            if (await RefusalOfAsync(gateway, Question(kind, name)) is { Code: not ReplyCode.ResourceLocked })
            {
                return false;
            }
        }

        return true;
    }

    private static ReadOnlyMemory<byte> Question(string kind, string name) =>
        (kind == "queue" ? AmqpCaller.Begin(Method.QueueDeclare, name) : AmqpCaller.Begin(Method.ExchangeDeclare, name).ShortText(""))
        .Flag(Passive).LongBytes([]).Written;

    private static async Task<AmqpException?> RefusalOfAsync(AmqpCaller gateway, ReadOnlyMemory<byte> method)
    {
        try
        {
            await gateway.CallAsync(method);
            return null;
        }
        catch (AmqpException refusal)
        {
            return refusal;
        }
    }

    private static string Describe(AmqpException refusal) => $"The gateway has answered: {refusal.Message}.";
}
