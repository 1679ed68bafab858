namespace Bft.Amqp.Tests.Differential;

/// <summary>Finds the messages that RabbitMQ marks as redelivered although their queue has never delivered them.</summary>
/// <remarks>
/// In a clean stop, some of its queues do not save their state. They start as after a crash, and mark all their messages. The
/// gateway may leave out that mark, but only for a message that no client has had from the same queue.
/// </remarks>
internal sealed class FalseRedeliveries
{
    private readonly Dictionary<string, string> _queueOfConsumer = [];
    private readonly HashSet<(string Queue, string Message)> _delivered = [];
    private bool _hasRestarted;

    /// <summary>Returns RabbitMQ's outcome without the false marks. It must see each step of a script, in order.</summary>
    public Outcome RemoveFrom(Step step, Outcome outcome)
    {
        _hasRestarted |= step.Ends == Ending.Broker;
        _queueOfConsumer[step.Consumer] = step.Queue;
        return new([.. outcome.Received.Select(one => (one.Channel, Correct(step, one.Command)))], outcome.Found);
    }

    private Command Correct(Step step, Command command)
    {
        if (command.Name is not ("basic.deliver" or "basic.get-ok"))
        {
            return command;
        }

        Table arguments = command.Arguments;
        string queue = command.Name == "basic.get-ok"
            ? step.Queue
            : _queueOfConsumer.GetValueOrDefault(arguments.Text("consumer-tag"), "");
        string message = $"{arguments["exchange"]} {arguments["routing-key"]} {command.Properties} "
            + Convert.ToHexString(command.Body);
        bool isFirst = _delivered.Add((queue, message));
        return isFirst && _hasRestarted ? command.With("redelivered", false) : command;
    }
}
