using Bft.Client;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>A subscription whose messages are decrypted, assembled from their parts, and freed of duplicates.</summary>
/// <remarks>
/// <see cref="MessageBus.ReadAsync(string, ReadOptions?, CancellationToken)"/> is simpler, and is built on this. Use this for
/// speed: it copies no plain message, and you commit many at once. Pass each delivery to <see cref="TryDecode"/>, in order.
/// </remarks>
public sealed class MessageReader : IAsyncDisposable
{
    /// <summary>A reader that begins at a position looks back for the parts of at most so many large messages of a stream.</summary>
    private const int LookBacksMax = 64;

    private readonly MessageBus _bus;
    private readonly MessageDecoder _decoder;
    private readonly DuplicateFilter? _duplicates;
    private readonly List<ReceivedMessage> _largeAndDone = []; // bound: the spool's messages
    private readonly Dictionary<StreamId, int>? _lookBacks; // bound: the topic's streams
    private readonly bool _stopsWithoutKey;
    private Delivery? _uncommitted;

    private MessageReader(MessageBus bus, Subscription subscription, SubscriptionOptions options, int duplicateWindow)
    {
        string[] name = NameOf(options.CursorName ?? "", options.Subjects);
        string? FolderOf(string kind) => options.CursorName is null ? null : bus.FolderFor(kind, subscription.Topic, name);
        _bus = bus;
        Subscription = subscription;
        _stopsWithoutKey = !options.AllowGaps && (options.CursorName is not null || options.StartAtPosition is not null);
        _lookBacks = subscription.DemandsOrder ? [] : null; // A saved position may have begun inside a large message.
        _decoder = new MessageDecoder(bus, FolderOf("spool"));
        _duplicates = duplicateWindow == 0 ? null : new DuplicateFilter(bus, subscription.Topic, duplicateWindow, FolderOf("seen"));
        if (bus.Client.LastPurgeOf(subscription.Topic) is { } purge)
        {
            OnPurged(purge);
        }
    }

    /// <summary>The source of the deliveries. Commit through <see cref="CommitAsync()"/>, and not through this.</summary>
    public Subscription Subscription { get; }

    /// <summary>Subscribes to a topic.</summary>
    /// <param name="bus">It has the keys and the folder for the parts.</param>
    /// <param name="topic">The topic.</param>
    /// <param name="options">Where to start and end, and the cursor.</param>
    /// <param name="duplicateWindow">See <see cref="ReadOptions.DuplicateWindow"/>.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static async Task<MessageReader> OpenAsync(
        MessageBus bus, Topic topic, SubscriptionOptions options, int duplicateWindow = 0, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(bus);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentOutOfRangeException.ThrowIfNegative(duplicateWindow);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(duplicateWindow, ReadOptions.DuplicateWindowMax);

        // A purge must be known before saved ids are used, and the subscription may deliver a batch before it reports one.
        await bus.Client.LearnUnlessAsync(_ => duplicateWindow == 0, cancellationToken).ConfigureAwait(false);
        await bus.Client.LearnOwnNameAsync(cancellationToken).ConfigureAwait(false);
        await bus.Encryption.RenewAfterRotationAsync(cancellationToken).ConfigureAwait(false);
        MessageReader? reader = null;
        options = options with { OnPurged = (purge => reader!.OnPurged(purge)) + options.OnPurged };

