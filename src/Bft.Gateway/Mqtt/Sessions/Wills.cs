using System.Globalization;
using System.Text;
using Bft.Client;

namespace Bft.Gateway;

/// <summary>
/// Publishes wills, each after its connection's messages and before those of the next. Callers must hold the state's
/// lock.
/// </summary>
/// <remarks>A will stays saved until it is certified, so neither a crash nor a lost quorum leaves a dead device "online".</remarks>
internal sealed class Wills(Hub hub, MessageMap messages, EarlierMessages earlier)
{
    private readonly Dictionary<string, Will> _delayed = new(StringComparer.Ordinal); // bound: the sessions
    private readonly Dictionary<string, Task> _last = new(StringComparer.Ordinal); // bound: the connections, and _sending
    private readonly Dictionary<string, Task> _byName = new(StringComparer.Ordinal); // bound: _sending
    private readonly HashSet<Task> _sending = []; // bound: the limit on sessions

    /// <summary>The marks of the last run's wills that no feed has read.</summary>
    private readonly HashSet<string> _unread = new(StringComparer.Ordinal); // bound: the saved wills

    public Task Sent => Task.WhenAll([.. _sending]);

    public int Sending => _sending.Count;

    public bool HasDelayed => _delayed.Count > 0;

    /// <summary>Takes up the wills that the last run has left. Their connections ended with it.</summary>
    public void Load(Func<string, bool> hasSession)
    {
        List<Will> saved = [];
        hub.State.Load(
            Will.Kind, (key, will) => saved.Add(will with { Number = hub.RestoreNumber(key), IsLeftOver = true }));
        foreach (Will will in saved.OrderBy(will => will.Number))
        {
            _unread.Add(will.Mark);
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

    public void OnRead(Entry entry)
    {
        if (_unread.Count > 0 && entry.FindHeader(Will.Header) is { } mark && hub.IsOwn(entry.Publisher))
        {
            _unread.Remove(Encoding.ASCII.GetString(mark.Span));
        }
    }

    public void Register(Will will) => hub.State.Put(Will.Kind, KeyOf(will), will);

    public void Discard(Will? will)
    {
        if (will is not null)
        {
            hub.State.Delete(Will.Kind, KeyOf(will));
            _unread.Remove(will.Mark);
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
        _delayed.Values.Where(will => will.DueAt <= hub.Time.GetUtcNow()).ToList().ForEach(will => Send(will.ClientId));

    public void Send(string clientId)
    {
        if (!_delayed.Remove(clientId, out Will? will))
        {
            return;
        }

        if (_sending.Count >= hub.Limits.Sessions + hub.Limits.Connections)
        {
            Discard(will);
            hub.Monitoring.OnRefused($"'{clientId}'", "Its will is lost, because too many wills are waiting for the witnesses.");
            return;
        }

        Task predecessor = Predecessor(clientId);
        Task sending = hub.Run(() => SendAsync(will, predecessor));
        _sending.Add(sending);
        After(sending, () => _sending.Remove(sending));
        Follow(_last, clientId, sending);
        Follow(_byName, will.Name, Task.WhenAll(DueFor(will.Name), sending));
    }

    private static string KeyOf(Will will) => will.Number.ToString(CultureInfo.InvariantCulture);

    private void Delay(Will will)
    {
        Will due = _delayed[will.ClientId] =
            will with { DueAt = will.DueAt ?? hub.Time.GetUtcNow().AddSeconds(will.DelaySeconds) };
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
            using (hub.StateLock.Enter())
            {
                underLock();
            }
        },
        TaskScheduler.Default);

    private async Task SendAsync(Will will, Task predecessor)
    {
        try
        {
            await predecessor;
            if (!await hub.OwnTopic!.IsStillActiveAsync(hub.Stopped))
            {
                return; // The device may be connected to the next run by now, which has the will too.
            }

            if (!will.IsLeftOver || !await IsOutdatedAsync(will))
            {
                await PublishAsync(will);
            }
        }
        catch (Exception error) when (hub.Stopped.IsCancellationRequested && error is BftException or OperationCanceledException or ObjectDisposedException)
        {
            return; // The next start publishes it.
        }
        catch (Exception error) when (error is BftException or IOException or MqttRefusal or TooManyTopicsException)
        {
            hub.Monitoring.OnRefused($"'{will.ClientId}'", $"Its will was not published. {error.Message}");
        }

        using (hub.StateLock.Enter())
        {
            Discard(will);
        }
    }

    private async Task PublishAsync(Will will)
    {
        if (will.ToPublication(messages, hub.Access.Find(will.User) ?? new User(will.User, [], [])) is { } publication)
        {
            await hub.Writer.Prepare(publication.Topic).WaitAsync(hub.Stopped);
            PublishTicket ticket = await hub.Writer.SendAsync(publication, hub.Stopped);

            // A stop ends this wait too, by closing the publisher.
            hub.Writer.OnCertified(await ticket.Certified);
            using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(hub.Stopped);
            limit.CancelAfter(MqttConnection.SettleTimeout);
            await hub.Topics.WhenCurrentAsync([publication.Topic.Name], limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// The last run may have sent the will just before its end. Or the device has moved to another gateway meanwhile, and
    /// its status there must stand.
    /// </summary>
    private async Task<bool> IsOutdatedAsync(Will will)
    {
        string[] topics = hub.Names.Resolve(will.Name) is var (topic, _) ? [topic.Name] : [];
        await hub.Topics.WaitUntilAsync(() => hub.Topics.AreReady(topics), hub.Stopped);
        await Task.WhenAll(topics.Select(name => earlier.WhenReadAsync(new(name)))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        using (hub.StateLock.Enter())
        {
            return !_unread.Contains(will.Mark) || (will.IsRetained && hub.Retained.Find(will.Name) is { } status
                && !hub.IsOwn(status.Publisher) && status.Envelope.Time > will.Since);
        }
    }
}
