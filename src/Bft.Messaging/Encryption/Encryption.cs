using System.Collections.Concurrent;
using System.Security.Cryptography;
using Bft.Client;
using Bft.Configuration;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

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

    private readonly KeyRing _ring = new(
        bus.Options.KeyDirectory ?? (bus.Client.DataDirectory is { } data ? Path.Combine(data, "encryption-keys", bus.Client.Identity.ToString()[..16]) : null),
        bus.Client.Options.KeyPermissions);

    private readonly ConcurrentDictionary<string, (Sealer Sealer, long MadeAt)> _sealers = new(StringComparer.Ordinal); // bound: CachedMax
    private readonly ConcurrentDictionary<string, ContentKey> _opened = new(StringComparer.Ordinal); // bound: CachedMax
#pragma warning disable CA2213 // It holds nothing, and a late caller may still wait on it.
    private readonly SemaphoreSlim _turn = new(1);
#pragma warning restore CA2213
    private LastValueTable? _directory;

    /// <summary>Makes sure that the topic has this client's newest key, and returns it.</summary>
    public async Task<byte[]> PublishKeyAsync(bool rotate, CancellationToken cancellationToken)
    {
        LastValueTable directory = bus.Client.Cluster.MayPublish(KeysTopic, bus.Client.Identity)
            ? await DirectoryAsync(cancellationToken).ConfigureAwait(false)
            : throw PolicyLines.ForKeys(bus.Client, KeysTopic);
        byte[] key = _ring.Newest(rotate);
        if (directory.Get(bus.Client.Identity, KeyName)?.Payload.Span.SequenceEqual(key) != true)
        {
            await bus.Publishers.SendAsync(KeysTopic, new Message(key) { Key = KeyName }, cancellationToken).ConfigureAwait(false);
        }

        return key;
    }

    /// <exception cref="MissingKeyException">A recipient has published no usable key.</exception>
    public async ValueTask<Sealer> SealerAsync(Topic topic, IReadOnlyList<ClientEntry> recipients, CancellationToken cancellationToken)
    {
        if (recipients.Count is 0 or > ContentKey.RecipientsMax)
        {
            throw new ArgumentException($"A message can be encrypted for 1 to {ContentKey.RecipientsMax} recipients.", nameof(recipients));
        }

        LastValueTable directory = await DirectoryAsync(cancellationToken).ConfigureAwait(false);
        if (recipients.Any(recipient => directory.Get(recipient.Key, KeyName) is null))
        {
            await Task.Delay(KeyWait, cancellationToken).ConfigureAwait(false);
        }

        byte[][] keys = [.. recipients.Select(recipient => directory.Get(recipient.Key, KeyName)?.Payload.ToArray() ?? [])];
        string name = $"{string.Join(',', keys.Select(Convert.ToBase64String))}\n{topic.Name}";
        if (_sealers.TryGetValue(name, out (Sealer Sealer, long MadeAt) known) && bus.Options.Time.GetElapsedTime(known.MadeAt) < ContentKeyLife)
        {
            return known.Sealer;
        }

        if (Array.FindIndex(keys, key => !ContentKey.IsUsable(key)) is >= 0 and int missing)
        {
            throw new MissingKeyException(
                $"{PolicyLines.Quoted(recipients[missing].Name)} has published no usable encryption key. That client must first run "
                + "`bft encryption-key`, or call PublishEncryptionKeyAsync.");
        }

        byte[] context = SealedMessage.ContextOf(bus.Client.Cluster.Committee.Cluster, bus.Client.Identity, topic);
        return Keep(_sealers, name, (Sealer: new Sealer(ContentKey.Create(keys, context), context), MadeAt: bus.Options.Time.GetTimestamp())).Sealer;
    }

    /// <summary>Returns the decrypted message without its envelope, or sets the error.</summary>
    public Message Open(in Delivery delivery, out MessageError? error)
    {
        ReadOnlySpan<byte> header = ContentKey.HeaderIn(delivery.Message.Payload.Span);
        byte[] context = SealedMessage.ContextOf(delivery.Batch.Header.Cluster, delivery.Publisher, delivery.Topic);
        string name = Convert.ToBase64String(SHA256.HashData([.. context, 0, .. header]));
        bool isRecipient = true;
        if (!_opened.TryGetValue(name, out ContentKey? key) && !header.IsEmpty
            && ContentKey.TryOpen(header, context, _ring.PrivateKeys, out isRecipient) is { } opened)
        {
            key = Keep(_opened, name, opened);
        }

        Message? plain = key is null ? null : SealedMessage.TryOpen(delivery.Message, key, context);
        error = plain is not null ? null
            : isRecipient ? new MessageError(MessageErrorKind.Undecryptable, "The encrypted message does not open.")
            : new MessageError(MessageErrorKind.NotARecipient, "The message is encrypted for keys that this client does not have.");
        return plain ?? new Message { Subject = delivery.Message.Subject };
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

    private async ValueTask<LastValueTable> DirectoryAsync(CancellationToken cancellationToken)
    {
        if (!bus.Client.Cluster.MayRead(KeysTopic, bus.Client.Identity))
        {
            throw PolicyLines.ForKeys(bus.Client, KeysTopic);
        }

        await _turn.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            // A table that has stopped would miss a rotation.
            return _directory is { IsFollowing: true } ? _directory
                : _directory = await LastValueTable.OpenAsync(bus, KeysTopic, bytesPerPublisherMax: 64 * 1024, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _turn.Release();
        }
    }
}
