namespace Bft.Gateway.Amqp;

/// <summary>An exchange or a queue: something that clients declare, and that bindings lead to.</summary>
internal abstract class Declaration(long number, string name)
{
    /// <summary>Names it in the saved state.</summary>
    public long Number => number;

    /// <summary>Its name, as a <see cref="WireText"/>.</summary>
    public string Name => name;

    public HashSet<Binding> Incoming { get; } = []; // bound: the limit on declarations

    /// <summary>The last routing that reached it, so that a message enters it once, also with cycles.</summary>
    public long RoutedIn { get; set; }

    public abstract bool IsSaved { get; }

    public static void RequireSame(string argument, bool received, bool current, string subject) =>
        RequireSame(argument, FieldValue.Of(received), FieldValue.Of(current), subject);

    /// <exception cref="AmqpException">The values differ.</exception>
    public static void RequireSame(string argument, FieldValue? received, FieldValue? current, string subject)
    {
        if (received is { } value ? current?.Matches(value) != true : current is not null)
        {
            throw AmqpException.Precondition(
                $"inequivalent arg '{argument}' for {subject}: received {Quote(received)} but current is {Quote(current)}");
        }

        static string Quote(FieldValue? value) => value is null ? "none" : $"'{value}'";
    }
}
