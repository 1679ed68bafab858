using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Storage;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>What one subscription gets: its own cursors into the store, one ordered path for history and live (R7). Only covered, durable batches are in the store (W7).</summary>
internal sealed class SubscriptionFeed
{
    private const long RoundBytes = 512 * 1024; // then news is looked for again
    private const long TurnBytes = 64 * 1024;

    /// <summary>Cursors of streams that this witness does not know yet; for more of them a stream comes from its beginning, and what its reader has is passed over there.</summary>
    private const int UnknownMax = 4096;

    private readonly BatchStore _store;
    private readonly Func<ClusterFile> _cluster;
    private readonly Topic _topic;
    private readonly bool _withBodies;
    private readonly SubjectSelector? _selector;
    private readonly Dictionary<StreamId, Sequence> _asked; // bound: UnknownMax
    private readonly List<Cursor> _cursors = [];            // bound: the topic's streams
    private readonly List<Cursor> _behind = [];             // those that may have something new
    private readonly List<int> _risen = [];                 // used again
    private readonly Dictionary<PublicKey, Share> _shares = []; // bound: the topic's streams
    private readonly Dictionary<string, Sender> _senders = new(StringComparer.Ordinal); // bound: cluster.yaml
    private readonly PriorityQueue<Sender, (Int128 End, int Number)> _order = new();
    private readonly Parties? _parties;
    private readonly SubscriptionMemory? _memory;
    private readonly int _startCursors;
    private readonly FairTime _time = new();
    private readonly TipList _told = new();                 // bound: the topic's streams
    private readonly int _present;
    private readonly PurgeFrame? _purge;
    private TopicStreams? _list;
    private Digest _directory;
    private bool _isPurgeTold;
    private bool _isRefused;
    private long _seen = -1; // of what rose

    /// <param name="store">What is stored.</param>
    /// <param name="cluster">As it was read last: the publishers' weights.</param>
    /// <param name="start">What the subscriber asks for.</param>
    /// <param name="parties">D8: the publishers of an organisation take their turns as one.</param>
    /// <param name="memory">D8: bounds the streams that the feed follows.</param>
    public SubscriptionFeed(
        BatchStore store, Func<ClusterFile> cluster, StartFrame start, Parties? parties = null, SubscriptionMemory? memory = null)
    {
        _parties = parties is { AreSeveral: true } && start.WithBodies ? parties : null;
        _memory = memory;
        _startCursors = start.Cursors.Count;
        _store = store;
        _cluster = cluster;
        (_topic, _withBodies) = (start.Topic, start.WithBodies);
        _selector = start.Subjects is { } subjects ? new SubjectSelector(subjects, cluster().Limits) : null;
        _asked = start.Cursors.DistinctBy(cursor => cursor.Stream).ToDictionary(cursor => cursor.Stream, cursor => cursor.Sequence);
        (_purge, _list) = (StoredFrames.Purge(store, _topic), store.ListOf(_topic));
        _present = start.From == StartPosition.Latest ? (int)(_list?.Count ?? 0) : 0;
        AddStreams();
        foreach (StreamId unknown in _asked.Keys.Skip(UnknownMax).ToArray())
        {
            _asked.Remove(unknown);
        }

        _asked.TrimExcess();
    }

    /// <summary>M3: it is null for a witness, which reads everything.</summary>
    public CopyGuard? Guard { get; init => field = CopyGuard.AppliesTo(_topic) ? value : null; }

    /// <summary>D11: tells whether the reader may get bodies now. Until then they stay due.</summary>
    public Func<bool> MayServe { get; init; } = static () => true;

    /// <summary>Whether the call is sent tips and no bodies.</summary>
    public bool IsTipsOnly => !_withBodies;

    /// <summary>The topic was purged (X6) or has too many streams (D8), and the feed has said so. The host ends the call.</summary>
    public bool IsOver { get; private set; }

    /// <summary>Why a client may not subscribe; null when it may.</summary>
    /// <param name="cluster">Its policies.</param>
    /// <param name="start">What it asks for.</param>
    /// <param name="client">Who asks.</param>
    /// <param name="peer">Who that is among the witnesses, which read everything; null for others.</param>
    public static EndFrame? WhyRefused(ClusterFile cluster, StartFrame start, PublicKey client, WitnessIndex? peer) =>
        peer is not null || cluster.MayRead(start.Topic, client) ? null
        : new EndFrame(EndReason.NotAllowed, cluster.HasPolicyFor(start.Topic)
            ? $"the policy of the topic '{start.Topic}' does not allow this client to read"
            : $"no policy in cluster.yaml covers the topic '{start.Topic}'");

