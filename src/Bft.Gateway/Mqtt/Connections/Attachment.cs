namespace Bft.Gateway;

/// <summary>The state of a connection that only the broker changes, because a takeover can end it from another task.</summary>
internal sealed class Attachment(PacketWriter writer)
{
    public PacketWriter Writer => writer;

    /// <summary>Asks the connection to read what it has received, and then to end for a reason.</summary>
    public Action<MqttRefusal> Leave { get; set; } = _ => { };

    /// <summary>Is called once, under the state's lock, with the reason that the client should get.</summary>
    public Action<MqttRefusal?> OnEnded { get; set; } = _ => { };

    public string Address { get; init; } = "";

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
