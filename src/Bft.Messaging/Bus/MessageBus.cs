using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Text;
using Bft.Client;
using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>Publishes and reads messages, sends them to mailboxes, and makes and serves requests. It is thread-safe.</summary>
/// <remarks>Delivery is at least once. Keep one bus for each client, and dispose it before the client.</remarks>
public sealed class MessageBus : IAsyncDisposable
{
    internal const long TableBytesPerPublisherMax = 64 << 20;

    private const string InboxCursor = "inbox";
    private const string ServeCursor = "serve";

    private readonly ConcurrentDictionary<Topic, Lazy<TableWriter>> _tables = new(); // bound: the tables that the application writes
    private readonly PrivateTopics _topics;
    private readonly Requester _requester;
    private readonly bool _ownsClient;

    internal MessageBus(BusOptions options, BftClient client, bool ownsClient)
    {
        (Client, _ownsClient) = (client, ownsClient);
        Options = options;
        Publishers = new PublisherPool(client, options.Publishing);
        _topics = new PrivateTopics(() => client.Cluster, client.Identity);
        _requester = new Requester(this, _topics, options.Time);
        Encryption = new Encryption(this);
        Directory = new FreshDirectory(client, Publishers);
        Responder = new Responder(this, _topics);
    }

    /// <summary>The client through which the bus publishes and reads.</summary>
    public BftClient Client { get; }

    internal BusOptions Options { get; }

    internal PublisherPool Publishers { get; }

    internal Encryption Encryption { get; }

    internal FreshDirectory Directory { get; }

    internal Responder Responder { get; }

    /// <summary>M3: the consumers of this bus take turns in a topic of dead letters, so that no batch mixes two topics' jobs.</summary>
    internal ConcurrentDictionary<Topic, SemaphoreSlim> LetterLocks { get; } = []; // bound: the topics of the application's consumers

    internal DateTimeOffset Now => Options.Time.GetUtcNow();

    /// <summary>Creates a bus with a client of its own, which it disposes. Its state is kept in the key file's folder.</summary>
    /// <param name="clusterFile">The path of cluster.yaml.</param>
    /// <param name="keyFile">The path of the client's key file.</param>
    /// <param name="options">The settings of the bus.</param>
    /// <inheritdoc cref="BftClient.Connect(string, string)"/>
    public static MessageBus Connect(string clusterFile, string keyFile, BusOptions? options = null) =>
        new(BusOptions.Checked(options), BftClient.Connect(clusterFile, keyFile), ownsClient: true);

