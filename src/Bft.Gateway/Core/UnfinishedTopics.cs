using Bft.Client;
using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Finishes the messages that a stop without a quorum has left in the publishers' journals. Thread-safe.</summary>
/// <remarks>A topic of a pattern opens its publisher only for a message, so the stop has to note the topics.</remarks>
internal sealed class UnfinishedTopics(Hub hub)
{
    private const string Kind = "unfinished";

    /// <summary>
    /// Completes when all those messages are certified. It fails if some may never be, and is cancelled by a stop.
    /// </summary>
    public Task Certified { get; private set; } = Task.CompletedTask;

    /// <summary>Tells whether a message has failed only for now, because a journal holds it for the next start.</summary>
    public bool IsKept(Task certified) => certified == Certified
        ? !certified.IsFaulted
        : certified.Exception?.InnerException is PublisherClosedException { IsKept: true };

    /// <summary>The caller must hold the state's lock.</summary>
    public void Load()
    {
        List<Topic> topics = [];
        hub.State.Load<bool>(Kind, (name, _) => topics.Add(new Topic(name)));
        Certified = Task.WhenAll(topics.Select(topic => Task.Run(() => ResumeAsync(topic), CancellationToken.None)));
    }

    /// <summary>Notes a message that is no longer waited for.</summary>
    public void OnAbandoned(Topic topic)
    {
        if (hub.Stopping.IsCancellationRequested && hub.KeepsJournals)
        {
            using (hub.StateLock.Enter())
            {
                hub.State.Put(Kind, topic.Name, true);
            }
        }
    }

    private async Task ResumeAsync(Topic topic)
    {
        string? problem;
        try
        {
            problem = hub.KeepsJournals && await hub.Publishers.ResumeAsync(topic, hub.Stopped)
                ? null : "Its journal could not be continued.";
        }
        catch (Exception error) when (error is BftException or IOException or ObjectDisposedException)
        {
            problem = error.Message;
        }

        using (hub.StateLock.Enter())
        {
            if (!hub.Stopping.IsCancellationRequested)
            {
                hub.State.Put(Kind, topic.Name, null);
            }
        }

        if (problem is not null)
        {
            hub.Stopped.ThrowIfCancellationRequested();
            hub.Monitoring.OnDropped(topic, $"it was not certified before the last stop, and may never be. {problem}");
            throw new IOException(problem);
        }
    }
}
