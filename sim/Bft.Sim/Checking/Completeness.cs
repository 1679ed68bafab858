using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What the auditor asked for, and the positions that the client made of it.</summary>
internal sealed record Reading(Cursor Start, Cursor End, IReadOnlyList<string>? Subjects)
{
    public int? Tail { get; init; }

    /// <summary>In virtual time.</summary>
    public long? Since { get; init; }
}

/// <summary>
/// R8, R9: a reader gets exactly the matching messages between its start and its end. A start by time or tail omits
/// nothing, and an end is neither invented nor short without a warning. The auditor reports one audit at a time.
/// </summary>
internal sealed partial class Completeness : Checker
{
    private readonly List<UnconfirmedTip> _warned = [];
    private readonly List<(StreamId Stream, ulong First, ulong Floor)> _deleted = [];
    private readonly SortedDictionary<(StreamId Stream, int Witness), ulong> _endsAtBegin = [];
    private readonly SortedDictionary<(StreamId Stream, int Witness), ulong> _shown = [];
    private readonly SortedSet<int> _listed = [];
    private readonly SortedDictionary<StreamId, ulong> _next = [];
    private Dictionary<StreamId, ulong>? _due;
    private Reading? _reading;

    public override string Name => "completeness";

    public override bool HoldsBeyondModel => false;

    public override bool IsSettled => !IsActive || IsDone || Facts.IsBeyondModel;

    public int Auditor { get; set; }

    /// <summary>The auditor has finished the audits that it began after the healing.</summary>
    public bool IsDone { get; set; }

    /// <summary>The topic of the present audit.</summary>
    public Topic Topic { get; private set; }

    private bool IsActive => Facts.Plan.AuditEveryMilliseconds > 0;

    private TopicHistory History => field ??= new TopicHistory(Facts);

    private IEnumerable<StreamHistory> Streams => History.Streams.Where(stream => stream.Header!.Topic == Topic);

    public override void OnRecord(int witness, WitnessRecord record)
    {
        if (IsActive)
        {
            History.OnRecord(record);
        }
    }

    public override void OnStored(int witness, StoredTip tip)
    {
        if (IsActive)
        {
            History.OnStored(witness, tip);
        }
    }

    public override void OnEnd()
    {
        if (!IsSettled)
        {
            Fail($"{NameOf(Auditor)} could not list or read '{Topic}' to its end, although the core has healed.", Auditor);
        }
    }

    public void OnBegin(Topic topic)
    {
        (Topic, _reading, _due) = (topic, null, null);
        _warned.Clear();
        _deleted.Clear();
        _endsAtBegin.Clear();
        OnSearch();
        foreach (StreamHistory stream in History.Streams)
        {
            foreach ((int witness, ulong end) in stream.Ends)
            {
                _endsAtBegin[(stream.Id, witness)] = end;
            }
        }
    }

    /// <summary>Positions somewhere in what is stored of the topic, as an earlier reader may have saved them.</summary>
    public Cursor SomePositions(ref Lot lot)
    {
        Cursor cursor = new(Topic);
        foreach (StreamHistory stream in Streams)
        {
            cursor.Set(stream.Id, new CursorPosition(new Sequence((ulong)lot.Between(0, (long)stream.End))));
        }

        return cursor;
    }

    /// <summary>The auditor begins to ask a committee for its tips.</summary>
    public void OnSearch()
    {
        _shown.Clear();
        _listed.Clear();
    }

    /// <summary>A frame on a call for tips. Whatever comes before n − f lists are complete must be heeded.</summary>
    public void OnListed(int witness, IFrame frame)
    {
        if (_listed.Count >= Facts.MembersFor(Auditor).Responsive)
        {
            return;
        }

        if (frame is HeartbeatFrame)
        {
            _listed.Add(witness);
        }
        else if (frame is TipFrame tip && Facts.Sightings.Certificate(tip.Certificate.Span) is { Batch: var batch } && !_listed.Contains(witness)
            && !_shown.TryAdd((batch.Stream, witness), batch.Sequence.Value + 1))
        {
            // A witness that shows a stream again has been through its whole list.
            _listed.Add(witness);
        }
    }

