using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>A journal cannot be shown or changed while a publisher has it open.</summary>
public sealed class JournalInUseException(Topic topic)
    : BftException($"A publisher is using the journal of topic '{topic}'. End it first.");

/// <summary>Shows and discards the messages that a client's journals hold without a certificate. It needs no witness.</summary>
public sealed class SavedJournals
{
    private readonly BftClient _client;

    internal SavedJournals(BftClient client) => _client = client;

    /// <summary>Returns the messages that the topic's next publisher would send first.</summary>
    /// <exception cref="JournalInUseException">A publisher is using the journal.</exception>
    public IReadOnlyList<Message> Read(Topic topic) => Open(topic, discards: false);

    /// <summary>Keeps later publishers from sending those messages, and returns them.</summary>
    /// <remarks>A message that has reached a witness may be certified all the same, or may be certified already.</remarks>
    /// <inheritdoc cref="Read" path="/exception"/>
    public IReadOnlyList<Message> Discard(Topic topic) => Open(topic, discards: true);

    private List<Message> Open(Topic topic, bool discards)
    {
        Committee committee = _client.Cluster.Committee;
        string? path = _client.DataDirectory is { } data
            ? DataFolders.JournalOf(data, committee.Cluster, _client.Identity, topic)
            : null;
        if (!Directory.Exists(path))
        {
            return [];
        }

        StreamHeader own = new(committee.Cluster, _client.Identity, topic, default);
        using PublisherFolder folder = PublisherFolder.TryOpen(path, own, what => _client.Notify(new JournalTrouble(topic, what)))
            ?? throw new JournalInUseException(topic);
        PublisherJournal journal = folder.Journal;
        RestoredStream? found = journal.Found.Incarnation is not { } last ? null : journal.Found.TryRestore(
            journal,
            new StreamHeader(committee.Cluster, _client.Identity, topic, last),
            new BatchVerifier(committee.Cluster, committee.Limits, Ed25519.Instance),
            new AckVerifier(committee, Ed25519.Instance, rememberedRootsMax: 1));
        List<Message> messages = [];
        foreach (VerifiedBatch batch in found?.Uncovered ?? [])
        {
            DecodedMessage[] decoded = DecodedBody.Read(batch.Statement.Statement.Body, batch.Body.ToArray(), committee.Limits);
            messages.AddRange(decoded.Select(one => one.Message));
            batch.BodyOwner!.Dispose();
        }

        if (discards && found?.Uncovered is [var first, ..])
        {
            journal.RefuseFrom(first.Reference.Slot);
        }

        journal.Flush();
        return messages;
    }
}