    /// <summary>
    /// Some of what is new, the publishers in fair order by their weights, a publisher's streams in turn: a publisher of little is served before the backlogs of others. Within a stream by sequence. Empty when
    /// there is nothing new.
    /// </summary>
    /// <exception cref="StoreDamageException">While it is enumerated: the disk gave other bytes.</exception>
    public IEnumerable<Served<ISubscribeReply>> NextRound()
    {
        if (IsOver)
        {
            return [];
        }

        if (_store.PurgedUpTo(_topic) != (_purge?.Counter ?? 0) || (_list is not null && _list != _store.ListOf(_topic)))
        {
            IsOver = true;
            return [new(new EndFrame(EndReason.Purged, "the topic was purged; subscribe again"))];
        }

        _behind.RemoveAll(cursor => !(cursor.IsBehind = cursor.HasNews));
        LookForRisen();
        AddStreams();
        if (_isRefused)
        {
            IsOver = true;
            return [new(new EndFrame(EndReason.OverLimit, _memory!.Refusal))];
        }

        bool servesBodies = _withBodies && MayServe();
        if (servesBodies && _cursors.Count > 0 && Guard?.WhyRefused(_topic) is { } why)
        {
            IsOver = true;
            return [new(new EndFrame(EndReason.NotAllowed, why))];
        }

        IEnumerable<Served<ISubscribeReply>> round = servesBodies ? Bodies() : _withBodies ? [] : Tips();
        round = _purge is null || _isPurgeTold ? round : round.Prepend(new Served<ISubscribeReply>(_purge));
        _isPurgeTold = true;
        return DirectoryNews() is [var news] ? round.Prepend(news) : round;
    }

    /// <summary>Between two rounds. R4: with the digest over the tips that were told, so that both sides know that none is missing.</summary>
    public HeartbeatFrame ToHeartbeat() => _withBodies ? new HeartbeatFrame() : new HeartbeatFrame(_told.ToDigest());

    /// <summary>D9: a reader hears of a change before the batches of a client that it has added.</summary>
    private Served<ISubscribeReply>[] DirectoryNews() =>
        _cluster().Directory.Digest is var now && now != _directory ? [new(new DirectoryFrame(_directory = now))] : [];

    /// <summary>R4: only the last tip of a stream matters.</summary>
    /// <remarks>
    /// W9: a tip that cannot be read ends the call, because the next heartbeat would say that the stream does not exist.
    /// The other tips come first, so that one round finds all damage for the repair.
    /// </remarks>
    private IEnumerable<Served<ISubscribeReply>> Tips()
    {
        StoreDamageException? unreadable = null;
        foreach (Cursor cursor in _behind)
        {
            VerifiedCertificate? tip = null;
            try
            {
                tip = cursor.Log.End > cursor.Next ? cursor.Log.ReadTip() : null;
            }
            catch (StoreDamageException failure)
            {
                unreadable = failure;
            }

            if (tip is not null && tip.Batch.Sequence >= cursor.Next)
            {
                yield return new Served<ISubscribeReply>(new TipFrame(tip.Certificate.Bytes));
                cursor.Next = tip.Batch.Sequence.Following;
                _told.Set(tip.Batch);
            }
        }

#if PLANTED
        unreadable = Planted.Is("damaged-tip-left-out") ? null : unreadable;
#endif
        if (unreadable is not null)
        {
            throw unreadable;
        }
    }

