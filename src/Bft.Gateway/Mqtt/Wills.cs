using Bft.Client;

namespace Bft.Gateway;

/// <summary>A will is made when it is due, because its times count from then.</summary>
internal sealed record Will(Func<Publication> Create, uint DelaySeconds);

/// <summary>Publishes the wills of clients that have gone, each when its delay is over. The broker owns it.</summary>
internal sealed class Wills(Hub hub)
{
    private readonly Dictionary<MqttSession, (long DueAt, Will Will)> _delayed = []; // bound: Limits.Sessions
    private int _sending; // bound: Limits.Connections

    public void Add(MqttSession session, Will will)
    {
        _delayed[session] = (Environment.TickCount64 + (1000L * will.DelaySeconds), will);
        if (will.DelaySeconds == 0)
        {
            Send(session);
        }
    }

    /// <summary>The client has come back in time.</summary>
    public void Cancel(MqttSession session) => _delayed.Remove(session);

    public void SendDue() => Array.ForEach([.. _delayed.Where(will => will.Value.DueAt <= Environment.TickCount64).Select(will => will.Key)], Send);

    public void Send(MqttSession session)
    {
        if (_delayed.Remove(session, out (long DueAt, Will Will) due) && !hub.Stopping.IsCancellationRequested)
        {
            _ = Task.Run(() => PublishAsync(due.Will.Create()), CancellationToken.None);
        }
    }

    private async Task PublishAsync(Publication will)
    {
        try
        {
            if (Interlocked.Increment(ref _sending) > Limits.Connections)
            {
                hub.Monitoring.OnDropped(will.Writer.Topic, "too many wills are waiting for the witnesses.");
                return;
            }

            await will.Writer.PublishAsync(will.Message, isRetained: false, hub.Stopping);
        }
        catch (Exception error) when (error is BftException or OperationCanceledException or ObjectDisposedException)
        {
            hub.Monitoring.OnDropped(will.Writer.Topic, $"a will was not published. {error.Message}");
        }
        finally
        {
            Interlocked.Decrement(ref _sending);
        }
    }
}
