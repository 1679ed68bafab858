namespace Bft.Amqp.Tests.Differential;

/// <summary>Names a channel of a script. The player opens it, and its connection, when a step needs it.</summary>
internal readonly record struct ChannelId(int Connection, int Number)
{
    public override string ToString() => $"{Connection}/{Number}";
}

/// <summary>What ends with a step.</summary>
internal enum Ending
{
    Nothing,
    Channel,
    Connection,

    /// <summary>The client closes the socket without a word.</summary>
    Socket,

    /// <summary>The broker restarts cleanly.</summary>
    Broker,
}

/// <summary>Commands that a client sends in one write. Only the last of them may have a reply.</summary>
/// <remarks>
/// A string that begins with $ is a name. The player gives it a prefix, or replaces it with what the broker generated.
/// Delivery tags are those that <see cref="PlayerChannel"/> assigns.
/// </remarks>
internal sealed record Step(ChannelId Channel, params Command[] Commands)
{
    /// <summary>The queue that the last command means, also if that leaves the name empty.</summary>
    public string Queue { get; init; } = "";

    /// <summary>The tag of the new consumer, also if the broker generates it.</summary>
    public string Consumer { get; init; } = "";

    /// <summary>What the step closes, on purpose or by an error that it may cause.</summary>
    public Ending Ends { get; init; }

    public override string ToString() =>
        Commands.Length == 0 ? $"{Channel} ends: {Ends}" : $"{Channel} {string.Join("\n          ", Commands.AsEnumerable())}";
}

/// <summary>What the player looks at after a step, until the broker has done all that the step causes.</summary>
/// <param name="Queues">The queues to declare passively, each with the connection that owns it, if any.</param>
/// <param name="Exchanges">The exchanges to declare passively.</param>
/// <param name="Rounds">How many rounds in a row must find the same.</param>
/// <param name="MayDeadLetter">Whether the step can make dead letters.</param>
internal sealed record Probe((string Name, int? Owner)[] Queues, string[] Exchanges, int Rounds, bool MayDeadLetter);

/// <summary>What the clients have received in a step, and what the probe has found, in the script's names.</summary>
internal sealed record Outcome(List<(ChannelId Channel, Command Command)> Received, List<(string Name, Command Reply)> Found)
{
    public string Text { get; } = string.Concat(
        Received.Select(one => $"\n    {one.Channel} {one.Command}")
            .Concat(Found.Select(one => $"\n    {one.Name}: {one.Reply}")));
}

/// <summary>A step as it went at RabbitMQ.</summary>
/// <remarks>The corrected outcome lacks the <see cref="FalseRedeliveries"/>.</remarks>
internal sealed record PlayedStep(Step Step, Probe Probe, Outcome Outcome, Outcome Corrected);