    /// <summary>What the end must reach is fixed now, because the committee may change before the audit is over.</summary>
    public void OnSearched() => _due = DueEnds();

    public void OnWarned(IEnumerable<UnconfirmedTip> tips) => _warned.AddRange(tips);

    public void OnDeleted(StreamId stream, ulong first, ulong floor) => _deleted.Add((stream, first, floor));

    /// <summary>The auditor begins to read. It is told again what retention has deleted.</summary>
    public void OnRead() => _deleted.Clear();

    public void OnResolved(Reading reading, IReadOnlyList<UnconfirmedTip> told)
    {
        _reading = reading;
        _next.Clear();
        if (!told.SequenceEqual(_warned))
        {
            Fail($"The subscription of {NameOf(Auditor)} names {told.Count} unconfirmed tips, and its notices name {_warned.Count}.", Auditor);
        }

        CheckEnd(reading.End.Positions.ToDictionary(stream => stream.Key, stream => stream.Value.Next.Value));
        if (reading.Since is { } since)
        {
            CheckSince(reading.Start, since);
        }

        if (reading.Tail is { } tail)
        {
            CheckTail(reading, tail);
        }
    }

    /// <summary>The application got these positions of a batch, with their fingerprints.</summary>
    public void OnMessages(BatchRef batch, IReadOnlyList<(int Position, ulong? Fingerprint)> messages)
    {
        CursorPosition start = _reading!.Start.PositionOf(batch.Stream);
        ulong slot = batch.Sequence.Value;
        if (History.Find(batch.Stream) is not { } stream || stream.Digests.GetValueOrDefault(slot) != batch.Digest
            || slot != NextOf(batch.Stream) || batch.Sequence >= _reading.End.PositionOf(batch.Stream).Next)
        {
            Fail($"{NameOf(Auditor)} got {batch}, which is not the next batch before its end.", Auditor);
            return;
        }

        _next[batch.Stream] = slot + 1;
        int first = batch.Sequence == start.Next ? start.MessagesTaken : 0;
#if PLANTED
        first += Crypto.Planted.Is("canary-completeness") ? 1 : 0;
#endif
        (int Position, ulong?)[] due = [.. History.MessagesAt(stream, slot, _reading.Subjects).Where(message => message.Position >= first)];
        if (!due.SequenceEqual(messages))
        {
            Fail(
                $"{NameOf(Auditor)} got the messages [{string.Join(' ', messages.Select(message => message.Position))}] of {batch}. "
                + $"It should have got [{string.Join(' ', due.Select(message => message.Position))}], with their own contents.",
                Auditor);
        }
    }

    public void OnReadToEnd()
    {
        foreach (StreamHistory stream in Streams.Where(stream => NextOf(stream.Id) < _reading!.End.PositionOf(stream.Id).Next.Value))
        {
            if (!IsLinkedBeyondEnd(stream, _reading!.Start))
            {
                Fail($"{NameOf(Auditor)} stopped reading at slot {NextOf(stream.Id)} of {stream.Id}, before its end.", Auditor);
            }
        }
    }

    /// <summary>The slot that the reader must get next, unless it was told that retention has deleted it.</summary>
    private ulong NextOf(StreamId stream)
    {
        ulong next = _next.TryGetValue(stream, out ulong after) ? after : _reading!.Start.PositionOf(stream).Next.Value;
        while (IsDeleted(stream, next))
        {
            next++;
        }

        return next;
    }

    private bool IsDeleted(StreamId stream, ulong slot) => _deleted.Exists(gap => gap.Stream == stream && gap.First <= slot && slot < gap.Floor);

