using Bft.Protocol.Model;

namespace Bft.Gateway;

/// <summary>Checks that both the user and the gateway's key may use the topic of a request. Thread-safe.</summary>
/// <remarks>A check that fails throws a <see cref="Problem"/>.</remarks>
internal sealed class TopicRights(NameMap names, DirectoryWatch directory, TopicSet feeds, TopicWriter writer)
{
    /// <summary>Whether rights can change without a new cluster.yaml.</summary>
    public bool CanChange => directory.IsUsed;

    /// <summary>The key may have got its right a moment ago. Without an answer, the known rights decide.</summary>
    public async Task LearnAsync(User user, Topic topic, bool isPublishing, CancellationToken cancellationToken)
    {
        if (names.Serves(topic) && (isPublishing ? user.MayPublish(topic) : user.MayRead(topic)))
        {
            await directory.TryLearnAsync(() => isPublishing ? writer.MayPublish(topic) : feeds.MayRead(topic), cancellationToken);
        }
    }

    public Topic Writable(string name, User user) => Require(new Topic(name), user.MayPublish, writer.MayPublish, "publish in");

    public Topic Readable(string name, User user) => Require(new Topic(name), user.MayRead, feeds.MayRead, "read");

    public Topic WhollyReadable(string name, User user) => Readable(name, user) is var topic && user.MayReadWhole(name)
        ? topic
        : throw new Problem(403, "Dead letters may copy the jobs of any topic, so this route needs \"*\" in the user's list 'read'.");

    private Topic Require(Topic topic, Func<Topic, bool> userMay, Func<Topic, bool> keyMay, string what)
    {
        if (userMay(topic) && keyMay(topic))
        {
            return topic;
        }

        throw userMay(topic) && !names.Serves(topic)
            ? new Problem(404, $"The gateway does not serve the topic '{topic}'. Start it with --topic for that.")
            : new Problem(403, $"The user or the gateway's key may not {what} the topic '{topic}'.");
    }
}
