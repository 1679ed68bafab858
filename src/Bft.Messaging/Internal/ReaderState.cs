using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>What a reader keeps beside its cursor: the parts of large messages, and the ids that it has seen.</summary>
/// <remarks>Create it while the subscription is open, because the cursor's lock also guards these files.</remarks>
internal sealed class ReaderState : IDisposable
{
    private readonly MessageDecoder _decoder;
    private readonly DuplicateFilter? _duplicates;
    private readonly List<ReceivedMessage> _largeAndDone = []; // bound: the spool's messages

    public ReaderState(MessageBus bus, Topic topic, string? cursor, IReadOnlyList<string>? subjects, int duplicateWindow)
    {
        string[] name = NameOf(cursor ?? "", subjects);
        _decoder = new MessageDecoder(bus, cursor is null ? null : bus.FolderFor("spool", topic, name));
        _duplicates = duplicateWindow == 0 ? null : new DuplicateFilter(duplicateWindow, cursor is null ? null : bus.FolderFor("seen", topic, name));
    }

    /// <summary>Deletes what was kept beside a cursor.</summary>
    public static void Delete(MessageBus bus, Topic topic, string cursor, IReadOnlyList<string>? subjects)
    {
        foreach (string folder in ((string[])["spool", "seen"]).Select(kind => bus.FolderFor(kind, topic, NameOf(cursor, subjects))).Where(Directory.Exists))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>Tells whether <see cref="Next"/> could change or drop this message.</summary>
    public bool Affects(in Delivery delivery) => delivery.Message.Headers is not null && (_duplicates is not null || Envelope.NeedsDecoding(delivery.Message));

    /// <summary>Returns null for a part, a duplicate, or a message that is not wanted.</summary>
    public ReceivedMessage? Next(in Delivery delivery, Predicate<ReceivedMessage>? isWanted = null)
    {
        ReceivedMessage? message = _decoder.Decode(delivery, out _);
        if (message is null || (isWanted?.Invoke(message) != false && _duplicates?.Admit(message) != false))
        {
            return message;
        }

        KeepUntilCommitted(message);
        return null;
    }

    /// <summary>The application has finished a message that <see cref="Next"/> returned.</summary>
    public void OnDone(ReceivedMessage message)
    {
        _duplicates?.OnDone(message);
        KeepUntilCommitted(message);
    }

    /// <summary>Saves the ids, commits, and then deletes the parts that the cursor has passed.</summary>
    /// <param name="subscription">The subscription.</param>
    /// <param name="point">Where the cursor moves.</param>
    public async Task CommitAsync(Subscription subscription, CommitPoint point)
    {
        _duplicates?.Save();
        await subscription.CommitUpToAsync(point, CancellationToken.None).ConfigureAwait(false);
        ReceivedMessage[] passed;
        lock (_largeAndDone)
        {
            passed = [.. _largeAndDone.Where(message => point.IsAfter(message.Position))];
            _largeAndDone.RemoveAll(passed.Contains);
        }

        Array.ForEach(passed, message => message.Large!.Delete());
    }

    public void Dispose() => _decoder.Dispose();

    private static string[] NameOf(string cursor, IReadOnlyList<string>? subjects) =>
        [cursor, .. subjects is null ? [] : new SubjectFilter(subjects).SortedPatterns];

    private void KeepUntilCommitted(ReceivedMessage message)
    {
        if (message.Large is not null)
        {
            lock (_largeAndDone)
            {
                _largeAndDone.Add(message);
            }
        }
    }
}
