using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Bft.Node;
using Bft.Protocol.Bodies;
using Bft.Protocol.Certifying;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>What a Byzantine witness tells the auditor: lies in every field of a listing, a list of tips and a selection.</summary>
internal sealed class ReaderLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int FirstEntity = 384; // above the other entities of the stream
    private const int ListingPpm = 700_000;
    private const int TipsPpm = 400_000;
    private const int SelectionPpm = 800_000; // high, because a reader leaves a witness after its first lie

    /// <summary>The calls for tips on which it has decided whether to lie, with the false list if it does.</summary>
    private readonly ConditionalWeakTable<Connection, StrongBox<TipList?>> _lists = [];

    /// <summary>Sends a false listing. Returns false if it tells the truth this time.</summary>
    public bool TryLie(Connection call, QueryFrame query, IReadOnlyList<ListingFrame> truth)
    {
        if (!Decide(call, ListingPpm, "a listing", out Lot lot))
        {
            return false;
        }

        List<StreamFigures> streams = [];
        foreach (StreamFigures stream in truth.SelectMany(frame => frame.Streams))
        {
            streams.Add(Bend(stream, ref lot));
        }

        List<TopicFigures> topics = [];
        foreach (TopicFigures topic in truth.SelectMany(frame => frame.Topics))
        {
            topics.Add(Bend(topic, ref lot));
        }

        bool isLast = true;
        switch (lot.Below(12))
        {
            case 0:
                streams.Clear();
                topics.Clear();
                break;
            case 1:
                // One claim said f + 1 times must not count as f + 1 claims.
                (streams, topics) = ([.. streams, .. streams, .. streams], [.. topics, .. topics, .. topics]);
                break;
            case 2 or 3:
                Invent(query, streams, topics, lot.Below(8) == 0, ref lot);
                break;
            case 4:
                cluster.Network.Send(call, witness, new ListingFrame([], [], IsLast: false));
                break;
            case 5:
                isLast = false;
                break;
            default:
                break;
        }

        cluster.Network.Send(call, witness, new ListingFrame(topics, streams, isLast, HasMoreTopics: lot.Below(2) == 0));
        return true;
    }

    /// <summary>Returns a false head, mostly with a valid signature, or null if it tells the truth this time.</summary>
    public ListingFrame[]? BendHead(Connection call, ListingFrame[] truth)
    {
        if (SignedHead.Parse(truth[^1].Head.Span) is not { } head || !Decide(call, ListingPpm, "a head", out Lot lot))
        {
            return null;
        }

        List<HeadEntry> entries = [];
        foreach (HeadEntry entry in truth[..^1].SelectMany(part => HeadEntry.ParseAll(part.HeadEntries.Span, head.Cluster, head.Topic)!))
        {
            StreamHeader invented = new(head.Cluster, witness.Signer.PublicKey, head.Topic, entry.Header.Incarnation);
            Sequence end = Bend(entry.End, ref lot);
            entries.Add(new HeadEntry(
                lot.Below(8) == 0 ? invented : entry.Header, lot.Of([Sequence.Zero, end]), end, lot.Of([entry.Tip, SmallLies.Bent(entry.Tip)])));
        }

        HeadEntry[] list = [.. entries.Where(entry => !entry.End.IsFirst).OrderBy(entry => entry.Id)];
        head = head with
        {
            TimeMs = lot.Of([head.TimeMs, head.TimeMs, 0, 2 * head.TimeMs]),
            PurgedUpTo = lot.Of([head.PurgedUpTo, 0UL, Sequence.MaxValue]),
            PromisedCounter = 0,
            PromisedSeconds = lot.Of([0UL, ulong.MaxValue]),
        };
        head = head.Sign(lot.Below(16) == 0 ? [] : list, lot.Below(16) == 0 ? cluster.Stranger : witness.Signer);
        return [truth[^1] with { HeadEntries = HeadEntry.Encode(list), Head = head.Encode() }];
    }

    /// <summary>Sends something else in place of a subscription's frame. Returns false if the frame is to be sent.</summary>
    public bool TryLie(Connection call, Topic topic, IFrame frame) => call.Kind == ChannelKind.Tips ? TryLieAboutTips(call, topic)
        : frame is BodyFrame body && TryLieInSelection(call, body);

    private static long Bend(long value, ref Lot lot) =>
        lot.Of([value, value, 0, value + 1, (2 * value) + 1000, int.MaxValue, long.MaxValue - 1, long.MaxValue]);

    private static Sequence Bend(Sequence value, ref Lot lot) =>
        lot.Of([value, Sequence.Zero, SmallLies.Moved(value, ref lot), new Sequence(value.Value + 1000), new Sequence(Sequence.MaxValue)]);

    private static TopicFigures Bend(TopicFigures topic, ref Lot lot) => new(
        lot.Below(6) == 0 ? new Topic(topic.Topic.Name + "0") : topic.Topic, Bend(topic.Publishers, ref lot), Bend(topic.Streams, ref lot),
        Bend(topic.Messages, ref lot), Bend(topic.Bytes, ref lot), Bend(topic.AgeMs, ref lot), lot.Below(2) == 0);

    private StreamFigures Bend(StreamFigures stream, ref Lot lot)
    {
        // A start above the end makes the whole frame malformed, so it is rare.
        (Sequence start, Sequence end) = (Bend(stream.Start, ref lot), Bend(stream.End, ref lot));
        return new StreamFigures(
            lot.Below(10) == 0 ? new StreamId(SmallLies.Bent(stream.Stream.Digest)) : stream.Stream,
            lot.Below(10) == 0 ? witness.Signer.PublicKey : stream.Publisher,
            start, start > end && lot.Below(20) > 0 ? start : end,
            Bend(stream.Messages, ref lot), Bend(stream.FirstAge, ref lot), Bend(stream.LastAge, ref lot), lot.Below(2) == 0);
    }

    /// <summary>Adds the streams of other topics and invented entries: a few, or as many as a limit allows, or one more.</summary>
    private void Invent(QueryFrame query, List<StreamFigures> streams, List<TopicFigures> topics, bool isLarge, ref Lot lot)
    {
        streams.AddRange(witness.Store.Streams.Where(log => log.Header.Topic != query.Topic && query.Topic is not null)
            .Select(log => new StreamFigures(log.Header.Id, log.Header.Publisher, Sequence.Zero, log.End, 1, 0, 0, IsEstimate: false)));
        int limit = query.Topic is not null ? FrameLimits.ListingEntriesMax : lot.Of([query.Limit, FrameLimits.ListingTopicsMax]);
        for (int i = streams.Count + topics.Count, count = isLarge ? limit + lot.Below(2) : i + 1; i < count; i++)
        {
            if (query.Topic is null)
            {
                topics.Insert(0, new TopicFigures(new Topic($"{lot.Of(["a", query.After, "z"])}-{i}"), 1, 1, 1, 1, 1, IsEstimate: false));
            }
            else
            {
                StreamId invented = new(Crypto.Sha256.Hash(BitConverter.GetBytes(i)));
                streams.Add(new StreamFigures(invented, witness.Signer.PublicKey, Sequence.Zero, new Sequence(9), 9, 0, 0, IsEstimate: false));
            }
        }
    }

    /// <summary>Tells a whole false list with a fitting digest. Its certificates are genuine, and it need not store their batches.</summary>
    private bool TryLieAboutTips(Connection call, Topic topic)
    {
        if (!_lists.TryGetValue(call, out StrongBox<TipList?>? told))
        {
            _lists.Add(call, told = new StrongBox<TipList?>(Decide(call, TipsPpm, "a list of tips", out Lot lot) ? new TipList() : null));
            foreach (QuorumCertificate tip in told.Value is null ? [] : FalseTips(topic, ref lot))
            {
                told.Value!.Set(tip.Batch);
                cluster.Network.Send(call, witness, new TipFrame(tip.Bytes));
            }
        }

        if (told.Value is { } list)
        {
            cluster.Network.Send(call, witness, new HeartbeatFrame(list.ToDigest()));
        }

        return told.Value is not null;
    }

    /// <summary>Nothing, or the highest tips that anybody has: of this topic, of all topics, or above slots that are never certified.</summary>
    private QuorumCertificate[] FalseTips(Topic topic, ref Lot lot)
    {
        int kind = lot.Below(4);
        IEnumerable<QuorumCertificate> stored = cluster.Witnesses.Where(other => other.IsUp && other.IsByzantine)
            .SelectMany(other => other.Store.Streams).Where(log => kind == 2 || log.Header.Topic == topic)
            .Select(TipOf).OfType<QuorumCertificate>();
        return kind == 0 ? [] :
        [
            .. stored.Concat(kind == 1 ? [] : cluster.Conspiracy.Certificates)
                .GroupBy(tip => tip.Batch.Stream).Select(tips => tips.MaxBy(tip => tip.Batch.Sequence)!),
        ];

        static QuorumCertificate? TipOf(StreamLog log) => log.TryReadTip(out VerifiedCertificate? tip) ? tip.Certificate : null;
    }

    private bool TryLieInSelection(Connection call, BodyFrame body)
    {
        if (!body.IsSelection || !Decide(call, SelectionPpm, "a selection", out Lot lot))
        {
            return false;
        }

        // Each part is a length, that many bytes, and a path. The first part is the table.
        List<byte[]> parts = [];
        for (ReadOnlySpan<byte> rest = body.Body.Span; !rest.IsEmpty; rest = rest[parts[^1].Length..])
        {
            int pathAt = 4 + BinaryPrimitives.ReadInt32LittleEndian(rest);
            parts.Add(rest[..(pathAt + 1 + (rest[pathAt] * Crypto.Digest.Length))].ToArray());
        }

        bool isSelection = lot.Below(12) > 0;
        if (isSelection)
        {
            Bend(parts, body.Slot, ref lot);
        }

        cluster.Network.Send(call, witness, new BodyFrame(body.Slot, parts.SelectMany(part => part).ToArray()) { IsSelection = isSelection });
        return true;
    }

    private void Bend(List<byte[]> parts, Slot slot, ref Lot lot)
    {
        int at = lot.Below(parts.Count);
        byte[] part = parts[at];
        int length = BinaryPrimitives.ReadInt32LittleEndian(part);
        switch (lot.Below(14))
        {
            case 0 or 1 or > 10:
                parts.RemoveAt(parts.Count - 1);
                break;
            case 2:
                parts.RemoveAt(at);
                break;
            case 3:
                parts.Insert(lot.Below(parts.Count + 1), part);
                break;
            case 4:
                parts.Reverse(1, parts.Count - 1);
                break;
            case 5:
                part[4 + lot.Below(length)] ^= (byte)(1 << lot.Below(8));
                break;
            case 6:
                part[^1] ^= 1;
                break;
            case 7:
                BinaryPrimitives.WriteInt32LittleEndian(part, lot.Of([0, length - 1, length + 1, int.MaxValue, -1]));
                break;
            case 8:
                int digests = lot.Of([0, part[4 + length] + 1, Protocol.FormatLimits.BodyPathMax, Protocol.FormatLimits.BodyPathMax + 1, byte.MaxValue]);
                parts[at] = [.. part.AsSpan(0, 4 + length), (byte)digests, .. new byte[digests * Crypto.Digest.Length]];
                break;
            case 9:
                parts.Add(new byte[lot.Of([1, cluster.Plan.BatchBytesMax - parts.Sum(one => one.Length), cluster.Plan.BatchBytesMax + 1])]);
                break;
            default:
                SelectOther(parts, slot, ref lot);
                break;
        }
    }

    /// <summary>Replaces the parts with a genuine selection for another filter, of this batch or the one before.</summary>
    private void SelectOther(List<byte[]> parts, Slot slot, ref Lot lot)
    {
        Sequence sequence = lot.Below(2) == 0 && !slot.Sequence.IsFirst ? slot.Sequence.Preceding : slot.Sequence;
        if (witness.Store.TryFind(slot.Stream, out StreamLog? log) && sequence >= log.Floor && !cluster.Plan.HasRetention && cluster.Plan.LocalBytes == 0
            && BatchStatement.TryParse(cluster.Cluster, log.ReadStatement(sequence).Bytes.Span, out BatchStatement? statement, out _))
        {
            byte[] body = new byte[log.BodyLength(sequence)];
            log.ReadBody(sequence, body);
            parts.Clear();
            parts.Add(BodySelection.TryEncode(
                body, statement.Body.MessageCount, cluster.Committee.Limits, new SubjectFilter(lot.Of(["none", "fx/eur", "orders"]))) ?? body);
        }
    }

    private bool Decide(Connection call, int ppm, string what, out Lot lot)
    {
        if (!cluster.Simulation.Choices.Fault(ChoiceStream.Adversary, FirstEntity + witness.Id, ppm, out lot))
        {
            return false;
        }

        cluster.Simulation.Choices.Record(lot.Id, $"{witness.Name} lies in {what}");
        cluster.Simulation.Note(TraceKind.Attack, witness.Id, $"lies in {what}", call.Client.Id);
        return true;
    }
}
