using System.Collections.Concurrent;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using PublicKey = Bft.Crypto.PublicKey;

namespace Bft.Messaging;

/// <summary>Finds recipients' public keys in the topic <c>keys</c>, and keeps the content keys in use. Thread-safe.</summary>
internal sealed class Encryption(MessageBus bus) : IAsyncDisposable
{
    private const int CachedMax = 256;

    private static readonly Topic KeysTopic = new("keys");
    private static readonly byte[] KeyName = "x25519"u8.ToArray();
    private static readonly TimeSpan ContentKeyLife = TimeSpan.FromMinutes(1);

    /// <summary>A key that was published a moment ago may not have arrived here yet.</summary>
    private static readonly TimeSpan KeyWait = TimeSpan.FromSeconds(1);

    private readonly KeyRing _ring = RingOf(bus, bus.Client.Identity);

    private readonly ConcurrentDictionary<string, (Sealer Sealer, long MadeAt)> _sealers = new(StringComparer.Ordinal); // bound: CachedMax
    private readonly ConcurrentDictionary<string, ContentKey> _opened = new(StringComparer.Ordinal); // bound: CachedMax
#pragma warning disable CA2213 // It holds nothing, and a late caller may still wait on it.
    private readonly SemaphoreSlim _turn = new(1);
#pragma warning restore CA2213
    private readonly PublishedKeys _published = new(new OrganisationShares(bus.Client, bus.Options.KeyBytesPerOrganisationMax));
    private readonly byte[] _replyKey = RandomNumberGenerator.GetBytes(Hpke.KeyBytes);
    private volatile LastValueTable? _directory;
    private volatile bool _usesReplyKey;
    private long _version;
    private KeyRing[]? _formerRings;

    public string KeyFolder => _ring.Folder;

    /// <summary>The public key of this host's newest private key, or null if it has none.</summary>
    public byte[]? NewestOwnKey => FormerRings.Append(_ring).LastOrDefault(ring => !ring.IsEmpty)?.Newest(makeNew: false);

    /// <summary>The keys of this client's former identities open old messages, and are never published again.</summary>
    private KeyRing[] FormerRings => bus.Client.Cluster.ClientOf(bus.Client.Identity) is null
        ? []
        : _formerRings ??= [.. bus.Client.FormerKeys().Select(key => RingOf(bus, key))];

