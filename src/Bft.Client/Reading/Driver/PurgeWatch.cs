using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>X6: what a receiver has found out about a purge of its topic.</summary>
/// <param name="Counter">The topic is purged up to this incarnation counter.</param>
/// <param name="Streams">Streams that are gone.</param>
/// <param name="IsNews">Whether the reader may have missed messages, and has not been told of this purge before.</param>
internal sealed record Purge(ulong Counter, IReadOnlyList<StreamId> Streams, bool IsNews);

/// <summary>
/// X6: finds the streams that a purge has deleted. A cursor has only their ids, so the witnesses are asked. At least f
/// + 1 correct ones know each certified stream, so one that n − f do not know is gone. B6: without a purge, a restore has lost it.
/// </summary>
internal sealed class PurgeWatch
{
    /// <summary>The watched witnesses get this long to list their streams, which saves most questions.</summary>
    private const long FirstQuestionMs = 100;

    private const long AgainMs = 1000;

    private readonly ReaderSetup _setup;
    private readonly CursorStore? _cursor;
    private readonly Action<Purge>? _onPurged;
    private readonly StreamId[] _ends; // the streams of the reader's end
    private readonly StreamId[] _awaited; // the streams in which the reader has an end or a lease
    private readonly PurgeReports _counters = new();
    private readonly PurgeReports _lists = new(); // the counter with which each witness began its list of tips
    private readonly Queue<StreamId> _doubtful = new(); // bound: the streams of the cursor and of the end
    private readonly OrderedDictionary<StreamId, Tally> _asked = []; // bound: PurgeFrame.StreamsMax
    private WitnessSet _answered;
    private ulong _applied;
    private ulong _reported; // the last purge of which the reader was told
    private bool _wasReading; // before the purge, even if it has no position in a purged stream
    private ulong _question;
    private long? _dueMs;
    private long _rounds;
    private int _waits; // for the last f answers

    /// <param name="setup">The reader's.</param>
    /// <param name="cursor">Knows the last purge that the reader has seen.</param>
    /// <param name="known">A counter that a search for the end has found.</param>
    /// <param name="onPurged">Hears of the streams that are gone.</param>
    public PurgeWatch(ReaderSetup setup, CursorStore? cursor, ulong known, Action<Purge>? onPurged)
        : this(setup, cursor, onPurged, seen: cursor?.PurgedUpTo ?? 0)
    {
        Counter = Math.Max(Counter, known);
        _reported = Seen;
        _wasReading = cursor is { IsNew: false };
    }

    private PurgeWatch(ReaderSetup setup, CursorStore? cursor, Action<Purge>? onPurged, ulong seen)
    {
        _setup = setup;
        _cursor = cursor;
        _onPurged = onPurged;
        _ends = [.. setup.Options.Until?.Positions.Keys ?? []];
        _awaited = [.. (setup.Options.Until ?? setup.Options.KnownEnd)?.Positions.Keys ?? [], .. cursor?.FoundStreams ?? []];
        Seen = seen;

        // B6: a restore may have lost the purge, so the witnesses must show it again.
        Counter = seen < setup.Committee.EraStart ? 0 : seen;
    }

    /// <summary>The highest counter that a correct witness has purged, or 0.</summary>
    public ulong Counter { get; private set; }

    /// <summary>The highest counter that the reader had seen before it began with this Committee.</summary>
    public ulong Seen { get; }

    /// <summary>
    /// Whether a reader that has reached its end may stop. It waits a little for the answers about its positions
    /// outside that end.
    /// </summary>
    public bool IsSettled => _applied == Counter && (_rounds > 2 || !_doubtful.Concat(_asked.Keys).Except(_ends).Any());

    public bool IsIdle => _applied == Counter && _asked.Count + _doubtful.Count == 0;

    private Committee Committee => _setup.Committee;

    public PurgeWatch MoveTo(ReaderSetup next, Action<Purge>? onPurged) =>
        new(next, _cursor, onPurged, seen: Math.Max(Seen, Counter)) { _reported = _reported, _wasReading = _wasReading };

    /// <summary>Takes what a frame of an open call says about a purge.</summary>
    public void OnFrame(ReaderCalls calls, in ReceivedFrame received)
    {
        if (received.Frame is not (PurgeFrame or EndFrame) || calls.LinkOf(received.From, received.Channel) is null)
        {
            return;
        }

        _wasReading |= received.Frame is EndFrame { Reason: EndReason.Purged };
        if (received.Frame is PurgeFrame purge && purge.Topic == _setup.Topic)
        {
            OnCounter(received.From, purge.Counter, beginsList: received.Channel == SubscriptionChannel.Tips);
        }
    }

    /// <summary>A witness says up to which counter it has purged the topic.</summary>
    public void OnCounter(WitnessIndex from, ulong counter, bool beginsList)
    {
        _counters.Set(from, counter);
        if (beginsList)
        {
            _lists.Set(from, counter);
        }

        Counter = Math.Max(Counter, _counters.BelievedBy(Committee));
    }