    /// <summary>R2 forbids a stream whose link leads beyond the end. <see cref="CheckEnd"/> judges that end.</summary>
    private bool IsLinkedBeyondEnd(StreamHistory stream, Cursor start) =>
        start.PositionOf(stream.Id).Next.IsFirst && History.StatementAt(stream, 0)?.Link is { } link && start.PositionOf(link.Stream).Next <= link.Sequence
        && (_reading!.End.PositionOf(link.Stream).Next <= link.Sequence || (History.Find(link.Stream) is { } target && IsLinkedBeyondEnd(target, start)));

    /// <summary>The end that so many correct members had reached when the audit began.</summary>
    private ulong EndAtBegin(StreamHistory stream, int witnesses) => Facts.MembersFor(Auditor).Members.Where(Facts.IsCorrect)
        .Select(member => _endsAtBegin.GetValueOrDefault((stream.Id, member))).OrderDescending().ElementAtOrDefault(witnesses - 1);

    /// <summary>One of any f + 1 correct witnesses is among the n − f that answer, and what a correct one has shown counts too.</summary>
    private Dictionary<StreamId, ulong> DueEnds() => Streams.ToDictionary(
        stream => stream.Id,
        stream => _listed.Where(Facts.IsCorrect).Select(witness => _shown.GetValueOrDefault((stream.Id, witness)))
            .Append(EndAtBegin(stream, Facts.MembersFor(Auditor).FaultyMax + 1)).Max());

    private void CheckEnd(Dictionary<StreamId, ulong> ends)
    {
        foreach ((StreamId id, ulong end) in ends.Where(end =>
            !(History.Find(end.Key) is { } stream && stream.Header!.Topic == Topic && end.Value <= stream.End)))
        {
            Fail($"{NameOf(Auditor)} takes slot {end} of {id} for an end of '{Topic}', but no correct witness stores so much there.", Auditor);
        }

        foreach ((StreamId id, ulong due) in _due ?? DueEnds())
        {
            ulong end = ends.GetValueOrDefault(id);
            if (end < due && !_warned.Exists(tip => tip.Stream == id && tip.Last.Value + 1 >= due))
            {
                Fail($"{NameOf(Auditor)} ends {id} before slot {end} without a warning, although correct witnesses store {due} slots.", Auditor);
            }
        }
    }

    private void CheckSince(Cursor start, long since)
    {
        foreach ((StreamId id, CursorPosition position) in start.Positions.Where(stream => !stream.Value.Next.IsFirst))
        {
            int last = (int)Math.Min(position.Next.Value - 1, int.MaxValue);
            if (History.Find(id) is not { } stream || last >= stream.CertifiedAt.Count || stream.CertifiedAt[last] >= since)
            {
                Fail($"{NameOf(Auditor)} starts after slot {last} of {id}, which no witness had stored by the time that it asked for.", Auditor);
            }
        }
    }

    /// <summary>The start must leave exactly so many messages, or fewer only if nothing that matches lies before it.</summary>
    private void CheckTail(Reading reading, int tail)
    {
        (long before, long after) = (0, 0);
        foreach (StreamHistory stream in Streams)
        {
            CursorPosition start = reading.Start.PositionOf(stream.Id);
            bool isLeftOut = IsLinkedBeyondEnd(stream, new Cursor(Topic));
            for (ulong slot = 0; slot < Math.Min(reading.End.PositionOf(stream.Id).Next.Value, stream.End); slot++)
            {
                foreach ((int position, _) in IsDeleted(stream.Id, slot) ? [] : History.MessagesAt(stream, slot, reading.Subjects))
                {
                    bool isAfter = (slot, position).CompareTo((start.Next.Value, start.MessagesTaken)) >= 0;
                    (before, after) = (before + (isAfter || isLeftOut ? 0 : 1), after + (isAfter ? 1 : 0));
                }
            }
        }

        if (after > tail || (after < tail && before > 0))
        {
            Fail($"{NameOf(Auditor)} asked for the last {tail} messages, and starts with {after} ahead of it and {before} behind it.", Auditor);
        }
    }
}