    private IEnumerable<Served<ISubscribeReply>> Bodies()
    {
        // R4: the floors of all streams first. A subscriber that meets a gap leaves, and each floor counts.
        foreach (Cursor cursor in _behind)
        {
            if (cursor.TryServeFloor(out Served<ISubscribeReply> floor))
            {
                yield return floor;
            }
        }

        LookForNews();
        for (long served = 0; served < RoundBytes && _order.TryDequeue(out Sender? sender, out _);)
        {
            long turn = 0;
            Share share = sender.Order.Dequeue();
            Cursor cursor = share.Waiting.Dequeue();
            while (turn < TurnBytes && cursor.TryServe(out Served<ISubscribeReply> next))
            {
                if (next.Pending is not null)
                {
                    yield return next;
                    continue;
                }

                turn += FrameBytes.Of(next.Frame);
                if (_selector is not null || Guard is not null)
                {
                    ISubscribeReply whole = next.Frame;
                    StoredRead<ISubscribeReply> selected = new(cursor.Log, () => Narrow(whole, cursor.Log));
                    if (selected.Pending is { } pending)
                    {
                        yield return new Served<ISubscribeReply> { Pending = pending };
                    }

                    next = next with { Frame = selected.Result };
                }

                yield return new Served<ISubscribeReply>(next.Frame, next.IsLast || turn >= TurnBytes);
            }

            cursor.IsWaiting = cursor.HasNews;
            if (cursor.IsWaiting)
            {
                share.Waiting.Enqueue(cursor);
            }

            served += turn;
            Charge(sender.Time, share.Publisher, turn, WeightOf(share));
            Charge(_time, sender.Key, turn, WeightOf(sender));
            Enqueue(share);
            Enqueue(sender);
        }

        if (_order.Count == 0)
        {
            _time.OnIdle();
        }
    }

    private ISubscribeReply Narrow(ISubscribeReply frame, StreamLog log)
    {
        ISubscribeReply allowed = Guard?.Withhold(frame, log) ?? frame;
        return _selector?.Select(allowed, log) ?? allowed;
    }

    private static void Charge(FairTime time, PublicKey party, long bytes, int weight)
    {
        Int128 start = time.StartOf(party);
        time.AdvanceTo(start);
        time.Charge(party, FairTime.EndOf(start, bytes, weight));
    }

    private void LookForNews()
    {
        foreach (Cursor cursor in _behind)
        {
            if (!cursor.IsWaiting && cursor.HasNews)
            {
                cursor.IsWaiting = true;
                cursor.Share.Waiting.Enqueue(cursor);
                if (cursor.Share.Waiting.Count == 1)
                {
                    Enqueue(cursor.Share);
                    if (cursor.Share.Sender.Order.Count == 1)
                    {
                        Enqueue(cursor.Share.Sender);
                    }
                }
            }
        }
    }

    private void Enqueue(Share share)
    {
        if (share.Waiting.Count > 0)
        {
            Int128 end = FairTime.EndOf(share.Sender.Time.StartOf(share.Publisher), share.Waiting.Peek().NextBytes, WeightOf(share));
            share.Sender.Order.Enqueue(share, (end, share.Number));
        }
    }

    private void Enqueue(Sender sender)
    {
        if (sender.Order.TryPeek(out Share? next, out _))
        {
            Int128 end = FairTime.EndOf(_time.StartOf(sender.Key), next.Waiting.Peek().NextBytes, WeightOf(sender));
            _order.Enqueue(sender, (end, next.Number));
        }
        else
        {
            sender.Time.OnIdle();
        }
    }

    private Sender SenderOf(PublicKey publisher)
    {
        string? organisation = _parties?.Of(publisher)?.Organisation;
        string name = organisation ?? (_parties is null || _cluster().ClientOf(publisher) is null ? "" : $"@{publisher}");
        return _senders.GetValueOrDefault(name) ?? (_senders[name] = new Sender(publisher, organisation));
    }

    private int WeightOf(Sender sender) => _senders.Count == 1 ? 1
        : sender.Organisation is null ? _cluster().ClientOf(sender.Key)?.Weight ?? 1
        : _cluster().Directory.Ownership.Named(sender.Organisation)?.Weight ?? 1;

    private int WeightOf(Share share) => _cluster().ClientOf(share.Publisher)?.Weight ?? 1;

    /// <summary>A topic may have very many streams, and few of them rise: only these are looked at.</summary>
    private void LookForRisen()
    {
        _risen.Clear();
        if (_store.TryGetRisen(_topic, ref _seen, _risen))
        {
            foreach (int place in _risen.Where(place => place < _cursors.Count))
            {
                MayBeBehind(_cursors[place]);
            }
        }
        else
        {
            _cursors.ForEach(MayBeBehind);
        }
    }