    /// <summary>Publishes a message with the present time, and waits until a quorum has certified it.</summary>
    /// <remarks>If the call is cancelled, the message may still be certified. Concurrent calls share batches.</remarks>
    /// <exception cref="ArgumentException">The topic, the message or an option is invalid.</exception>
    /// <exception cref="PublishException">The message was refused, or the publisher's journal failed.</exception>
    /// <exception cref="MissingKeyException">A recipient of an encrypted message has published no key.</exception>
    public async Task<PublishedMessage> PublishAsync(
        string topic, Message message, SendOptions? options = null, CancellationToken cancellationToken = default)
    {
        Sealer sealer = await SealerAsync(new Topic(topic), options, null, cancellationToken).ConfigureAwait(false);
        return await Publishers.PublishAsync(new Topic(topic), sealer.Wrap(EnvelopeOf(options), With(message, options)), cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Publishes content of up to 32 GiB in parts. Readers get all of it or nothing.</summary>
    /// <param name="topic">The topic. Its retention must hold a whole message.</param>
    /// <param name="content">It is read to its end.</param>
    /// <param name="options">The subject, key, id, recipients and the like.</param>
    /// <param name="progress">Is told how many bytes are certified.</param>
    /// <param name="cancellationToken">Ends the transfer. Readers never deliver its parts.</param>
    /// <returns>The manifest, whose receipt proves the whole content.</returns>
    public async Task<PublishedMessage> PublishLargeAsync(
        string topic, Stream content, SendOptions? options = null, IProgress<long>? progress = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(content);
        return await PublishPartsAsync(new Topic(topic), content, default, options, progress, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns a function that prepares messages for a <see cref="Publisher"/>, which can keep many in flight and in order.</summary>
    /// <remarks>
    /// It applies the options to each message, and follows the recipients' keys for as long as the bus is open. If the keys
    /// can no longer be read, it throws <see cref="MissingKeyException"/> until this method has succeeded again.
    /// </remarks>
    public async Task<Func<Message, Message>> CreateEncoderAsync(string topic, SendOptions options, CancellationToken cancellationToken = default)
    {
        Sealer sealer = await SealerAsync(new Topic(topic), options, null, cancellationToken).ConfigureAwait(false);
        Func<Sealer> present = sealer.Key is null ? () => sealer
            : Encryption.Follow(new Topic(topic), () => [.. options.EncryptTo!.Select(_topics.ClientNamed).Distinct()]);
        return message => present().Wrap(EnvelopeOf(options), With(message, options));
    }

    /// <summary>Publishes this client's encryption key, after making one if the client has none. Senders need it before they can encrypt.</summary>
    /// <param name="rotate">Whether to make a new key. The old ones are kept for old messages.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The X25519 public key.</returns>
    /// <exception cref="MissingKeyException">Another host has published a key that this one lacks. That key stays.</exception>
    public Task<byte[]> PublishEncryptionKeyAsync(bool rotate = false, CancellationToken cancellationToken = default) =>
        Encryption.PublishKeyAsync(rotate, cancellationToken);

    /// <summary>Sets this client's value for a key in a table.</summary>
    /// <remarks>If the topic has a <c>retainAge</c>, the bus publishes its values again at half that age, for as long as it is open.</remarks>
    public Task<PublishedMessage> PutAsync(string topic, string key, Message value, CancellationToken cancellationToken = default) =>
        WriteRowAsync(topic, key, new Envelope { Time = Now }, value, cancellationToken);

    /// <summary>Removes this client's value for a key from a table.</summary>
    public Task<PublishedMessage> DeleteAsync(string topic, string key, CancellationToken cancellationToken = default) =>
        WriteRowAsync(topic, key, new Envelope { Time = Now, IsDelete = true }, default, cancellationToken);

    /// <summary>Reads a topic up to its present end, and returns the last value for each key. The table then follows the topic.</summary>
    /// <exception cref="SubscriptionException">The key may not read the topic.</exception>
    public Task<LastValueTable> OpenTableAsync(string topic, CancellationToken cancellationToken = default) =>
        OpenFilteredTableAsync(topic, subjects: null, cancellationToken);

    /// <summary>Opens a table of only those messages whose subjects match one of some filters, or of all if there are none.</summary>
    /// <inheritdoc cref="OpenTableAsync"/>
    public Task<LastValueTable> OpenFilteredTableAsync(string topic, IReadOnlyList<string>? subjects, CancellationToken cancellationToken = default) =>
        LastValueTable.OpenAsync(this, new Topic(topic), TableBytesPerPublisherMax, cancellationToken, subjects);

    /// <summary>Serializes a value and publishes it. See <see cref="BusOptions.Serializer"/>.</summary>
    /// <remarks>
    /// As JSON, a string gets quotes and a byte array becomes base64. <see cref="TextExtensions.PublishTextAsync"/> and
    /// <see cref="TextExtensions.PublishBytesAsync"/> publish them as they are.
    /// </remarks>
    /// <inheritdoc cref="PublishAsync(string, Message, SendOptions?, CancellationToken)"/>
    public Task<PublishedMessage> PublishAsync<T>(string topic, T value, SendOptions? options = null, CancellationToken cancellationToken = default)
        where T : notnull
    {
        ArgumentNullException.ThrowIfNull(value);
        return PublishAsync(topic, Values.Write(this, value), options, cancellationToken);
    }

    /// <summary>Reads a topic until the loop ends or the token is cancelled. An ordered topic is read in its order.</summary>
    /// <remarks>A faulty message comes with its <see cref="ReceivedMessage.Error"/>, and does not end the loop.</remarks>
    /// <exception cref="ArgumentException">The topic or an option is invalid.</exception>
    /// <exception cref="SubscriptionException">The key may not read the topic, or the cursor is in use.</exception>
    public IAsyncEnumerable<ReceivedMessage> ReadAsync(string topic, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        Read(new Topic(topic), options ?? new ReadOptions(), isWanted: null, cancellationToken);

    /// <summary>Reads a topic and deserializes each payload, whatever content type its sender claims.</summary>
    /// <inheritdoc cref="ReadAsync(string, ReadOptions?, CancellationToken)"/>
    public IAsyncEnumerable<ReceivedMessage<T>> ReadAsync<T>(string topic, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        ReadAsync(topic, options, cancellationToken).Select(ReceivedMessage<T>.Of);

    /// <summary>Copies and decrypts a delivery of a <see cref="Subscription"/> that the application reads by itself.</summary>
    /// <returns>Null for a table's bookkeeping or a part of a large message. The large message comes with an error.</returns>
    public ReceivedMessage? Decode(in Delivery delivery) =>
        MessageDecoder.DecodeWhole(this, delivery) is { Envelope: { Part: null, Round: null } } message ? message : null;

    /// <summary>Puts a message into a client's inbox, which only that client may read.</summary>
    /// <remarks>The call returns when the message is certified, or with <see cref="SendOptions.WaitForAck"/> when it is accepted.</remarks>
    /// <param name="recipient">The client's name in cluster.yaml.</param>
    /// <param name="message">The message.</param>
    /// <param name="options">Its id, expiry and the like.</param>
    /// <param name="cancellationToken">Ends the wait. The message may still be delivered.</param>
    /// <exception cref="PolicyException">There is no such client, or it has no private inbox.</exception>
    /// <exception cref="PublishRefusedException">The mailbox has too much unread mail from this client's organisation.</exception>
    /// <exception cref="ReplyTimeoutException">The recipient did not accept the message in time.</exception>
    public async Task<SendResult> SendAsync(string recipient, Message message, SendOptions? options = null, CancellationToken cancellationToken = default)
    {
        if (options?.WaitForAck is { } timeout)
        {
            Question question = await PrepareAsync(
                () => QuestionTo(recipient, message, timeout, options with { WaitForAck = null }), timeout,
                    cancellationToken).ConfigureAwait(false);
            question = question with { Envelope = question.Envelope with { IsAckRequested = true } };
            return await _requester.SendAndWaitAsync(question, cancellationToken).ConfigureAwait(false);
        }

        (ClientEntry owner, Topic inbox) =
            await Directory.ResolveAsync(() => MailboxOf(recipient), cancellationToken).ConfigureAwait(false);
        (Envelope envelope, message) = (EnvelopeOf(options), With(message, options));
        Sealer sealer = await SealerAsync(inbox, options, [owner], cancellationToken).ConfigureAwait(false);
        return new SendResult(await Publishers.PublishAsync(inbox, sealer.Wrap(envelope, message), cancellationToken).ConfigureAwait(false), null);
    }

    /// <summary>Reads this client's inbox. Messages that are not acknowledged come again in the next run.</summary>
    /// <remarks>
    /// The cursor is named <c>inbox</c> unless the options name another. Each sender's messages are in order. The witnesses
    /// keep mail until a reader without subjects that began at the earliest message has acknowledged it.
    /// </remarks>
    /// <exception cref="UndecryptableMailException">Mail does not open on this host. The other senders' mail comes first.</exception>
    /// <exception cref="PolicyException">This client has no private inbox.</exception>
    /// <exception cref="ArgumentException">The client has no data directory for the cursor.</exception>
    public IAsyncEnumerable<ReceivedMessage> ReadInboxAsync(ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        Read(topic: null, WithCursor(options, InboxCursor), isWanted: null, cancellationToken);

    /// <summary>Sends a request to a client's inbox and returns that client's answer.</summary>
    /// <remarks>The request expires with the timeout. Check the answer's <see cref="Envelope.IsFailure"/>.</remarks>
    /// <exception cref="PolicyException">The recipient has no private inbox, or this client has no private reply topic.</exception>
    /// <exception cref="ReplyTimeoutException">No answer came in time.</exception>
    public Task<ReceivedMessage> RequestAsync(
        string recipient, Message message, TimeSpan timeout, SendOptions? options = null,
            CancellationToken cancellationToken = default) =>
        AgreeAsync(() => QuestionTo(recipient, message, timeout, options), timeout, matching: 1, cancellationToken);

    /// <summary>Sends a request to a service and returns the first answer that <see cref="Service.Matching"/> responders give.</summary>
    /// <remarks>Answers match if their payload, content type and <see cref="Envelope.IsFailure"/> are equal.</remarks>
    /// <exception cref="PolicyException">A responder may not read the topic, or this client has no private reply topic.</exception>
    /// <exception cref="ReplyTimeoutException">Too few answers came in time.</exception>
    /// <exception cref="NoAgreementException">The answers differ too much.</exception>
    public Task<ReceivedMessage> RequestAsync(
        Service service, Message message, TimeSpan timeout, SendOptions? options = null, CancellationToken cancellationToken = default) =>
        AgreeAsync(() => QuestionTo(service!, message, timeout, options), timeout, service?.Matching ?? 0, cancellationToken);

    /// <summary>Sends a request to a service and yields each responder's first answer, until all have answered or the time is over.</summary>
    /// <exception cref="PolicyException">A responder may not read the topic, or this client has no private reply topic.</exception>
    /// <exception cref="ReplyTimeoutException">The request itself was not certified in time.</exception>
    public IAsyncEnumerable<ReceivedMessage> RequestManyAsync(
        Service service, Message message, TimeSpan timeout, SendOptions? options = null, CancellationToken cancellationToken = default) =>
        (Client.HasDirectory()
            ? AskAsync(() => QuestionTo(service, message, timeout, options), timeout, cancellationToken)
            : _requester.AskAsync(QuestionTo(service, message, timeout, options), cancellationToken))
                .Select(reply => reply.Message);

    /// <summary>Yields the requests that have not expired. Answer each with <see cref="ReceivedMessage.ReplyAsync(Message, CancellationToken)"/>.</summary>
    /// <remarks>Other messages are passed over, and so are requests whose sender cannot be answered.</remarks>
    /// <param name="topic">The service's topic, or null for this client's inbox.</param>
    /// <param name="options">The cursor is named <c>serve</c> unless these name another.</param>
    /// <param name="cancellationToken">Ends the loop.</param>
    public IAsyncEnumerable<ReceivedMessage> ServeAsync(string? topic = null, ReadOptions? options = null, CancellationToken cancellationToken = default) =>
        Read(
            topic is null ? null : new Topic(topic),
            WithCursor(options, ServeCursor) with { AllowGaps = true }, // The sender of a deleted request gets a timeout.
            message => IsRequest(message) && Responder.CanAnswer(message),
            cancellationToken);

    /// <summary>Closes the bus's publishers, after waiting briefly for messages in flight. A client that you passed stays open.</summary>
    public async ValueTask DisposeAsync()
    {
        await _requester.DisposeAsync().ConfigureAwait(false);
        foreach (Topic topic in _tables.Keys)
        {
            if (_tables.TryRemove(topic, out Lazy<TableWriter>? table))
            {
                await table.Value.DisposeAsync().ConfigureAwait(false);
            }
        }

        await Encryption.DisposeAsync().ConfigureAwait(false);
        try
        {
            await Publishers.DisposeAsync().ConfigureAwait(false);
        }
        finally
        {
            if (_ownsClient)
            {
                await Client.DisposeAsync().ConfigureAwait(false);
            }
        }
    }

    /// <summary>Returns a folder in the client's data directory for the state that belongs to a topic and a name.</summary>
    internal string FolderFor(string kind, Topic topic, params IEnumerable<string> name)
    {
        string All(PublicKey key) =>
            $"{Client.Cluster.Committee.Cluster}\n{key}\n{topic}\n{string.Concat(name.Select(part => $"{part.Length}:{part}"))}";
        return Client.DataDirectory is { } data
            ? Client.OwnFolder(key => Path.Combine(data, kind, Sha256.Hash(Encoding.UTF8.GetBytes(All(key))).ToString()[..32]))
            : throw new ArgumentException("Saved progress needs a data directory. Set BftClientOptions.DataDirectory.", nameof(name));
    }

    internal async ValueTask<Sealer> SealerAsync(
        Topic topic, SendOptions? options, IReadOnlyList<ClientEntry>? recipients, CancellationToken cancellationToken)
    {
        if (options is { DeliverAfter: not null })
        {
            await Directory.LearnPolicyAsync(topic, cancellationToken).ConfigureAwait(false);
        }

        return await ChooseSealerAsync(topic, options, recipients, cancellationToken).ConfigureAwait(false);
    }

    private ValueTask<Sealer> ChooseSealerAsync(
        Topic topic, SendOptions? options, IReadOnlyList<ClientEntry>? recipients, CancellationToken cancellationToken) =>
        options switch
        {
            { WaitForAck: not null } => throw new ArgumentException("WaitForAck works only with SendAsync.", nameof(options)),
            { DeliverAfter: not null } when options.WhyNotDelayable(Now, Client.Cluster.PolicyFor(topic), isMail: recipients is not null) is { } reason =>
                throw new ArgumentException(reason, nameof(options)),
            { Encrypt: true, EncryptTo: null } when recipients is null =>
                throw new ArgumentException("A topic has no recipient to encrypt for. Set EncryptTo.", nameof(options)),
            { Encrypt: true } or { EncryptTo: not null } => Encryption.SealerAsync(
                topic,
                () => [.. (recipients ?? []).Select(one => one.Name).Concat(options.EncryptTo ?? [])
                    .Select(_topics.ClientNamed).Distinct()],
                cancellationToken),
            _ => new ValueTask<Sealer>(Sealer.Plain),
        };

    internal async Task<PublishedMessage> PublishPartsAsync(
        Topic topic, Stream content, Message template, SendOptions? options, IProgress<long>? progress, CancellationToken cancellationToken)
    {
        Sealer sealer = await SealerAsync(topic, options, null, cancellationToken).ConfigureAwait(false);
        Message manifest = await LargeSender.SendPartsAsync(
            Publishers, topic, content, EnvelopeOf(options), With(template, options), sealer,
            progress, cancellationToken).ConfigureAwait(false);
        return await Publishers.PublishAsync(topic, manifest, cancellationToken).ConfigureAwait(false);
    }

    private static ReadOptions WithCursor(ReadOptions? options, string name) =>
        (options ?? new ReadOptions()) with { CursorName = options?.CursorName ?? name };

    private Message With(Message message, SendOptions? options) => Traced(message with
    {
        Subject = options?.Subject ?? message.Subject,
        Key = options?.Key is { } key ? Encoding.UTF8.GetBytes(key) : message.Key,
        Headers = options?.Headers is { } more ? [.. message.Headers ?? [], .. more] : message.Headers,
    });

    /// <summary>The context is added here and not by the publisher, so that it is encrypted with the other headers.</summary>
    private Message Traced(in Message message) => Options.Publishing.PropagateTraceContext ? Telemetry.WithTraceContext(message) : message;

    private Envelope EnvelopeOf(SendOptions? options)
    {
        DateTimeOffset now = Now;
        return options?.TimeToLive <= TimeSpan.Zero ? throw new ArgumentException("TimeToLive must be positive.", nameof(options)) : new Envelope
        {
            Id = options?.MsgId,
            Time = now,
            Expires = options?.TimeToLive is { } life && life < DateTimeOffset.MaxValue - now ? now + life : null,
            Due = options?.DeliverAfter is { Ticks: > 0 } delay && delay < DateTimeOffset.MaxValue - now ? now + delay : null,
        };
    }

    private IAsyncEnumerable<ReceivedMessage> Read(Topic? topic, ReadOptions options, Predicate<ReceivedMessage>? isWanted,
        CancellationToken cancellationToken) =>
        options.MaxAckPending < 1 || options.DuplicateWindow is < 0 or > ReadOptions.DuplicateWindowMax
            ? throw new ArgumentException("MaxAckPending must be at least 1, and DuplicateWindow from 0 to 10,000,000.", nameof(options))
            : topic is null && Client.HasDirectory() ? ReadOwnInboxAsync(options, isWanted, cancellationToken)
            : AcknowledgedReading.ReadAsync(this, topic ?? OwnInbox(), options, isWanted, cancellationToken);

    /// <summary>The time that the directory takes counts towards the question's timeout.</summary>
    private async Task<Question> PrepareAsync(Func<Question> make, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!Client.HasDirectory())
        {
            return make();
        }

        long begun = Options.Time.GetTimestamp();
        using CancellationTokenSource late = new(Requester.Checked(timeout), Options.Time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancellationToken);
        try
        {
            return await Directory.ResolveAsync(make, either.Token)
                .ConfigureAwait(false) with
            {
                Spent = Options.Time.GetElapsedTime(begun),
            };
        }
        catch (OperationCanceledException) when (late.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            throw new ReplyTimeoutException(
                $"The witnesses did not answer within {Requester.Seconds(timeout)}. Nothing was sent.");
        }
    }

    private Task<ReceivedMessage> AgreeAsync(Func<Question> make, TimeSpan timeout, int matching,
        CancellationToken cancellationToken)
    {
        return Client.HasDirectory() ? PreparedAsync() : _requester.AgreeAsync(make(), matching, cancellationToken);

        async Task<ReceivedMessage> PreparedAsync() => await _requester.AgreeAsync(
            await PrepareAsync(make, timeout, cancellationToken).ConfigureAwait(false), matching, cancellationToken)
                .ConfigureAwait(false);
    }

    private async IAsyncEnumerable<Reply> AskAsync(
        Func<Question> make, TimeSpan timeout, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Question question = await PrepareAsync(make, timeout, cancellationToken).ConfigureAwait(false);
        await foreach (Reply reply in _requester.AskAsync(question, cancellationToken).ConfigureAwait(false))
        {
            yield return reply;
        }
    }

    private async IAsyncEnumerable<ReceivedMessage> ReadOwnInboxAsync(
        ReadOptions options, Predicate<ReceivedMessage>? isWanted, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        Topic inbox = await Directory.ResolveAsync(OwnInbox, cancellationToken).ConfigureAwait(false);
        await foreach (ReceivedMessage message in Read(inbox, options, isWanted, cancellationToken).ConfigureAwait(false))
        {
            yield return message;
        }
    }

    private Task<PublishedMessage> WriteRowAsync(string topic, string key, Envelope envelope, Message value, CancellationToken cancellationToken)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        TableWriter writer = _tables.GetOrAdd(new Topic(topic), table => new Lazy<TableWriter>(() => new TableWriter(this, table))).Value;
        return writer.WriteAsync(envelope, value with { Key = Encoding.UTF8.GetBytes(key) }, cancellationToken);
    }

    private Topic OwnInbox() => _topics.InboxOf(_topics.ClientWith(Client.Identity));

    private bool IsRequest(ReceivedMessage message)
    {
        if (message.Envelope is { Type: MessageType.Request, Id: not null, IsAckRequested: false })
        {
            return true;
        }

        this.ReportSkipped(BusNoticeKind.Unexpected, message, message.Error is { } error
            ? $"it is no valid request. {error.Description}"
            : "it is no request. Readers with another cursor still get it, and a mailbox keeps it until one has.");
        return false;
    }

    private (ClientEntry Owner, Topic Inbox) MailboxOf(string recipient)
    {
        ClientEntry owner = _topics.ClientNamed(recipient);
        return (owner, _topics.InboxOf(owner, Client.Identity));
    }

    private Question QuestionTo(string recipient, Message message, TimeSpan timeout, SendOptions? options)
    {
        (ClientEntry owner, Topic inbox) = MailboxOf(recipient);
        return new Question(inbox, With(message, options), EnvelopeOf(options), [owner], timeout, options);
    }

    private Question QuestionTo(Service service, Message message, TimeSpan timeout, SendOptions? options)
    {
        ArgumentNullException.ThrowIfNull(service);
        Topic topic = new(service.Topic);
        ClientEntry[] responders = [.. service.Responders.Select(_topics.ClientNamed).Distinct()];
        if (service.Matching < 1 || service.Matching > responders.Length)
        {
            throw new ArgumentException("A service needs a responder, and Matching must be from 1 to the number of responders.", nameof(service));
        }

        return Array.Find(responders, responder => !Client.Cluster.MayRead(topic, responder.Key)) is { } barred
            ? throw new PolicyException(PlainText.Escape(
                $"The responder '{barred.Name}' may not read the topic '{topic}'. " + (Client.HasDirectory()
                    ? Client.Cluster.HowToAllow(topic, barred.Key, toRead: true)
                    : "Add it to that topic's 'read' list in every copy of cluster.yaml.")))
            : new Question(topic, With(message, options), EnvelopeOf(options), responders, timeout, options);
    }
}
