using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Messaging;

/// <summary>The streams of a topic that a consumer knows, with their ends. Records name them only by a key. Thread-safe.</summary>
internal sealed class TopicStreams(BftClient client, Topic topic)
{
    private readonly Dictionary<StreamKey, (StreamId Stream, Sequence End)> _streams = []; // bound: the topic's streams
    private readonly Lock _gate = new();
    private readonly Dictionary<StreamKey, (ulong Counter, string Sender)> _read = []; // bound: the topic's streams
    private readonly Dictionary<PublicKey, string> _senders = []; // a key keeps its first one; bound: the topic's publishers
    private ulong? _purgedUpTo;

    public BftClient Client => client;

    public Topic Topic => topic;

    /// <summary>U4: finds the messages that the consumer has parked. It is null for one that cannot have any.</summary>
    public TopicHold? Hold { get; set; }

    /// <summary>Is told of a purge with the streams that are gone, if there are any.</summary>
    public Action<TopicPurged, HashSet<StreamKey>>? Purged { get; set; }

    /// <summary>Returns a topic's end. A worker outlasts the time in which too few witnesses take the last batches.</summary>
    public static Task<Cursor> HeadAsync(BftClient client, Topic topic, CancellationToken cancellationToken) =>
        client.UntilAnsweredAsync(token => client.GetHeadAsync(topic, token), cancellationToken);

    /// <summary>Asks the witnesses for all streams, and returns their ends.</summary>
    public async Task<Cursor> RefreshAsync(CancellationToken cancellationToken)
    {
        Cursor head = await HeadAsync(client, topic, cancellationToken).ConfigureAwait(false);
        foreach ((StreamId stream, CursorPosition end) in head.Positions)
        {
            Note(stream, end.Next);
        }

        return head;
    }

    public void Note(StreamId stream, Sequence end)
    {
        StreamKey key = StreamKey.Of(stream);
        lock (_gate)
        {
            _streams[key] = _streams.TryGetValue(key, out (StreamId, Sequence End) known) && known.End > end ? known : (stream, end);
        }
    }

    /// <summary>Notes that a batch of a stream was read. Returns false if the stream is purged.</summary>
    public bool Admit(StreamHeader stream)
    {
        lock (_gate)
        {
            if (stream.Incarnation.Counter <= _purgedUpTo)
            {
                return false;
            }

            if (!_senders.TryGetValue(stream.Publisher, out string? sender))
            {
                _senders[stream.Publisher] = sender = client.SenderOf(stream.Publisher);
            }

            _read[StreamKey.Of(stream.Id)] = (stream.Incarnation.Counter, sender);
            return true;
        }
    }

    /// <summary>Names the sender of a stream that was read. The name is empty for another stream, such as one of dead letters.</summary>
    public string SenderOf(StreamKey stream)
    {
        lock (_gate)
        {
            return _read.GetValueOrDefault(stream).Sender ?? "";
        }
    }

    public Sequence EndOf(StreamKey stream)
    {
        lock (_gate)
        {
            return _streams.GetValueOrDefault(stream).End;
        }
    }

    /// <summary>Tells whether a stream was read and is above the last purge.</summary>
    public bool IsAlive(StreamKey stream)
    {
        lock (_gate)
        {
            return _read.ContainsKey(stream);
        }
    }

    public void OnPurged(TopicPurged purge)
    {
        HashSet<StreamKey> gone = [.. purge.Streams.Select(StreamKey.Of)];
        lock (_gate)
        {
            if (!(purge.Counter <= _purgedUpTo))
            {
                _purgedUpTo = purge.Counter;
                gone.UnionWith(_read.Where(stream => stream.Value.Counter <= purge.Counter).Select(stream => stream.Key));
            }

            foreach (StreamKey stream in gone)
            {
                _streams.Remove(stream);
                _read.Remove(stream);
            }
        }

        if (gone.Count > 0)
        {
            Purged?.Invoke(purge, gone);
        }
    }

    public MessagePosition? PositionOf(JobId job)
    {
        lock (_gate)
        {
            return _streams.TryGetValue(job.Stream, out (StreamId Stream, Sequence) known)
                ? new MessagePosition(known.Stream, new Sequence(job.At.Sequence), job.At.Index)
                : null;
        }
    }

    /// <summary>Returns a cursor past all that is known.</summary>
    public Cursor Ends()
    {
        Cursor ends = new(topic);
        lock (_gate)
        {
            foreach ((StreamId stream, Sequence end) in _streams.Values)
            {
                ends.Set(stream, new CursorPosition(end));
            }
        }

        return ends;
    }
}
