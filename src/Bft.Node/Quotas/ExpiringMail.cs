using System.Buffers.Text;
using Bft.Protocol;
using Bft.Protocol.Bodies;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>M1: finds the mail that its recipient no longer needs although it has not reported it.</summary>
/// <remarks>
/// Only the first needed batch of a stream matters, because a position is one number. That batch is read once, and again
/// when it should have expired. Time is its age at this witness, so no wall clock takes part. It runs on the core's thread.
/// </remarks>
internal sealed class ExpiringMail(WitnessJournal journal)
{
    /// <summary>What one round may read. A batch and a message count for a little more than their bytes.</summary>
    private const int RoundBytes = 2 << 20, BatchBytes = 1024, MessageBytes = 64;

    private const long Never = long.MaxValue;
    private const long UnreadablePauseMs = 600_000;

    private Dictionary<StreamLog, (Sequence Slot, long DueMs)> _waiting = []; // bound: the streams with unread mail
    private long _bytesLeft;
    private int _rounds;

    /// <summary>When the next round can find something, by the journal's clock.</summary>
    public long DueMs { get; private set; } = Never;

    /// <summary>Returns the streams in which some mail is no longer needed, each with the first slot that is.</summary>
    /// <param name="streams">All streams of the mailboxes, each with the first slot that was needed so far.</param>
    /// <param name="limits">The cluster's.</param>
    public List<(StreamLog Log, Sequence Needed)> Round((StreamLog Log, Sequence Needed)[] streams, ClusterLimits limits)
    {
        List<(StreamLog, Sequence)> passed = [];
        Dictionary<StreamLog, (Sequence Slot, long DueMs)> waiting = [];
        _bytesLeft = RoundBytes;
        DueMs = Never;

        // Each round begins at another stream, so that one busy sender does not use up all rounds.
        int first = (_rounds++ & int.MaxValue) % Math.Max(1, streams.Length);
        foreach ((StreamLog log, Sequence needed) in streams.Skip(first).Concat(streams.Take(first)))
        {
            Sequence start = log.NextBody(needed);
            Sequence slot = start;
            for (; slot < log.End; slot = log.NextBody(slot.Following))
            {
                long dueMs = DueMsOf(log, slot, limits);
                if (dueMs > journal.ClockMs)
                {
                    waiting[log] = (slot, dueMs);
                    DueMs = Math.Min(DueMs, dueMs);
                    break;
                }
            }

            if (slot > start)
            {
                passed.Add((log, slot));
            }
        }

        _waiting = waiting;
        return passed;
    }

    /// <summary>Returns for how long after its sending a message is needed.</summary>
    /// <remarks>A request is not kept beyond the mailbox's retention, because its sender waits and learns the outcome.</remarks>
    private static long LifetimeMsOf(in Message mail)
    {
        if (!Utf8Parser.TryParse(ValueOf(mail, "bft-time"), out long sent, out _)
            || !Utf8Parser.TryParse(ValueOf(mail, "bft-expires"), out long expires, out _) || sent < 0)
        {
#if PLANTED
            if (Crypto.Planted.Is("lasting-mail-expires"))
            {
                return 0;
            }
#endif
            return Never;
        }

        return ValueOf(mail, "bft-type").SequenceEqual("request"u8) || expires < sent ? 0 : expires - sent;
    }

    private static ReadOnlySpan<byte> ValueOf(in Message mail, string header) =>
        (mail.Headers ?? []).FirstOrDefault(one => one.Name == header).Value.Span;

    /// <summary>Returns when a batch is no longer needed, or when to look at it again.</summary>
    private long DueMsOf(StreamLog log, Sequence slot, ClusterLimits limits)
    {
        if (_waiting.TryGetValue(log, out (Sequence Slot, long DueMs) known) && known.Slot == slot && known.DueMs > journal.ClockMs)
        {
            return known.DueMs;
        }

        if (_bytesLeft <= 0)
        {
            return journal.ClockMs + 1;
        }

        _bytesLeft -= BatchBytes + log.BodyLength(slot);
        try
        {
            BodyFrame body = StoredFrames.Body(log, slot);
            using IDisposable? memory = body.BodyOwner;
            DecodedMessage[] mail = StoredMessages.Decode(log, body, limits);
            _bytesLeft -= (long)mail.Length * MessageBytes;
            StoredHistory history = new(log);
            long storedMs = history.StoredAt(history.RangeOf(slot));
            long lifetimeMs = mail.Select(one => LifetimeMsOf(one.Message)).DefaultIfEmpty().Max();

            // A batch can be newer than its stored time by a step of the clock.
            return lifetimeMs == 0 ? 0 : long.CreateSaturating((Int128)storedMs + WitnessJournal.ClockStep + lifetimeMs);
        }
        catch (StoreDamageException)
        {
            // The batch is being repaired, or is in the object store. It stays needed.
            return journal.ClockMs + UnreadablePauseMs;
        }
    }
}
