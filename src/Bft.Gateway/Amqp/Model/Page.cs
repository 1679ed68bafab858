using Bft.Client;

namespace Bft.Gateway.Amqp;

/// <summary>Up to 256 messages of a queue that are saved as one value.</summary>
/// <remarks>A page in the middle of a long queue is only its encoding, so that a queued message takes a few bytes.</remarks>
internal sealed class Page : ISaved
{
    public const int MessagesMax = 256;

    private const int Overhead = 320;
    private const int RememberedStreamsMax = 8;

    private readonly MessageStore _store;
    private List<QueuedMessage>? _messages = [];
    private byte[]? _encoded;
    private MessagePosition[]? _oldest;
    private long? _earliestExpiry;
    private int _added;
    private int _next; // No message before this one is fresh.
    private long _indexBytes;
    private bool _isChanged;

    public Page(MessageStore store, Lane lane, long number, byte[]? saved = null)
    {
        (_store, Lane, Number, Node) = (store, lane, number, new(this));
        if (saved is not null)
        {
            (_messages, _encoded, _added, (Count, BodyBytes)) = (null, saved, MessagesMax, PageCodec.SizeOf(saved));
        }

        CountIndex(Overhead + (saved?.Length ?? 0));
    }

    public MessageStore Store => _store;

    public Lane Lane { get; }

    public long Number { get; }

    public LinkedListNode<Page> Node { get; }

    /// <summary>The messages that are not gone.</summary>
    public int Count { get; private set; }

    public long BodyBytes { get; private set; }

    public bool IsFull => _added == MessagesMax;

    public bool IsEncoded => _messages is null;

    /// <summary>The messages, of which some may be gone. Reading them decodes the page.</summary>
    public List<QueuedMessage> Messages => _messages ?? Decode();

    /// <summary>Reading it leaves the page encoded.</summary>
    public long EarliestExpiry => _earliestExpiry ??= Inspect().Min(message => message.ExpiresAt);

    public void Add(QueuedMessage message)
    {
        (message.Page, message.Slot) = (this, (ushort)_added++);
        Messages.Add(message);
        (Count, BodyBytes) = (Count + 1, BodyBytes + message.BodyBytes);
        CountIndex(message.IndexBytes);
        if (_store.IsSaved)
        {
            _store.Host.Budget.ExpectSaved(PageCodec.BytesMaxOf(message) + (_added == 1 ? Overhead : 0));
        }

        OnChanged();
    }

    /// <summary>Returns where the messages are that are not gone, and leaves the page encoded.</summary>
    public IEnumerable<MessagePosition> Positions() => Inspect().Select(message => message.Position);

    public MessagePosition[] OldestOfEachStream()
    {
        MessagePosition[] oldest = _oldest ?? [.. Positions().OrderBy(one => one.Sequence).DistinctBy(one => one.Stream)];
        _oldest = oldest.Length <= RememberedStreamsMax ? oldest : null;
        return oldest;
    }

    public QueuedMessage? FirstFresh()
    {
        List<QueuedMessage> messages = Messages;
        while (_next < messages.Count && messages[_next].State != MessageState.Fresh)
        {
            _next++;
        }

        return _next < messages.Count ? messages[_next] : null;
    }

    public void Remove(QueuedMessage message)
    {
        (message.State, Count, BodyBytes) = (MessageState.Gone, Count - 1, BodyBytes - message.BodyBytes);
        CountIndex(-message.IndexBytes);
        if (Count > 0 && Count < Messages.Count / 8)
        {
            // One forgotten message must not keep the others of its page in memory.
            (_messages, _next) = (Live(), 0);
        }

        OnChanged();
    }

    /// <summary>Keeps only the encoding of a full page, unless a consumer has had one of its messages.</summary>
    public void TryEncode()
    {
        if (IsFull && _messages?.TrueForAll(message => message.State is MessageState.Fresh or MessageState.Gone) == true)
        {
            _encoded = PageCodec.Encode(Live());
            Forget();
            CountIndex(Overhead + _encoded.Length);
        }
    }

    /// <summary>Drops the page with all its messages.</summary>
    public void Delete()
    {
        Forget();
        if (_store.IsSaved)
        {
            _store.Host.Saved.State.CancelSave(this);
            Put(null);
        }
    }

    public void OnChanged()
    {
        _oldest = null;
        _earliestExpiry = null;
        if (_store.IsSaved && !_isChanged)
        {
            _isChanged = true;
            _store.Host.Saved.State.SaveLater(this);
        }
    }

    public void Save()
    {
        _isChanged = false;
        Put(_encoded ?? PageCodec.Encode(Live()));
    }

    private List<QueuedMessage> Inspect() => IsEncoded ? PageCodec.Decode(_encoded!, _store.Host.Streams) : Live();

    private List<QueuedMessage> Live() => Messages.FindAll(message => message.State != MessageState.Gone);

    private void Put(byte[]? value) => _store.Host.Saved.Put(SavedKind.Page, $"{_store.Number}/{Lane.Priority}/{Number}", value);

    /// <summary>A fetch that is under way may still hold the messages, and takes them for gone.</summary>
    private void Forget()
    {
        foreach (QueuedMessage message in _messages ?? [])
        {
            _store.Detach(message);
            message.State = MessageState.Gone;
        }

        (_messages, _next) = (null, 0);
        CountIndex(-_indexBytes);
    }

    private List<QueuedMessage> Decode()
    {
        _messages = PageCodec.Decode(_encoded!, _store.Host.Streams);
        CountIndex(_messages.Sum(message => message.IndexBytes) - _encoded!.Length);
        _encoded = null;
        for (int slot = 0; slot < _messages.Count; slot++)
        {
            (_messages[slot].Page, _messages[slot].Slot) = (this, (ushort)slot);
        }

        return _messages;
    }

    private void CountIndex(long bytes)
    {
        _indexBytes += bytes;
        _store.Host.Budget.IndexBytes += bytes;
        _store.Host.Room.IndexBytes += bytes;
    }
}
