using System.Text.Json;
using System.Text.Json.Nodes;
using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;

namespace Bft.Messaging;

/// <summary>The application's own copy of a message, which <see cref="RetainedMessages{T}"/> can keep.</summary>
public interface IRetainedMessage
{
    /// <summary>Messages with the same name replace each other. One without a name is not kept.</summary>
    string? Name { get; }

    /// <summary>The message with all its headers. An empty payload deletes the name.</summary>
    Message Message { get; }

    Envelope Envelope { get; }

    /// <summary>What the message counts for in the limit.</summary>
    int Bytes { get; }
}

/// <summary>The newest message of each name in one topic, for a bridge that reads the topic by itself. It is not thread-safe.</summary>
/// <remarks>
/// It chooses as a <see cref="LastValueTable"/> does, but among all publishers, and it can be saved. An empty or expired
/// message stays as a marker, so that an older one from another stream cannot take its place.
/// </remarks>
public sealed class RetainedMessages<T>
    where T : class, IRetainedMessage
{
    private readonly StreamLinks _links = new();
    private readonly LastWrites<T> _last;
    private readonly Func<PublicKey, Message, T> _restore;
    private readonly HashSet<PublicKey> _publishers = []; // bound: the clients
    private readonly HashSet<string> _markers = new(StringComparer.Ordinal); // bound: the names in _last

    /// <param name="bytesMax">The limit for the newest messages. Those that may yet replace them can take as much again.</param>
    /// <param name="restore">Makes the application's copy from a saved message and its publisher.</param>
    public RetainedMessages(long bytesMax, Func<PublicKey, Message, T> restore) =>
        (_last, _restore) = (new LastWrites<T>(_links, bytesMax) { Changed = OnChanged }, restore);

    /// <summary>The newest message of each name, unless it is empty or has expired.</summary>
    public IEnumerable<T> Values
    {
        get
        {
            _last.OnTime(NowMs);
            return _last.Rows.Values.Select(row => row[0].Value).Where(message => !IsEmpty(message) && !IsExpired(message));
        }
    }

    /// <summary>The limit for the newest messages. A lower limit removes none, but a new message may then find no room.</summary>
    public long BytesMax { get => _last.BytesMax; set => _last.BytesMax = value; }

    /// <summary>What all kept messages count for, including those that may yet replace the newest.</summary>
    public long Bytes => _last.Bytes;

    /// <summary>What the newest messages count for, which is the part that <see cref="BytesMax"/> limits.</summary>
    public long NewestBytes => _last.WinnerBytes;

    /// <summary>Is called with each change of <see cref="Bytes"/>, and the message that is kept or let go.</summary>
    /// <remarks>A bridge can count each sender's share with it. It must change nothing here.</remarks>
    public Action<T, long>? Counted { get => _last.Counted; set => _last.Counted = value; }

    /// <summary>Is called with each name whose <see cref="Snapshot(string)"/> has changed. It must change nothing here.</summary>
    public Action<string>? Changed { get => _last.RowChanged; set => _last.RowChanged = value; }

    /// <summary>Decides what has expired.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    private long NowMs => Time.WallMs;

    /// <summary>Tells whether anything is kept for a name, which may be only the marker of a deletion.</summary>
    public bool Contains(string name) => _last.Rows.ContainsKey(name);

    /// <summary>Returns the newest message of a name, unless it is empty or has expired.</summary>
    public T? Find(string name)
    {
        _last.OnTime(NowMs);
        return _last[name]?.Value is { } message && !IsEmpty(message) && !IsExpired(message) ? message : null;
    }

    /// <summary>Returns the time for a new message. It is after that of the present one, even if this clock is a little behind.</summary>
    public DateTimeOffset TimeFor(string name) => DateTimeOffset.FromUnixTimeMilliseconds(Math.Max(NowMs, TimeAfter(name)));

    /// <summary>Learns the order of a publisher's streams. Call it for every batch of the topic, before adding its messages.</summary>
    public void OnBatch(DeliveredBatch batch)
    {
        // A link matters only if its publisher has retained something before, which keeps the saved state small.
        if (StreamLink.Of(batch) is { } link && _publishers.Contains(link.Publisher))
        {
            _links.Add(link);
            Changed?.Invoke("");
        }
    }

    /// <summary>Takes the copy of a delivery. Returns false if it has no room, in which case its name has no message.</summary>
    public bool Add(in Delivery delivery, T message) =>
        Add(Write.Of(delivery, message.Envelope), message, isOrdered: Write.PlaceOf(delivery, message.Envelope) != default);

    /// <summary>Removes the messages that a purge has deleted. Pass its <see cref="TopicPurged.Counter"/>.</summary>
    public void Purge(ulong counter)
    {
        _last.Purge(counter, NowMs);
        _links.Purge(counter);
        Changed?.Invoke("");
    }

    /// <summary>Frees the payloads of expired messages.</summary>
    public void FreeExpired()
    {
        foreach (Written<T>[] row in _last.Rows.Values.Where(row => IsExpired(row[0].Value) && !IsEmpty(row[0].Value)).ToArray())
        {
            (Write write, T expired, _) = row[0];
            _last.Remove(expired.Name!);
            Add(write, _restore(write.Publisher, expired.Message with { Payload = default }));
            Array.ForEach(row[1..], other => _last.Add(expired.Name!, other, NowMs));
        }
    }

    /// <summary>Captures the state quickly. Any thread may then take its JSON. Save it with the position that was read.</summary>
    public Lazy<JsonObject> Snapshot()
    {
        FreeExpired();
        return Snapshot(_last.Rows.Values, _links.All);
    }

    /// <summary>Captures one name's part of the state, or returns null if it has none.</summary>
    /// <remarks>
    /// The empty name stands for the order of the streams, which <see cref="Restore"/> must get before the other parts.
    /// </remarks>
    public Lazy<JsonObject>? Snapshot(string name) =>
        name is "" ? Snapshot([], _links.All) : _last.Rows.GetValueOrDefault(name) is { } row ? Snapshot([row], []) : null;

    /// <summary>Reads a snapshot. It throws a <see cref="JsonException"/>, or a format or argument exception, if that is damaged.</summary>
    public void Restore(JsonObject snapshot)
    {
        RetainedSnapshot saved = snapshot.Deserialize(RetainedJson.Default.RetainedSnapshot)!;
        Array.ForEach(saved.Links ?? [], link => _links.Add(new(KeyOf(link.Publisher), link.Incarnation, link.Target, new(link.Sequence))));
        foreach (SavedMessage one in saved.Retained.Concat(saved.Others ?? []))
        {
            PublicKey publisher = KeyOf(one.Publisher);
            T message = _restore(publisher, new Message(one.Payload) { Subject = one.Subject, ContentType = one.ContentType, Headers = one.Headers });
            long? timeMs = one.TimeMs ?? message.Envelope.Time?.ToUnixTimeMilliseconds();
            Add(new Write(publisher, one.Incarnation, new Sequence(one.Sequence), one.Index, timeMs, one.IsRepeat), message);
        }

        static PublicKey KeyOf(string digits) => new(Convert.FromHexString(digits));
    }

    private static Lazy<JsonObject> Snapshot(IEnumerable<Written<T>[]> rows, IEnumerable<StreamLink> links)
    {
        // An earlier version takes all of "retained" for values, so the markers and the other candidates stand apart.
        ILookup<bool, SavedMessage> messages = rows.SelectMany(row => row.Select((each, place) => (each, place)))
            .ToLookup(one => one.place == 0 && !IsEmpty(one.each.Value), one => Save(one.each.Write, one.each.Value.Message));
        RetainedSnapshot saved = new([.. messages[true]], [.. messages[false]], [.. links.Select(
            link => new SavedLink(link.Publisher.ToString(), link.Incarnation, link.Target, link.TargetSequence.Value))]);
        return new(() => JsonSerializer.SerializeToNode(saved, RetainedJson.Default.RetainedSnapshot)!.AsObject());
    }

    private static bool IsEmpty(T message) => message.Message.Payload.IsEmpty;

    private bool IsExpired(T message) => message.Envelope.Expires is { } end && end <= Time.GetUtcNow();

    private static SavedMessage Save(Write write, Message message) => new(
        write.Publisher.ToString(), message.Subject, message.ContentType, message.Headers ?? [], message.Payload,
        write.Incarnation, write.Sequence.Value, write.Index, write.TimeMs, write.IsRepeat);

    private long TimeAfter(string name) => 1 + (_last[name]?.Write.TimeAt(NowMs) ?? 0);

    private bool Add(Write write, T message, bool isOrdered = false)
    {
        if (message.Name is not { } name)
        {
            return true;
        }

        // Markers give way to messages. They all go at once, so that a full topic does not cost a search for each message.
        if (!IsEmpty(message) && !_last.HasRoomFor(message.Bytes))
        {
            Array.ForEach([.. _markers.Where(marked => marked != name)], _last.Remove);
        }

        // An entry that an earlier version saved has no position, but all that is read now comes after it.
        if (_last.Rows.GetValueOrDefault(name)?.Any(each => each.Write.Incarnation == default && each.Write.Publisher == write.Publisher) == true)
        {
            Written<T>[] others = [.. _last.Rows[name].Where(each => each.Write.Publisher != write.Publisher)];
            _last.Remove(name);
            Array.ForEach(others, other => _last.Add(name, other, NowMs));
        }

        // A message without a time replaces the present one, or the age of its stream would keep it out for good.
        _publishers.Add(write.Publisher);
        Written<T> written = new(write with { TimeMs = write.TimeMs ?? TimeAfter(name) }, message, message.Bytes);
        return (isOrdered ? _last.Replace(name, written) : _last.Add(name, written, NowMs)) || IsEmpty(message);
    }

    private void OnChanged(Written<T>? before, Written<T>? now)
    {
        _markers.Remove((now ?? before)!.Value.Name!);
        if (now is not null && IsEmpty(now.Value))
        {
            _markers.Add(now.Value.Name!);
        }
    }
}