        // The subscription comes first, because the cursor's lock also guards the files beside it.
        Subscription subscription = await bus.Client.SubscribeAsync(topic, options, cancellationToken).ConfigureAwait(false);
        try
        {
            return reader = new MessageReader(bus, subscription, options, duplicateWindow);
        }
        catch
        {
            await subscription.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Reads the parts of a large message again, if some are missing and it comes a second time or lies across the start.</summary>
    /// <remarks>
    /// Call it before <see cref="TryDecode"/>. A cursor moves past the parts for which it had no room, so a reader with a higher
    /// <see cref="BusOptions.SpoolBytesPerSenderMax"/> gets them only in this way. For any other delivery, it returns at once.
    /// </remarks>
    public Task FetchMissingPartsAsync(in Delivery delivery, CancellationToken cancellationToken = default)
    {
        // Not every delivery starts a search, because a sender could otherwise have its stream read again for each message.
        if (!(delivery.IsRedelivery || _lookBacks?.GetValueOrDefault(delivery.Stream) < LookBacksMax)
            || Envelope.TransferIn(delivery.Message).IsEmpty || Envelope.Read(delivery.Message, out Envelope envelope) is not null
            || envelope.Part is not null || _decoder.Decode(delivery, out _) is not { Error.Kind: MessageErrorKind.IncompleteParts })
        {
            return Task.CompletedTask;
        }

        _lookBacks?[delivery.Stream] = _lookBacks.GetValueOrDefault(delivery.Stream) + 1;
        return FetchPartsAsync(delivery.MessagePosition, cancellationToken);
    }

    /// <summary>Takes the next delivery. Returns false for a duplicate, and for a part of a large message.</summary>
    /// <param name="delivery">The next delivery of <see cref="Subscription"/>.</param>
    /// <param name="decoded">The message, or null if the delivery can be used as it is or has a malformed reserved header.</param>
    /// <exception cref="IOException">A part could not be stored.</exception>
    public bool TryDecode(in Delivery delivery, out ReceivedMessage? decoded)
    {
        bool isPlain = delivery.Message.Headers is null || (_duplicates is null && !Envelope.NeedsDecoding(delivery.Message))
            || Envelope.Read(delivery.Message, out _) is not null;
        decoded = isPlain ? null : Next(delivery, isWanted: null, out _);
        if (decoded is not null)
        {
            OnDone(decoded);
        }

        _uncommitted = delivery;
        return isPlain || decoded is not null;
    }

    /// <summary>Keeps a cursor before a message that is meant for this client, and whose key this host lacks.</summary>
    /// <remarks>Call it for a message with an error. It returns at once without a cursor, or if that allows gaps.</remarks>
    /// <exception cref="MissingKeyException">The message would open with the key. Do not commit it.</exception>
    public async Task RequireKeyAsync(Delivery delivery, MessageError error, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(error);
        if (_stopsWithoutKey && error.Kind == MessageErrorKind.NotARecipient
            && await _bus.Encryption.IsForOwnKeyAsync(delivery.Message, cancellationToken).ConfigureAwait(false))
        {
            throw new MissingKeyException(
                $"The message {delivery.MessagePosition} is encrypted for this client, but this host lacks the key, so it stays unread. "
                + $"Copy the key files of the client's other host, or of a backup, to {_bus.Encryption.KeyFolder}, under names that are "
                + "not taken. To go on without the message, pass --allow-gaps or set AllowGaps.");
        }
    }

    /// <summary>Moves the cursor past all deliveries that were taken. Their large messages can then no longer be read.</summary>
    /// <remarks>That includes the last one passed to <see cref="TryDecode"/>, so do not commit if handling it has failed.</remarks>
    public Task CommitAsync()
    {
        (Delivery? last, _uncommitted) = (_uncommitted, null);
        return last is null ? Task.CompletedTask : CommitAsync(last.Value.CommitPoint);
    }

    /// <summary>Ends the subscription, and commits nothing.</summary>
    public ValueTask DisposeAsync()
    {
        _decoder.Dispose();
        return Subscription.DisposeAsync();
    }

    /// <summary>Deletes what was kept beside a cursor.</summary>
    internal static void Delete(MessageBus bus, Topic topic, string cursor, IReadOnlyList<string>? subjects)
    {
        foreach (string folder in ((string[])["spool", "seen"]).Select(kind => bus.FolderFor(kind, topic, NameOf(cursor, subjects))).Where(Directory.Exists))
        {
            Directory.Delete(folder, recursive: true);
        }
    }

    /// <summary>Returns null for a part, a duplicate, or a message that is not wanted.</summary>
    internal ReceivedMessage? Next(in Delivery delivery, Predicate<ReceivedMessage>? isWanted, out ReceivedMessage? duplicate)
    {
        duplicate = null;
        if (_decoder.Decode(delivery, out _) is not { } message)
        {
            return null;
        }

        if (isWanted?.Invoke(message) != false)
        {
            if (!SkipsAsDuplicate(message))
            {
                return message;
            }

            duplicate = message;
        }

        KeepUntilCommitted(message);
        return null;
    }

    /// <summary>The application has finished a message that <see cref="Next"/> returned.</summary>
    /// <returns>The acks that were held for it.</returns>
    internal IReadOnlyList<LinkedListNode<CommitPoint>> OnDone(ReceivedMessage message)
    {
        KeepUntilCommitted(message);
        return _duplicates?.OnDone(message) ?? [];
    }

    /// <inheritdoc cref="DuplicateFilter.TryHold"/>
    internal bool TryHold(ReceivedMessage duplicate, LinkedListNode<CommitPoint> ack) => _duplicates!.TryHold(duplicate, ack);

    /// <summary>Saves the ids, commits, and then deletes the parts that the cursor has passed.</summary>
    internal async Task CommitAsync(CommitPoint point)
    {
        _duplicates?.Save();
        await Subscription.CommitUpToAsync(point, CancellationToken.None).ConfigureAwait(false);
        ReceivedMessage[] passed;
        lock (_largeAndDone)
        {
            passed = [.. _largeAndDone.Where(message => point.IsAfter(message.Position))];
            _largeAndDone.RemoveAll(passed.Contains);
        }

        Array.ForEach(passed, message => message.Large!.Delete());
    }

    private static string[] NameOf(string cursor, IReadOnlyList<string>? subjects) =>
        [cursor, .. subjects is null ? [] : new SubjectFilter(subjects).SortedPatterns];

    private async Task FetchPartsAsync(MessagePosition manifest, CancellationToken cancellationToken)
    {
        TopicStreams streams = new(_bus.Client, Subscription.Topic);
        await streams.RefreshAsync(cancellationToken).ConfigureAwait(false);
        using SemaphoreSlim permit = new(1);
        await LargeJobs.CollectAsync(_bus, new MessageFetcher(streams), _decoder, manifest, permit, FitsAsync, cancellationToken)
            .ConfigureAwait(false);

        Task<bool> FitsAsync(Crypto.PublicKey _, Manifest found) => Task.FromResult(Spool.CostOf(found) <= _bus.Options.SpoolBytesPerSenderMax);
    }

    private void OnPurged(TopicPurged purge)
    {
        _decoder.OnPurged(purge);
        _duplicates?.Purge(purge.Counter);
    }

    private bool SkipsAsDuplicate(ReceivedMessage message)
    {
        if (_duplicates?.Admit(message) != false)
        {
            return false;
        }

        message.Bus.ReportDuplicate(message);
        return true;
    }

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