    /// <summary>Tells the role of a higher counter.</summary>
    public void Apply(ReceiverRole role, long nowMs, ReceiverEffects effects)
    {
        if (_applied == Counter)
        {
            return;
        }

        (_applied, _dueMs) = (Counter, nowMs + FirstQuestionMs);
        Report(role.OnPurged(Counter, effects));
        _asked.Clear();
        _doubtful.Clear();
        foreach (StreamId stream in role.StreamsToCheck(all: true).Union(_awaited))
        {
            _doubtful.Enqueue(stream);
        }
    }

    public void OnAnswer(WitnessIndex from, PurgeFrame answer, ReceiverRole role, ReceiverEffects effects)
    {
        // A stream that a later purge has deleted could still be delivered here, so its position must stay.
        if (answer.Question != _question || answer.Counter > Counter || _answered.Contains(from))
        {
            return;
        }

        _answered = _answered.With(from);
        HashSet<StreamId> unknown = [.. answer.Streams];
        foreach ((StreamId stream, Tally votes) in _asked)
        {
            votes.Unknown += unknown.Contains(stream) ? 1 : 0;
            votes.Known += !unknown.Contains(stream) && answer.Counter == Counter ? 1 : 0;
        }

        int needed = Committee.Size.Responsive;
#if PLANTED
        needed = Crypto.Planted.Is("cursor-shrinks-on-one-word") ? 1 : needed;
#endif
        KeyValuePair<StreamId, Tally>[] gone = [.. _asked.Where(one => one.Value.Unknown >= needed)];
        if (Counter > 0)
        {
            role.OnGone(gone.Select(one => one.Key), effects);
        }
        else
        {
            foreach ((StreamId stream, _) in gone)
            {
                role.OnLost(stream, effects);
            }
        }

        if (gone.Where(one => one.Value.IsDoubtful).Select(one => one.Key).ToArray() is [_, ..] lost)
        {
            Report(lost);
        }

        foreach ((StreamId stream, _) in gone.Concat(_asked.Where(one => one.Value.Known >= Committee.Size.OneCorrect)).ToArray())
        {
            _asked.Remove(stream);
        }

        _dueMs = _asked.Count == 0 && _doubtful.Count > 0 ? 0 : _dueMs;
    }

    public void OnTick(ReceiverRole role, long nowMs)
    {
        _dueMs ??= nowMs + AgainMs;
        if ((Counter == 0 && Committee.Restores is []) || nowMs < _dueMs)
        {
            return;
        }

        _dueMs = nowMs + AgainMs;
        _rounds++;
        if (_asked.Count == 0 || (_answered.Count >= Committee.Size.Responsive && ++_waits > 2))
        {
            BeginQuestion(role);
        }

        foreach (WitnessIndex witness in _asked.Count == 0 ? [] : Committee.Members.Where(member => !_answered.Contains(member)))
        {
            _setup.Outputs.HandOver(witness, [new PurgeFrame(_setup.Topic, 0) { Streams = [.. _asked.Keys], Question = _question }]);
        }
    }

    private void BeginQuestion(ReceiverRole role)
    {
        foreach ((StreamId undecided, _) in _asked.Where(one => one.Value.IsDoubtful))
        {
            _doubtful.Enqueue(undecided);
        }

        _asked.Clear();
        (_question, _answered, _waits) = (_question + 1, WitnessSet.Empty, 0);
        while (_asked.Count < PurgeFrame.StreamsMax && _doubtful.TryDequeue(out StreamId stream))
        {
            _ = IsAlive(stream) || _asked.TryAdd(stream, new Tally { IsDoubtful = true });
        }

        // A witness that has not purged yet may show a purged stream at any time.
        foreach (StreamId stream in role.StreamsToCheck(all: false).Where(one => !IsAlive(one))
            .Take(PurgeFrame.StreamsMax - _asked.Count))
        {
            _asked.TryAdd(stream, new Tally());
        }

        bool IsAlive(StreamId stream) => role.IsNamed(stream)
            || Committee.Members.Count(witness =>
                _lists.Of(witness) >= Counter && role.IsListedBy(witness, stream)) >= Committee.Size.OneCorrect;
    }

    private void Report(StreamId[] gone)
    {
        bool isNews = _reported < Counter && (_wasReading || gone.Length > 0);
        if (isNews)
        {
            _reported = Counter;
        }

        _onPurged?.Invoke(new Purge(Counter, gone, isNews));
    }

    private sealed class Tally
    {
        /// <summary>Whether the reader had a position or an end in the stream when it learned of the purge.</summary>
        public bool IsDoubtful { get; init; }

        public int Known { get; set; }

        public int Unknown { get; set; }
    }
}
