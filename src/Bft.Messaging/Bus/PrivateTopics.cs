using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using static Bft.Messaging.PolicyLines;

namespace Bft.Messaging;

/// <summary>Names each client's inbox and reply topic, and checks that cluster.yaml lets nobody else read them.</summary>
internal sealed class PrivateTopics(Func<ClusterFile> cluster, PublicKey self = default)
{
    private bool HasDirectory => cluster().Directory.Organisations.Count > 0;

    /// <exception cref="PolicyException">There is no such client.</exception>
    public ClientEntry ClientNamed(string name) =>
        cluster().ClientNamed(name, self)
        ?? throw new PolicyException(PlainText.Escape(
            HasDirectory && cluster().ClientOf(self) is null ? NoClient(self) :
            HasDirectory ? $"There is no client named '{name}'. An admin adds it with `bft client add {name}`." :
            $"There is no client named '{name}' in cluster.yaml. It lists: {string.Join(", ", cluster().Clients.Take(20).Select(client => client.Name))}."));

    /// <exception cref="PolicyException">There is no such client.</exception>
    public ClientEntry ClientWith(PublicKey key) => cluster().ClientOf(key)
        ?? throw new PolicyException(
            HasDirectory
                ? NoClient(key)
                : $"The key {key} has no name, and so no mailbox. Add it under clients in cluster.yaml.");

    /// <param name="owner">The client that reads the inbox.</param>
    /// <param name="writers">The keys that must be allowed to send to it.</param>
    /// <exception cref="PolicyException">The policy is missing, or lets others read.</exception>
    public Topic InboxOf(ClientEntry owner, params IEnumerable<PublicKey> writers) => Checked("inbox", owner, writers);

    /// <inheritdoc cref="InboxOf"/>
    public Topic RepliesOf(ClientEntry owner, params IEnumerable<PublicKey> writers) => Checked("reply", owner, writers);

    private Topic Checked(string kind, ClientEntry owner, IEnumerable<PublicKey> writers)
    {
        string name = $"{kind}/{owner.Name}";
        if (Topic.WhyIllegal(name) is not null || name.Contains('*', StringComparison.Ordinal))
        {
            throw new PolicyException($"The client name {Quoted(owner.Name)} cannot be part of a topic name. Rename the client in cluster.yaml.");
        }

        Topic topic = new(name);
        TopicPolicy? policy = cluster().PolicyFor(topic);
        string? problem = policy is null ? "has no policy"
            : !policy.Readers.Contains(owner.Key) ? "cannot be read by its owner"
            : policy.Readers.Count > 1 ? "could be read by other clients than its owner"
            : writers.Where(writer => !policy.Publishers.Contains(writer)).Select(writer => ClientWith(writer).Name).FirstOrDefault() is { } barred
                ? $"does not let {Quoted(barred)} publish"
            : null;
        if (problem is not null && HasDirectory)
        {
            throw new PolicyException(PlainText.Escape(
                $"The topic {Quoted(name)} {problem}, because an entry overrules the mailbox's usual rights. An admin lets a "
                + $"sender in with `bft topic edit {name} --add-publish NAME`. Only the owner may be a reader."));
        }

        return problem is null ? topic : throw PolicyLines.ForMailbox($"The topic {Quoted(name)} {problem}.", owner.Name);
    }
}
