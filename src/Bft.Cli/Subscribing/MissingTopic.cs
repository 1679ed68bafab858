using Bft.Cli.Clusters;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Model;

namespace Bft.Cli.Subscribing;

/// <summary>Tells a reader that its topic has no messages, because a wide entry lets any mistyped name pass.</summary>
/// <remarks>It asks beside the command, so it delays no message and changes no exit code.</remarks>
internal sealed class MissingTopic : IAsyncDisposable
{
    private readonly CancellationTokenSource _ending;
    private readonly Task _asking;
    private readonly TimeProvider _time;

    public MissingTopic(Session session, Connection connection, Topic topic)
    {
        _time = session.Time;
        _ending = CancellationTokenSource.CreateLinkedTokenSource(session.Interrupted);
        _asking = session.IsQuiet ? Task.CompletedTask : AskAsync(session, connection, topic, _ending.Token);
    }

    /// <summary>Gives the witnesses a moment to answer. A command calls it before it reports an empty result.</summary>
    public async Task WaitAsync() => await _asking.EndsWithinAsync(TimeSpan.FromSeconds(2), _time);

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await _asking.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _ending.Dispose();
    }

    private static async Task AskAsync(Session session, Connection connection, Topic topic, CancellationToken cancellationToken)
    {
        BftClient client = connection.Client;
        if ((await client.GetTopicsAsync(topic.Name, null, 1, cancellationToken)).Topics is [var first] && first.Topic == topic)
        {
            return;
        }

        TopicPage others = await client.GetTopicsAsync("", null, BftClient.TopicsPerPageMax, cancellationToken);
        string[] names = [.. others.Topics.Select(other => other.Topic.Name)];

        // The witnesses list only what a key may see, and this client's copy of the directory may be old.
        ClusterFile cluster = client.Cluster.Directory.IsUsed ? await client.Directory.RefreshAsync(cancellationToken) : client.Cluster;
        bool maySee = cluster.MayRead(topic, client.Identity)
            || (cluster.Directory.ManagedBy(client.Identity) is { } own && own == cluster.Directory.OwnerOf(topic));
        if (maySee && !names.Contains(topic.Name, StringComparer.Ordinal))
        {
            session.Note(cluster.RulesOf(topic).Entry?.Name == topic.Name
                ? $"The topic '{topic}' has no messages yet."
                : $"The topic '{topic}' does not exist yet. Its first message creates it.{Spelling.Suggest(topic.Name, names)}");
        }
    }
}
