using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Gateway;

/// <summary>What a session or a shared group has still to get. Callers must hold the state's lock.</summary>
/// <remarks>
/// New messages wait here while there is room. Beyond that, the queue keeps only its position in the topic, and reads on
/// from there when its client does. So a client that is slow or away loses nothing, and holds little memory.
/// </remarks>
internal sealed class DeliveryQueue(
    Router router, QueueMemory memory, SerialNumbers numbers, RetainedStore retained, UndeliveredMessages undelivered, StateStore state,
    Monitoring monitoring, TimeProvider time, string key, Action wake)
{
    public static readonly ValueKind<bool> GapKind = new("gap", StateJson.Default.Boolean);

    /// <summary>One call looks at this many messages at most, because it holds the lock.</summary>
    private const int StepsPerCall = 1000;

    /// <summary>Each range that is being read may want a call at the witnesses, so the others wait for their turn.</summary>
    private const int RangesAtOnce = 4;
    private const int StepsPerRound = 100_000;

    private readonly Queue<Outgoing> _waiting = new(); // bound: Allowance
    private PriorityQueue<Outgoing, long>? _returned; // bound: what was in flight
    private OrderedDictionary<Topic, UnreadRange>? _ranges; // bound: QueueMemory.Positions
    private OrderedDictionary<string, RetainedRun>? _retained; // bound: the filters
    private long _bytes;
    private DateTimeOffset? _sweepAt;
    private int _nextRange;

    /// <summary>Its messages and positions count themselves here.</summary>
    public QueueMemory Memory => memory;

    /// <summary>Its messages and positions save themselves here.</summary>
    public StateStore State => state;

    /// <summary>Names it in the saved state.</summary>
    public string Key => key;

    /// <summary>Is called when there may be more to take. It must only signal.</summary>
    public Action Wake => wake;

    public required bool IsSaved { get; init; }

    public bool IsShared { get; init; }

    /// <summary>Marks the session's own messages, for No Local.</summary>
    public byte[] Origin { get; init; } = [];

    /// <summary>The topics and patterns whose messages it may get.</summary>
    public required IReadOnlyList<string> Read { get; set; }

    public long LastRouted { get; set; }

    public bool IsOnline { get; private set; }

    /// <summary>Whether messages are lost. The queue then takes no more, and its session ends when it is empty.</summary>
    public bool HasGap { get; private set; }

    public bool IsEmpty => _waiting.Count == 0 && !HasReturned && !(_ranges?.Count > 0);

    /// <summary>The messages that it has in memory.</summary>
    public int QueuedMessages => _waiting.Count + (_returned?.Count ?? 0);

    public bool HasUndelivered => undelivered.HasFor(key);

    public bool HasReturned => _returned?.Count > 0;

    public long Allowance => memory.AllowanceOf(IsOnline);

    /// <summary>The topics of all that it holds.</summary>
    public IEnumerable<Topic> Topics =>
        Queued.Select(outgoing => outgoing.Entry.Topic).Concat(Ranges.Select(range => range.Topic));

    public UnreadRange[] Ranges => _ranges is null ? [] : [.. _ranges.Values];

    /// <summary>A retained message is the newest of its name, so it must not overtake older ones in an unread range.</summary>
    private bool IsRetainedDue => _retained?.Count > 0 && _retained.GetAt(0).Value.IsDue;

    /// <summary>A saved message that this host cannot decrypt keeps its place for a host that can.</summary>
    private bool IsBlocked => HasReturned && _returned!.Peek().Entry is { IsUndecryptable: true, IsPurged: false };

    private IEnumerable<Outgoing> Queued => _waiting.Concat(_returned?.UnorderedItems.Select(item => item.Element) ?? []);

    public long NextNumber() => numbers.Next();

    /// <summary>Tells whether a new message of a topic belongs here now.</summary>
    public bool Takes(Topic topic) => !HasGap && _ranges?.ContainsKey(topic) != true && MayRead(topic);

    public bool MayRead(Topic topic) => User.Covers(Read, topic.Name);

    public void Offer(TopicFeed feed, Outgoing outgoing)
    {
        if (_bytes >= Allowance)
        {
            FreeExpired();
        }

        // A new message must not overtake an older retained one that is still to come.
        if ((_bytes < Allowance || memory.IsWithinMinimum(_bytes + outgoing.Entry.Bytes)) && !(_retained?.Count > 0))
        {
            Add(outgoing);
        }
        else if (memory.HasRoomForPosition)
        {
            FallBehind(feed, feed.Head.Copy());
        }
        else
        {
            monitoring.OnDropped(
                feed.Topic, "too many sessions are behind in too many topics. Raise --limit subscriptions.");
            OnGap();
        }

        wake();
    }

    /// <summary>G11: takes a message that an earlier run could not pass on. Without room, it waits for the next run.</summary>
    public void OfferAgain(Entry entry)
    {
        if (!MayRead(entry.Topic) || router.Select(this, entry, range: null) is not { } outgoing)
        {
            return;
        }

        if (_bytes < Allowance)
        {
            Add(outgoing);
            wake();
        }
        else
        {
            undelivered.Keep(key, entry, "its queue is full");
        }
    }

    public UnreadRange FallBehind(TopicFeed feed, Cursor position) =>
        (_ranges ??= [])[feed.Topic] = new UnreadRange(this, feed, position);

    /// <summary>Takes a message back that was not acknowledged, or that was saved. It comes before all that waits.</summary>
    public void Return(Outgoing outgoing)
    {
        (_returned ??= new()).Enqueue(outgoing, outgoing.Number);
        Count(outgoing);
        wake();
    }

    public void OnFilterAdded(Filter filter)
    {
        foreach (UnreadRange range in Ranges.Where(range => router.Spans(filter, range.Topic)))
        {
            range.Begin(filter.Text);
        }
    }

    public void OnFilterReplaced(Filter old)
    {
        foreach (UnreadRange range in Ranges.Where(range => router.Spans(old, range.Topic)))
        {
            range.Replace(old);
        }
    }

    public void OnFilterRemoved(string filter)
    {
        EndRetained(filter);
        Array.ForEach(Ranges, range => range.End(filter));
    }

    /// <summary>Adds the retained messages that match a filter. Those that have no room now follow later.</summary>
    public void SendRetained(Filter filter) => SendRetained(new RetainedRun(
        this, retained, filter, [.. Ranges.Where(range => router.Spans(filter, range.Topic)).Select(range => (range, range.Head))]));

    public void SendRetained(RetainedRun run)
    {
        EndRetained(run.Filter.Text);
        (_retained ??= new(StringComparer.Ordinal))[run.Filter.Text] = run;
        run.OnChanged();
        for (int steps = 0; IsRetainedDue && _bytes < Allowance && steps < StepsPerRound; steps++)
        {
            StepRetained();
        }

        wake();
    }

    /// <summary>A new retained message matches a filter, and so comes as an ordinary one.</summary>
    public void OnRetained(Filter filter, Entry entry) => _retained?.GetValueOrDefault(filter.Text)?.OnReplaced(entry);

    /// <summary>Gives up the messages that have expired, so that they do not take the room of others.</summary>
    public void FreeExpired()
    {
        if (_sweepAt is null || _sweepAt > time.GetUtcNow())
        {
            return;
        }

        Outgoing[] waiting = [.. _waiting], returned = [.. _returned?.UnorderedItems.Select(item => item.Element) ?? []];
        _waiting.Clear();
        (_returned, _bytes, _sweepAt) = (null, 0, null);
        Array.ForEach(Array.FindAll(waiting, IsKept), Enqueue);
        Array.ForEach(Array.FindAll(returned, IsKept), Return);

        // A sweep looks at every message, so it runs at most once a second.
        DateTimeOffset soonest = time.GetUtcNow().AddSeconds(1);
        _sweepAt = _sweepAt < soonest ? soonest : _sweepAt;
    }

    /// <summary>
    /// Drops a topic's purged messages and positions. Those in flight are not sent again. The session goes on.
    /// </summary>
    public void OnPurged(Cursor kept, ulong? counter, IEnumerable<Outgoing> inFlight)
    {
        foreach (Outgoing purged in Queued.Concat(inFlight)
            .Where(one => one.Entry.Counter <= counter && one.Entry.Topic == kept.Topic))
        {
            purged.OnPurged();
            _sweepAt = DateTimeOffset.MinValue;
        }

        FreeExpired();
        _retained?.Values.ToList().ForEach(run => run.OnPurged(kept));
        if (_ranges?.GetValueOrDefault(kept.Topic) is { } range)
        {
            range.OnPurged(kept);
            if (kept.Positions.Count == 0)
            {
                _ranges.Remove(kept.Topic);
                range.Remove();
            }
        }
    }

    public void SetOnline(bool isOnline)
    {
        IsOnline = isOnline;
        if (!isOnline)
        {
            Array.ForEach(Ranges, range => range.Reader.Stop());
            _waiting.TrimExcess();
        }
    }

    /// <summary>Returns the next message, which the caller must finish or return.</summary>
    public Outgoing? TryTake()
    {
        Refill();
        Outgoing? next = null;
        while (!IsBlocked && (_returned?.TryDequeue(out next, out _) == true || _waiting.TryDequeue(out next)))
        {
            _bytes -= next!.Entry.Bytes;
            if (IsKept(next))
            {
                return next;
            }

            wake(); // There is room now for what an unread range has.
        }

        return null;
    }

    public void OnGap()
    {
        HasGap = true;
        if (IsSaved)
        {
            state.Put(GapKind, key, true);
        }

        wake();
    }

    /// <summary>Takes the messages and positions of a shared group that has ended. The caller clears that queue.</summary>
    public void TakeOver(DeliveryQueue old)
    {
        foreach (Topic barred in old.Topics.Distinct().Where(topic => !MayRead(topic)))
        {
            monitoring.OnDropped(barred, "it waited for a shared subscription that may no longer read the topic.");
        }

        ILookup<bool, Outgoing> allowed = old.Queued.ToLookup(outgoing => MayRead(outgoing.Entry.Topic));
        old._waiting.Clear();
        old._returned = null;
        allowed[false].ToList().ForEach(outgoing => outgoing.OnDone());
        foreach (Outgoing outgoing in allowed[true])
        {
            outgoing.MoveTo(this);
            Return(outgoing);
        }

        foreach (UnreadRange range in old.Ranges.Where(range => MayRead(range.Topic)))
        {
            UnreadRange? own = _ranges?.GetValueOrDefault(range.Topic);
            own?.Remove();
            FallBehind(range.Feed, range.Reader.Position.Lowest((own ?? range).Reader.Position));
            wake();
        }

        undelivered.OnEnded(old.Key, successor: key);
        if (old.HasGap)
        {
            OnGap();
        }
    }

    /// <summary>Gives up all that it holds, in memory and in the state.</summary>
    public void Clear()
    {
        Array.ForEach(Ranges, range => range.Remove());
        Array.ForEach([.. _retained?.Keys ?? Enumerable.Empty<string>()], EndRetained);
        foreach (Outgoing outgoing in Queued)
        {
            outgoing.OnDone();
        }

        _waiting.Clear();
        (_ranges, _returned, _bytes) = (null, null, 0);
        undelivered.OnEnded(key);
        if (IsSaved && HasGap)
        {
            state.Delete(GapKind, key);
        }
    }

    private void Add(Outgoing outgoing)
    {
        outgoing.OnQueued();
        Enqueue(outgoing);
    }

    private void Enqueue(Outgoing outgoing)
    {
        _waiting.Enqueue(outgoing);
        Count(outgoing);
    }

    private void Count(Outgoing outgoing)
    {
        _bytes += outgoing.Entry.Bytes;
        if (outgoing.Entry.Envelope.Expires is { } end && !(_sweepAt < end))
        {
            _sweepAt = end;
        }
    }

    /// <summary>
    /// Gives up a message that is purged, or has expired before it was first sent, and returns true for any other.
    /// </summary>
    private bool IsKept(Outgoing outgoing)
    {
        if (outgoing.Entry is { Name: not null, IsPurged: false }
            && (outgoing.PacketId != 0 || !outgoing.Entry.IsHidden(time)))
        {
            return true;
        }

        if (outgoing.Entry is { Name: { } name, IsPurged: false })
        {
            monitoring.OnExpired(name, key);
        }

        outgoing.OnDone();
        return false;
    }

    /// <summary>Adds one message from the retained ones or from an unread range, if there is room.</summary>
    private void Refill()
    {
        int before = _waiting.Count;
        for (int steps = 0, idle = 0; _waiting.Count == before && _bytes < Allowance; steps++)
        {
            if (steps == StepsPerCall)
            {
                wake();
                return;
            }

            if (IsRetainedDue)
            {
                StepRetained();
            }
            else if (_ranges is not null && idle < Math.Min(_ranges.Count, RangesAtOnce))
            {
                idle = Step(_ranges.GetAt(_nextRange = (_nextRange + 1) % Math.Min(_ranges.Count, RangesAtOnce)).Value) ? 0 : idle + 1;
            }
            else
            {
                return;
            }
        }
    }

    /// <summary>Returns false if the range has nothing for now.</summary>
    private bool Step(UnreadRange range)
    {
        Entry? entry = range.Reader.TryRead();
        if (range.HasGap || (entry is null && range.Reader.IsAtHead))
        {
            _ranges!.Remove(range.Topic);
            range.Remove();
            if (range.HasGap)
            {
                OnGap();
            }

            return true;
        }

        if (entry is null)
        {
            return false;
        }

        range.OnChanged();
        if (router.Select(this, entry, range) is { } outgoing)
        {
            AddRetainedBefore(entry);
            Add(outgoing);
        }

        if (_ranges!.Count > RangesAtOnce && ++range.Steps >= StepsPerRound)
        {
            range.Steps = 0;
            range.Reader.Stop();
            _ranges.Remove(range.Topic);
            _ranges.Add(range.Topic, range);
        }

        return true;
    }

    private void StepRetained()
    {
        RetainedRun run = _retained!.GetAt(0).Value;
        if (!run.TryTake(out Outgoing? outgoing))
        {
            EndRetained(run.Filter.Text);
        }
        else if (outgoing is not null)
        {
            Add(outgoing);
        }
    }

    private void AddRetainedBefore(Entry entry)
    {
        foreach (Filter filter in _retained?.Count > 0 ? router.Matching(this, entry) : [])
        {
            if (_retained!.GetValueOrDefault(filter.Text)?.TakeBefore(entry) is { } earlier)
            {
                Add(earlier);
            }
        }
    }

    private void EndRetained(string filter)
    {
        if (_retained is not null && _retained.Remove(filter, out RetainedRun? run))
        {
            run.Remove();
        }
    }
}
