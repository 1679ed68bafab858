namespace Bft.Gateway;

/// <summary>The state of a connection that only the broker changes, because a takeover can end it from another task.</summary>
/// <param name="writer">Takes the answers.</param>
/// <param name="leave">Asks the connection to read what it has received, and then to end for a reason.</param>
/// <param name="onEnded">Is called once, under the state's lock, with the reason that the client should get.</param>
internal sealed class Attachment(PacketWriter writer, Action<MqttRefusal> leave, Action<MqttRefusal?> onEnded)
{
    public PacketWriter Writer => writer;

    public Action<MqttRefusal> Leave => leave;

    public Action<MqttRefusal?> OnEnded => onEnded;

    public User User { get; set; } = User.Anonymous;

    /// <summary>Whether the client is another broker, which must not get its own messages back.</summary>
    public bool IsBridge { get; set; }

    /// <summary>Null before CONNECT and after the end.</summary>
    public MqttSession? Session { get; set; }

    public Will? Will { get; set; }

    /// <summary>Completes when this connection's messages can no longer overtake those of the client's earlier ones.</summary>
    public Task Predecessor { get; set; } = Task.CompletedTask;

    public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Completes after the end, when the connection's last messages are certified or given up.</summary>
    public TaskCompletionSource Drained { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public bool IsAccepted { get; set; }

    public bool IsDelivering { get; set; }

    public bool IsEnded => Ended.Task.IsCompleted;
}