    /// <summary>Publishes a new key for a rotated client that had one, because senders no longer use the old one.</summary>
    public async Task RenewAfterRotationAsync(CancellationToken cancellationToken)
    {
        if (Array.Exists(FormerRings, ring => !ring.IsEmpty) && _ring.IsEmpty && MayUseKeys(bus.Client.Cluster))
        {
            await PrepareForAnswerAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Makes sure that the topic has a present key of this client, which this host has too, and returns it.</summary>
    /// <exception cref="MissingKeyException">Another host has published a key that this one lacks.</exception>
    public async Task<byte[]> PublishKeyAsync(bool rotate, CancellationToken cancellationToken)
    {
        await bus.Client.LearnUnlessAsync(MayUseKeys, cancellationToken).ConfigureAwait(false);
        LastValueTable directory = await OwnDirectoryAsync(cancellationToken).ConfigureAwait(false);
        PublicKey self = bus.Client.Identity;
        byte[]? present = _published.PresentOf(self);
        if (!rotate && present is not null && !IsHeld(present))
        {
            throw KeyOfOtherHost();
        }

        byte[] key = _ring.Newest(rotate);

        // A key that was made and never published is a rotation that a crash interrupted.
        if (rotate || present is null || !_published.Knows(self, ContentKey.IdOf(key)))
        {
            // The topic may not show this host's last rotation yet, so its own keys are named too.
            present = await PublishAsync(key, [.. _ring.Ids.Where(id => id != ContentKey.IdOf(key)).TakeLast(8), .. _published.IdsOf(self)])
                .ConfigureAwait(false);
        }
        else if (directory.Get(self, KeyName)?.Payload.Span.SequenceEqual(present) != true)
        {
            // The last message is a deletion, or has an old key, which senders of version 0.2.0 would use.
            present = await PublishAsync(present, []).ConfigureAwait(false);
        }

        return IsHeld(present) ? present : throw KeyOfOtherHost();

        async Task<byte[]> PublishAsync(byte[] publicKey, ulong[] replaced)
        {
            Message message = new Envelope { Time = bus.Now }.Wrap(new Message(publicKey) { Key = KeyName, Headers = PublishedKeys.Replacing(replaced) });
            PublishedMessage published = await bus.Publishers.PublishAsync(KeysTopic, message, cancellationToken).ConfigureAwait(false);
            await directory.WhenPassedAsync(published, cancellationToken).ConfigureAwait(false);
            return directory.HasPassed(published.MessagePosition) ? _published.PresentOf(self) ?? publicKey : publicKey;
        }
    }

    /// <summary>Makes sure that this host can open the answer to an encrypted request, without replacing a published key.</summary>
    /// <returns>A key for the answer, if this host lacks the client's present one. Only this bus has it, and only in memory.</returns>
    public async Task<string?> PrepareForAnswerAsync(CancellationToken cancellationToken)
    {
        await DirectoryAsync(cancellationToken).ConfigureAwait(false);
        if (PresentOf(bus.Client.Identity) is not { } present)
        {
            try
            {
                await PublishKeyAsync(rotate: false, cancellationToken).ConfigureAwait(false);
                return null;
            }
            catch (MissingKeyException)
            {
                // Another host has published a key at the same moment.
            }
        }
        else if (IsHeld(present))
        {
            return null;
        }

        _usesReplyKey = true;
        return Convert.ToHexStringLower(Hpke.PublicKeyOf(_replyKey));
    }

    /// <param name="topic">The topic of the messages.</param>
    /// <param name="findRecipients">Who may read them.</param>
    /// <param name="cancellationToken">Ends the wait for the keys.</param>
    /// <param name="replyKey">A further key, which a request has named for its answer.</param>
    /// <exception cref="MissingKeyException">A recipient has published no usable key.</exception>
    public async ValueTask<Sealer> SealerAsync(
        Topic topic, Func<IReadOnlyList<ClientEntry>> findRecipients, CancellationToken cancellationToken,
        string? replyKey = null)
    {
        // No witness can refuse a message that is encrypted for a retired key, so the sender must ask each time.
        await bus.Client.LearnAsync(cancellationToken).ConfigureAwait(false);
        IReadOnlyList<ClientEntry> recipients = findRecipients();
        if (recipients.Count is 0 or > ContentKey.RecipientsMax)
        {
            throw new ArgumentException($"A message can be encrypted for 1 to {ContentKey.RecipientsMax} recipients.",
                nameof(findRecipients));
        }

        await DirectoryAsync(cancellationToken).ConfigureAwait(false);
        if (recipients.Any(recipient => PresentOf(recipient.Key) is null))
        {
            await Task.Delay(KeyWait, bus.Client.Time, cancellationToken).ConfigureAwait(false);
        }

        return SealerOf(topic, findRecipients(), replyKey is null ? null : Convert.FromHexString(replyKey));
    }

    /// <summary>Returns a function that gives the sealer for the recipients' present keys. Call <see cref="SealerAsync"/> first.</summary>
    public Func<Sealer> Follow(Topic topic, Func<IReadOnlyList<ClientEntry>> findRecipients)
    {
        // Looking the keys up takes longer than encrypting a small message, so it is done only when the topic has news.
        Tuple<Sealer, (long, ClusterDirectory), long>? last = null;
        return () =>
        {
            // A table that has stopped would miss a rotation, and messages would be encrypted for a replaced key.
            if (_directory!.Failure is { } failure)
            {
                throw new MissingKeyException(
                    "The recipients' encryption keys may have changed, and the topic 'keys' could no longer be read. "
                    + $"Correct that, and then run the command or call CreateEncoderAsync again. The cause: {failure.Message}");
            }

            (long, ClusterDirectory) version = (Interlocked.Read(ref _version), bus.Client.Cluster.Directory);
            if (last is not (var sealer, var seen, var madeAt) || seen != version || !IsFresh(madeAt))
            {
                sealer = SealerOf(topic, findRecipients(), replyKey: null);
                last = Tuple.Create(sealer, version, bus.Options.Time.GetTimestamp());
            }

            return sealer;
        };
    }

    /// <summary>Returns the decrypted message without its envelope, or sets the error.</summary>
    public Message Open(in Delivery delivery, out MessageError? error) =>
        Open(delivery.Message, SealedMessage.ContextOf(delivery.Batch.Header.Cluster, delivery.Publisher, delivery.Topic), out error);

    public Message Open(in Message outer, byte[] context, out MessageError? error)
    {
        ReadOnlySpan<byte> header = ContentKey.HeaderIn(outer.Payload.Span);
        string name = Convert.ToBase64String(SHA256.HashData([.. context, 0, .. header]));
        bool isRecipient = true;
        if (!_opened.TryGetValue(name, out ContentKey? key) && !header.IsEmpty
            && ContentKey.TryOpen(header, context, PrivateKeys(), out isRecipient) is { } opened)
        {
            key = Keep(_opened, name, opened);
        }

        Message? plain = key is null ? null : SealedMessage.TryOpen(outer, key, context);
        error = plain is not null ? null
            : isRecipient ? new MessageError(MessageErrorKind.Undecryptable, "The encrypted message does not open.")
            : new MessageError(MessageErrorKind.NotARecipient, "The message is encrypted for keys that this client does not have.");
        return plain ?? new Message { Subject = outer.Subject };
    }

    /// <summary>Tells whether a message is encrypted for a key that this client has published, from whichever host.</summary>
    public async Task<bool> IsForOwnKeyAsync(Message outer, CancellationToken cancellationToken)
    {
        if (!MayUseKeys(bus.Client.Cluster))
        {
            return false;
        }

        await DirectoryAsync(cancellationToken).ConfigureAwait(false);
        ulong[] recipients = ContentKey.RecipientsIn(ContentKey.HeaderIn(outer.Payload.Span));
        return bus.Client.FormerKeys().Append(bus.Client.Identity).Any(self => recipients.Any(id => _published.Knows(self, id)));
    }

    public ValueTask DisposeAsync() => _directory?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static T Keep<T>(ConcurrentDictionary<string, T> cache, string name, T value)
    {
        if (cache.Count >= CachedMax)
        {
            cache.Clear();
        }

        return cache[name] = value;
    }

    private MissingKeyException KeyOfOtherHost() => new(
        $"Another host has published this client's present encryption key, and {_ring.Folder} lacks it. New messages do not open "
        + "here until you copy that host's key files there, under names that are not taken. If they are lost, make a new key "
        + "with `bft encryption-key --rotate`, or with rotate set to true.");

    private bool IsHeld(byte[] key) => _ring.PrivateKeys.ContainsKey(ContentKey.IdOf(key));

    private static KeyRing RingOf(MessageBus bus, PublicKey identity) => new(
        bus.Options.KeyDirectory
            ?? (bus.Client.DataDirectory is { } data ? Path.Combine(data, "encryption-keys", identity.ToString()[..16]) : null),
        bus.Client.Options.KeyPermissions);

    private Dictionary<ulong, byte[]> PrivateKeys()
    {
        Dictionary<ulong, byte[]> keys =
            new(FormerRings.Append(_ring).SelectMany(ring => ring.PrivateKeys).DistinctBy(key => key.Key));
        if (_usesReplyKey)
        {
            keys[ContentKey.IdOf(Hpke.PublicKeyOf(_replyKey))] = _replyKey;
        }

        return keys;
    }

    private bool MayUseKeys(ClusterFile cluster) =>
        cluster.MayRead(KeysTopic, bus.Client.Identity) && cluster.MayPublish(KeysTopic, bus.Client.Identity);

    private void OnPurged(ulong counter)
    {
        _published.Purge(counter);
        Interlocked.Increment(ref _version);
    }

    /// <summary>A client whose last write deleted the entry has no key.</summary>
    private byte[]? PresentOf(PublicKey client) => _directory!.IsDeleted(client, KeyName) ? null : _published.PresentOf(client);

    private Sealer SealerOf(Topic topic, IReadOnlyList<ClientEntry> recipients, byte[]? replyKey)
    {
        byte[][] keys = [.. recipients.Select(recipient => PresentOf(recipient.Key) ?? [])];
        string name = $"{string.Join(',', keys.Append(replyKey ?? []).Select(Convert.ToBase64String))}\n{topic.Name}";
        if (_sealers.TryGetValue(name, out (Sealer Sealer, long MadeAt) known) && IsFresh(known.MadeAt))
        {
            return known.Sealer;
        }

        if (Array.FindIndex(keys, key => !ContentKey.IsUsable(key)) is >= 0 and int missing)
        {
            if (_published.LimitExceededBy(recipients[missing].Key) is { } limit)
            {
                throw new MissingKeyException(
                    $"The encryption keys of {PolicyLines.Quoted(recipients[missing].Name)} were dropped, because the topic "
                    + $"'keys' has exceeded {limit}. A purge of that topic makes room.");
            }

            throw new MissingKeyException(
                $"{PolicyLines.Quoted(recipients[missing].Name)} has published no usable encryption key. That client must first run "
                + "`bft encryption-key`, or call PublishEncryptionKeyAsync.");
        }

        byte[] context = SealedMessage.ContextOf(bus.Client.Cluster.Committee.Cluster, bus.Client.Identity, topic);
        ContentKey content = ContentKey.Create(replyKey is not null && ContentKey.IsUsable(replyKey) ? [.. keys, replyKey] : keys, context);
        return Keep(_sealers, name, (Sealer: new Sealer(content, context), MadeAt: bus.Options.Time.GetTimestamp())).Sealer;
    }

    private bool IsFresh(long madeAt) => bus.Options.Time.GetElapsedTime(madeAt) < ContentKeyLife;

    private void Observe(ReceivedMessage message, Write write)
    {
        if (message.Key.Span.SequenceEqual(KeyName) && !message.Envelope.IsDelete)
        {
            _published.Add(write, message.Payload.Span, message.Headers);
        }

        Interlocked.Increment(ref _version);
    }

    private ValueTask<LastValueTable> OwnDirectoryAsync(CancellationToken cancellationToken) =>
        bus.Client.Cluster.MayPublish(KeysTopic, bus.Client.Identity)
            ? DirectoryAsync(cancellationToken)
            : throw PolicyLines.ForKeys(bus.Client, KeysTopic, toRead: false);

    private async ValueTask<LastValueTable> DirectoryAsync(CancellationToken cancellationToken)
    {
        if (!bus.Client.Cluster.MayRead(KeysTopic, bus.Client.Identity))
        {
            throw PolicyLines.ForKeys(bus.Client, KeysTopic, toRead: true);
        }

        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            // A table that has stopped would miss a rotation.
            return _directory is { IsFollowing: true } ? _directory
                : _directory = await LastValueTable.OpenAsync(
                    bus, KeysTopic, bytesPerPublisherMax: 64 * 1024, cancellationToken, observer: Observe, onPurged: OnPurged,
                    bytesPerOrganisationMax: bus.Options.KeyBytesPerOrganisationMax).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }
}