    private void MayBeBehind(Cursor cursor)
    {
        if (!cursor.IsBehind)
        {
            cursor.IsBehind = true;
            _behind.Add(cursor);
        }
    }

    private void AddStreams()
    {
        long count = (_list ??= _store.ListOf(_topic))?.Count ?? 0;

        // The call holds the cursors of its request, which take less than half of a stream's memory each.
        _isRefused |= _memory?.TryGrowTo(count + (_startCursors / 2)) == false;
        while (!_isRefused && _cursors.Count < count)
        {
            StreamLog log = _list![_cursors.Count];
            Sequence next = !_withBodies ? Sequence.Zero
                : _cursors.Count < _present ? log.End
                : _asked.Remove(log.Header.Id, out Sequence asked) ? asked
                : Sequence.Zero;

            // Tips take no turns, so they need no memory for each publisher.
            PublicKey publisher = _withBodies ? log.Header.Publisher : default;
            if (!_shares.TryGetValue(publisher, out Share? share))
            {
                _shares.Add(publisher, share = new Share(publisher, _shares.Count, SenderOf(publisher)));
            }

            _cursors.Add(new Cursor(log, share) { Next = next });
            MayBeBehind(_cursors[^1]);
        }
    }

    /// <summary>An organisation or a client of cluster.yaml. Without parties, all publishers are one sender.</summary>
    private sealed class Sender(PublicKey key, string? organisation)
    {
        /// <summary>One of its keys, which stands for all.</summary>
        public PublicKey Key { get; } = key;

        public string? Organisation { get; } = organisation;

        /// <summary>Its publishers that have something new.</summary>
        public PriorityQueue<Share, (Int128 End, int Number)> Order { get; } = new();

        public FairTime Time { get; } = new();
    }

    /// <summary>A publisher's part of the subscription.</summary>
    private sealed class Share(PublicKey publisher, int number, Sender sender)
    {
        public Sender Sender { get; } = sender;

        public PublicKey Publisher { get; } = publisher;

        public int Number { get; } = number;

        /// <summary>Its streams that have something new, in turn.</summary>
        public Queue<Cursor> Waiting { get; } = new();
    }

    private sealed class Cursor(StreamLog log, Share share)
    {
        private IEnumerator<Served<ISubscribeReply>>? _range; // being served

        public StreamLog Log { get; } = log;

        public Share Share { get; } = share;

        public Sequence Next { get; set; }

        public bool IsWaiting { get; set; }

        /// <summary>It stands among those that may have something new.</summary>
        public bool IsBehind { get; set; }

        public bool HasNews => _range is not null || Next < Log.NextBody(Next) || Log.RangeFrom(Next) is not null;

        /// <summary>About what its next turn costs. Unit: bytes.</summary>
        public int NextBytes => FrameBytes.Overhead + (Next < Log.End ? Log.BodyLength(Next) : 0);

        /// <summary>S2: asking below the floor is an error that names it; what is kept follows. False when the next slot is kept.</summary>
        public bool TryServeFloor(out Served<ISubscribeReply> next)
        {
            if (_range is not null || Next == Log.NextBody(Next))
            {
                next = default;
                return false;
            }

            Next = Log.NextBody(Next);
            next = new Served<ISubscribeReply>(StoredFrames.Floor(Log, Next));
            return true;
        }

        /// <summary>The next frame; false when there is no news.</summary>
        public bool TryServe(out Served<ISubscribeReply> next)
        {
            while (!TryServeFloor(out next))
            {
                if (_range is null)
                {
                    if (Log.RangeFrom(Next) is not { } range)
                    {
                        return false;
                    }

                    _range = Served<ISubscribeReply>.Range(Log, range, range.To).GetEnumerator();
                }

                if (MoveNext(_range))
                {
                    next = _range.Current;
                    Next = next.Frame is BodyFrame ? Next.Following : Next;
                    return true;
                }

                _range.Dispose();
                _range = null;
            }

            return true;
        }

        /// <summary>S2: retention may delete a record while it is being read, above all from the object store. The floor follows.</summary>
        private bool MoveNext(IEnumerator<Served<ISubscribeReply>> range)
        {
            try
            {
                return range.MoveNext();
            }
            catch (StoreDamageException failure) when (failure.Reading.Status != JournalReadStatus.Damaged && Next < Log.Floor)
            {
                return false;
            }
        }
    }
}
