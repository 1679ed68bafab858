using System.Globalization;

namespace Bft.Gateway;

/// <summary>
/// Publishes wills, each after its connection's messages and before those of the next. Callers must hold the state's
/// lock.
/// </summary>
/// <remarks>A will stays saved until it is certified, so neither a crash nor a lost quorum leaves a dead device "online".</remarks>
internal sealed class Wills(
    WillPublisher publisher, SerialNumbers numbers, StateStore state, StateLock stateLock, Limits limits, RunLifetime lifetime,
    Monitoring monitoring, TimeProvider time)
{
    private readonly Dictionary<string, Will> _delayed = new(StringComparer.Ordinal); // bound: the sessions
    private readonly Dictionary<string, Task> _last = new(StringComparer.Ordinal); // bound: the connections, and _sending
    private readonly Dictionary<string, Task> _byName = new(StringComparer.Ordinal); // bound: _sending
    private readonly HashSet<Task> _sending = []; // bound: the limit on sessions

    public Task Sent => Task.WhenAll([.. _sending]);

    public int Sending => _sending.Count;

    public bool HasDelayed => _delayed.Count > 0;

    /// <summary>Takes up the wills that the last run has left. Their connections ended with it.</summary>
    public void Load(Func<string, bool> hasSession)
    {
        List<Will> saved = [];
        state.Load(
            Will.Kind, (key, will) => saved.Add(will with { Number = numbers.Restore(key), IsLeftOver = true }));
        foreach (Will will in saved.OrderBy(will => will.Number))
        {
            publisher.OnLeftOver(will);
            Send(will.ClientId);
            Delay(will);
            if (will.DelaySeconds == 0 || !hasSession(will.ClientId))
            {
                Send(will.ClientId);
            }
        }
    }

    /// <summary>Completes when all that a client's earlier connections sent or left has reached its subscribers.</summary>
    public Task Predecessor(string clientId) => _last.GetValueOrDefault(clientId, Task.CompletedTask);

    /// <summary>
    /// Completes when the wills with this name that are due have been published. A device may return under another client
    /// identifier, and its "online" must still come last.
    /// </summary>
    public Task DueFor(string name) => _byName.GetValueOrDefault(name, Task.CompletedTask);

    public void OnRead(Entry entry) => publisher.OnRead(entry);

    public void Register(Will will) => state.Put(Will.Kind, KeyOf(will), will);

    public void Discard(Will? will)
    {
        if (will is not null)
        {
            state.Delete(Will.Kind, KeyOf(will));
            publisher.Forget(will);
        }
    }

    /// <param name="clientId">The client whose connection has ended.</param>
    /// <param name="drained">Completes when that connection's last messages are through.</param>
    /// <param name="will">Its will, if it has one still.</param>
    public void OnEnded(string clientId, Task drained, Will? will)
    {
        Follow(_last, clientId, Task.WhenAll(Predecessor(clientId), drained));
        if (will is not null)
        {
            Delay(will);
            if (will.DelaySeconds == 0)
            {
                Send(clientId);
            }
        }
    }

    /// <summary>The client has come back in time. Returns whether a will was waiting.</summary>
    public bool Cancel(string clientId)
    {
        Discard(_delayed.Remove(clientId, out Will? will) ? will : null);
        return will is not null;
    }

    public void SendDue() =>
        _delayed.Values.Where(will => will.DueAt <= time.GetUtcNow()).ToList().ForEach(will => Send(will.ClientId));

    public void Send(string clientId)
    {
        if (!_delayed.Remove(clientId, out Will? will))
        {
            return;
        }

        if (_sending.Count >= limits.Sessions + limits.Connections)
        {
            Discard(will);
            monitoring.OnRefused($"'{clientId}'", "Its will is lost, because too many wills are waiting for the witnesses.");
            return;
        }

        Task predecessor = Predecessor(clientId);
        Task sending = lifetime.Run(() => SendAsync(will, predecessor));
        _sending.Add(sending);
        After(sending, () => _sending.Remove(sending));
        Follow(_last, clientId, sending);
        Follow(_byName, will.Name, Task.WhenAll(DueFor(will.Name), sending));
    }

    private static string KeyOf(Will will) => will.Number.ToString(CultureInfo.InvariantCulture);

    private void Delay(Will will)
    {
        Will due = _delayed[will.ClientId] =
            will with { DueAt = will.DueAt ?? time.GetUtcNow().AddSeconds(will.DelaySeconds) };
        if (will.DelaySeconds > 0)
        {
            Register(due);
        }
    }

    private void Follow(Dictionary<string, Task> tasks, string key, Task last)
    {
        tasks[key] = last;
        After(last, () => _ = tasks.GetValueOrDefault(key) == last && tasks.Remove(key));
    }

    private void After(Task task, Action underLock) => _ = task.ContinueWith(
        _ =>
        {
            using (stateLock.Enter())
            {
                underLock();
            }
        },
        TaskScheduler.Default);

    private async Task SendAsync(Will will, Task predecessor)
    {
        await predecessor;
        if (await publisher.TryFinishAsync(will))
        {
            using (stateLock.Enter())
            {
                Discard(will);
            }
        }
    }
}
