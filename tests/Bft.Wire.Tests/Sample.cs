using System.Buffers;
using Bft.Crypto;
using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;
using Google.Protobuf;

namespace Bft.Wire.Tests;

/// <summary>A frame, and the same made by hand of the generated classes.</summary>
internal sealed record Sample(string Name, IFrame Frame, int Field, IMessage Content)
{
    private static readonly StreamId Stream = new(new Digest(Bytes(32, 10)));
    private static readonly Slot Slot = new(Stream, new Sequence(300));
    private static readonly byte[] Certificate = Bytes(78 + 98, 20);
    private static readonly byte[] Bundle = Bytes(210, 30);
    private static readonly SignedStatement Statement = new(Bytes(209, 40), new Signature(Bytes(64, 50)));
    private static readonly SignedStatement Longest = new(Bytes(463, 60), new Signature(Bytes(64, 70)));
    private static readonly Topic Topic = new("orders/ä");
    private static readonly PublicKey Key = new(Bytes(32, 80));

    public static IReadOnlyList<Sample> All { get; } =
    [
        new("hello", new HelloFrame(Key, new Signature(Bytes(64, 90))), 1, new V1.Hello { ClientKey = Of(32, 80), Signature = Of(64, 90) }),
        new("challenge", new ChallengeFrame(new Digest(Bytes(32, 1))), 2, new V1.Challenge { Nonce = Of(32, 1) }),
        new(
            "challenge_with_cluster", new ChallengeFrame(new Digest(Bytes(32, 1))) { Cluster = new ClusterId(new Digest(Bytes(32, 2))) }, 2,
            new V1.Challenge { Nonce = Of(32, 1), ClusterId = Of(32, 2) }),
        new("challenge_of_zeros", new ChallengeFrame(default), 2, new V1.Challenge { Nonce = ByteString.CopyFrom(new byte[32]) }),
        new(
            "challenge_with_chain", new ChallengeFrame(new Digest(Bytes(32, 1))) { Epoch = new Epoch(2), Chain = Bytes(5, 3) }, 2,
            new V1.Challenge { Nonce = Of(32, 1), Epoch = 2, Chain = Of(5, 3) }),
        new(
            "hello_with_change", new HelloFrame(Key, new Signature(Bytes(64, 90))) { Epoch = new Epoch(2), NextChange = Bytes(5, 3) }, 1,
            new V1.Hello { ClientKey = Of(32, 80), Signature = Of(64, 90), Epoch = 2, NextChange = Of(5, 3) }),
        new("committee", new CommitteeFrame(Bytes(5, 3)), 24, new V1.CommitteeMessage { Message = Of(5, 3) }),
        new("welcome", WelcomeFrame.Instance, 3, new V1.Welcome()),
        new("batch", new BatchFrame(new SignedBatch(Statement.Bytes, Statement.Signature, Bytes(300, 2))), 4, new V1.Batch { Statement = Of(209, 40), Signature = Of(64, 50), Body = Of(300, 2) }),
        new("batch_without_body", new BatchFrame(new SignedBatch(Longest.Bytes, Longest.Signature, default)), 4, new V1.Batch { Statement = Of(463, 60), Signature = Of(64, 70) }),
        new(
            "batch_with_certificate",
            new BatchFrame(new SignedBatch(Statement.Bytes, Statement.Signature, Bytes(300, 2))) { HandOver = new(Certificate, []) },
            4,
            new V1.Batch { Statement = Of(209, 40), Signature = Of(64, 50), Body = Of(300, 2), Certificate = Of(176, 20) }),
        new(
            "batch_with_deferred_certificate",
            new BatchFrame(new SignedBatch(Statement.Bytes, Statement.Signature, Bytes(300, 2))) { DefersCertificate = true },
            4,
            new V1.Batch { Statement = Of(209, 40), Signature = Of(64, 50), Body = Of(300, 2), DefersCertificate = true }),
        new("certified", new CertifiedFrame(Certificate, [Statement, Longest]), 5, new V1.Certified { Certificate = Of(176, 20), Statements = { Generated(Statement), Generated(Longest) } }),
        new("certified_alone", new CertifiedFrame(Certificate, []), 5, new V1.Certified { Certificate = Of(176, 20) }),
        new("acks", new AcksFrame(Bundle), 6, new V1.Acks { Bundle = Of(210, 30) }),
        new("tip", new TipFrame(Certificate), 7, new V1.Tip { Certificate = Of(176, 20) }),
        new("refusal", new RefusalFrame(Slot, RefusalReason.Conflict, "taken") { Original = Statement, Acks = Bundle, Certificate = Certificate, Live = [Longest, Statement] }, 8, new V1.Refusal
        {
            Stream = Of(32, 10), Sequence = 300, Reason = V1.RefusalReason.Conflict, Original = Generated(Statement), Acks = Of(210, 30), Certificate = Of(176, 20), Text = "taken", Live = { Generated(Longest), Generated(Statement) },
        }),
        new("refusal_bare", new RefusalFrame(new Slot(Stream, Sequence.Zero), RefusalReason.UnknownTopic), 8, new V1.Refusal { Stream = Of(32, 10), Reason = V1.RefusalReason.UnknownTopic }),
        new("body", new BodyFrame(Slot, Bytes(200, 3)), 9, new V1.Body { Stream = Of(32, 10), Sequence = 300, Body_ = Of(200, 3) }),
        new("body_selection", new BodyFrame(Slot, Bytes(20, 3)) { IsSelection = true }, 9, new V1.Body { Stream = Of(32, 10), Sequence = 300, Body_ = Of(20, 3), Selection = true }),
        new("heartbeat", new HeartbeatFrame(), 10, new V1.Heartbeat()),
        new("heartbeat_with_digest", new HeartbeatFrame(new Digest(Bytes(32, 4))), 10, new V1.Heartbeat { TipsDigest = Of(32, 4) }),
        new("heartbeat_with_offenders", new HeartbeatFrame(null, new Digest(Bytes(32, 9))), 10, new V1.Heartbeat { OffendersDigest = Of(32, 9) }),
        new("heartbeat_of_store_wait", new HeartbeatFrame { StoreBytes = 0 }, 10, new V1.Heartbeat { StoreBytes = 0 }),
        new("start", new StartFrame(Topic, StartPosition.Cursor, [Slot, new Slot(new StreamId(new Digest(Bytes(32, 5))), Sequence.Zero)], WithBodies: true), 11, new V1.Start
        {
            Topic = "orders/ä", From = V1.StartPosition.Cursor, Cursors = { new V1.Cursor { Stream = Of(32, 10), Next = 300 }, new V1.Cursor { Stream = Of(32, 5) } }, Bodies = true,
        }),
        new(
            "start_subjects", new StartFrame(Topic, StartPosition.Latest, [], WithBodies: true) { Subjects = new(["a/+", "b/#"]) }, 11,
            new V1.Start { Topic = "orders/ä", From = V1.StartPosition.Latest, Bodies = true, Subjects = { "a/+", "b/#" } }),
        new("start_latest_tips", new StartFrame(Topic, StartPosition.Latest, [], WithBodies: false), 11, new V1.Start { Topic = "orders/ä", From = V1.StartPosition.Latest }),
        new("fetch", new FetchFrame(Stream, new Sequence(1), new Sequence(Sequence.MaxValue), WithBodies: true), 12, new V1.Fetch { Stream = Of(32, 10), From = 1, To = Sequence.MaxValue, Bodies = true }),
        new("fetch_one", new FetchFrame(Stream, new Sequence(1), new Sequence(1), WithBodies: true, new Digest(Bytes(32, 5))), 12, new V1.Fetch { Stream = Of(32, 10), From = 1, To = 1, Bodies = true, Batch = Of(32, 5) }),
        new("fetched", new FetchedFrame(Stream, Sequence.Zero), 13, new V1.Fetched { Stream = Of(32, 10), Highest = 0 }),
        new("fetched_nothing", new FetchedFrame(Stream, null, IsUnknownStream: true), 13, new V1.Fetched { Stream = Of(32, 10), UnknownStream = true }),
        new("floor", new FloorFrame(Slot, Certificate), 14, new V1.Floor { Stream = Of(32, 10), Sequence = 300, Certificate = Of(176, 20) }),
        new("end", new EndFrame(EndReason.SlowConsumer, "1 MiB behind"), 15, new V1.End { Reason = V1.EndReason.SlowConsumer, Text = "1 MiB behind" }),
        new("evidence", new EvidenceFrame(Bytes(150, 6)), 16, new V1.Evidence { Evidence_ = Of(150, 6) }),
        new("recall", new RecallFrame(Bundle), 17, new V1.Recall { Bundle = Of(210, 30) }),
        new("recall_question", new RecallFrame(default, Asks: new Run(0)), 17, new V1.Recall { Asks = 0 }),
        new("recall_answer", new RecallFrame(Bundle, Answers: new Run(ulong.MaxValue)), 17, new V1.Recall { Bundle = Of(210, 30), Answers = ulong.MaxValue }),
        new("recall_of_nothing", new RecallFrame(default), 17, new V1.Recall()),
        new("inquiry", new InquiryFrame(Topic), 18, new V1.Inquiry { Topic = "orders/ä" }),
        new("inquiry_for_offer", new InquiryFrame(Topic) { WantsOffer = true }, 18, new V1.Inquiry { Topic = "orders/ä", WantsOffer = true }),
        new("standing_with_offer", new StandingFrame(Topic, [], []) { Offer = new([Bytes(164, 1)], default) }, 19,
            new V1.Standing { Topic = "orders/ä", Releases = { Of(164, 1) }, InUse = ByteString.CopyFrom(new byte[16]) }),
        new("claim", new ClaimFrame(ClaimStep.Claim, Bytes(164, 1), new Digest(Bytes(32, 2))), 25,
            new V1.Claim { Step = V1.ClaimStep.Claim, Release = Of(164, 1), Nonce = Of(32, 2) }),
        new("grant", new GrantFrame(new Digest(Bytes(32, 2)), true, Bytes(78, 7), null), 26,
            new V1.Grant { Nonce = Of(32, 2), Granted = true, Certificate = Of(78, 7) }),
        new("denial", new GrantFrame(new Digest(Bytes(32, 2)), false, default, new([], new(0x0706050403020100, 0x0f0e0d0c0b0a0908))), 26,
            new V1.Grant { Nonce = Of(32, 2), InUse = Of(16, 0) }),
        new("purge",
            new PurgeFrame(new Topic("orders"), 7) { Streams = [new StreamId(new Digest(Bytes(32, 2)))], Question = 3 }, 27,
            new V1.Purge { Topic = "orders", Counter = 7, Streams = { Of(32, 2) }, Question = 3 }),
        new("closing", new PurgeFrame(new Topic("orders"), 0) { Closed = 9 }, 27, new V1.Purge { Topic = "orders", Closed = 9 }),
        new("lease",
            new DirectoryFrame(new Digest(Bytes(32, 2))) { Step = LeaseStep.Renew, Ticket = 4, Term = 5, MustWait = true }, 28,
            new V1.DirectoryMessage { Digest = Of(32, 2), Step = V1.LeaseStep.Renew, Ticket = 4, Term = 5, MustWait = true }),
        new("directory", new DirectoryFrame(new Digest(Bytes(32, 2)), Bytes(4, 7)), 28,
            new V1.DirectoryMessage { Digest = Of(32, 2), Message = Of(4, 7) }),
        new("standing", new StandingFrame(Topic, [Certificate, Bytes(78, 7)], [Statement, Longest]), 19, new V1.Standing
        {
            Topic = "orders/ä", Certificates = { Of(176, 20), Of(78, 7) }, Originals = { Generated(Statement), Generated(Longest) },
        }),
        new("heartbeat_with_question", new HeartbeatFrame { Question = 7, Directory = Bytes(32, 2) }, 10,
            new V1.Heartbeat { Question = 7, Directory = Of(32, 2) }),
        new("heartbeat_with_answer", new HeartbeatFrame { Question = 0, Answer = 7, Directory = Bytes(40, 2) }, 10,
            new V1.Heartbeat { Question = 0, Answer = 7, Directory = Of(40, 2) }),
        new("query_head", new QueryFrame { Topic = Topic, HeadNonce = new Digest(Bytes(32, 2)), HeadStream = Stream }, 22,
            new V1.Query { Topic = "orders/ä", HeadNonce = Of(32, 2), HeadStream = Of(32, 10) }),
        new("listing_with_head", new ListingFrame([], [], IsLast: true) { Head = Bytes(4, 7), HeadEntries = Bytes(96, 2) }, 23,
            new V1.Listing { Last = true, Head = Of(4, 7), HeadEntries = Of(96, 2) }),
        new("query_topics", new QueryFrame { Prefix = "a", After = "ab", Limit = 100 }, 22, new V1.Query { Prefix = "a", After = "ab", Limit = 100 }),
        new("query_streams", new QueryFrame { Topic = Topic, Cursors = [Slot], SinceMs = 0, LastRanges = 7 }, 22, new V1.Query
        {
            Topic = "orders/ä", Cursors = { new V1.Cursor { Stream = Of(32, 10), Next = 300 } }, SinceMs = 0, LastRanges = 7,
        }),
        new(
            "listing",
            new ListingFrame([new(Topic, 1, 2, 3, 4, 5, true)], [new(Stream, Key, new Sequence(1), new Sequence(2), 3, 4, 5, true)], true, true),
            23,
            new V1.Listing
            {
                Topics = { new V1.TopicFigures { Topic = "orders/ä", Publishers = 1, Streams = 2, Messages = 3, Bytes = 4, AgeMs = 5, Estimated = true } },
                Streams =
                {
                    new V1.StreamFigures { Stream = Of(32, 10), Publisher = Of(32, 80), Start = 1, End = 2, Messages = 3, FirstAge = 4, LastAge = 5, Estimated = true },
                },
                Last = true,
                MoreTopics = true,
            }),
        new("join", new JoinFrame(new Topic("group/a"), new Topic("b")), 29, new V1.Join { Group = "group/a", Jobs = "b" }),
        new("bid", new BidFrame(5, 7), 30, new V1.Bid { Term = 5, Rank = 7 }),
        new("seat", new SeatFrame(5, IsYours: true, IsOffered: true), 31, new V1.Seat { Term = 5, Yours = true, Offered = true }),
        new("relay", new RelayFrame(3, Bytes(4, 7)), 32, new V1.Relay { Caller = 3, Payload = Of(4, 7) }),
        new("status", Status(), 20, GeneratedStatus()),
        new(
            "status-release",
            new StatusFrame(new WitnessIndex(63), WitnessState.NotAcking, "") { Release = "0.5.0", TimeUnixMs = 1_700_000_000_001 },
            20,
            new V1.Status { State = V1.WitnessState.NotAcking, Witness = 63, Release = "0.5.0", TimeUnixMs = 1_700_000_000_001 }),
        new("info", new InfoFrame(new ClusterId(new Digest(Bytes(32, 8))), new WitnessIndex(3), Key, new Epoch(7), "bft 0.1.0", ClusterLimits.Default), 21, new V1.Info
        {
            Cluster = Of(32, 8), Witness = 3, WitnessKey = Of(32, 80), Epoch = 7, Software = "bft 0.1.0", BatchBytesMax = 4 << 20, MessageBytesMax = 2 << 20, MessageCountMax = 65536,
            TableBytesMax = 262144, WindowSlots = 256, WindowBytes = 32 << 20,
        }),
    ];

    public static TheoryData<string> Names { get; } = [.. All.Select(sample => sample.Name)];

    public byte[] Encoded
    {
        get
        {
            ArrayBufferWriter<byte> output = new();
            FrameCodec.Encode(Frame, output);
            return output.WrittenSpan.ToArray();
        }
    }

    /// <summary>The messages that may hold it.</summary>
    public IEnumerable<Envelope> Envelopes => Envelope.All.Where(envelope => envelope.Takes(Frame));

    public static Sample Named(string name) => All.Single(sample => sample.Name == name);

    /// <summary>Bytes that count up from <paramref name="first"/>.</summary>
    public static byte[] Bytes(int length, int first) => [.. Enumerable.Range(first, length).Select(value => (byte)(value & 0xff))];

    private static ByteString Of(int length, int first) => ByteString.CopyFrom(Bytes(length, first));

    private static V1.SignedStatement Generated(SignedStatement statement)
    {
        byte[] signature = new byte[Signature.Length];
        statement.Signature.CopyTo(signature);
        return new V1.SignedStatement { Statement = ByteString.CopyFrom(statement.Bytes.Span), Signature = ByteString.CopyFrom(signature) };
    }

    private static StatusFrame Status() => new(new WitnessIndex(63), WitnessState.NotAcking, "lost its memory")
    {
        Run = new Run(ulong.MaxValue),
        Mark = new Mark(1UL << 40),
        StartedUnixMs = 1_700_000_000_000,
        JournalBytes = 1L << 33,
        EvidenceCount = 1,
        StreamCount = 3,
        Peers = [new PeerStatus(new WitnessIndex(0), IsConnected: false, 0), new PeerStatus(new WitnessIndex(1), IsConnected: true, 20)],
        Streams =
        [
            new StreamStatus(Stream, Topic, Key, new Incarnation(1, 2), new Sequence(0), Sequence.Zero),
            new StreamStatus(Stream, Topic, Key, new Incarnation(3, 4), null, new Sequence(9)),
        ],
        IsStreamsTruncated = true,
        Work = new WorkCounts(5, 1L << 40, 7, 12_345, 99),
    };

    private static V1.Status GeneratedStatus() => new()
    {
        State = V1.WitnessState.NotAcking,
        Text = "lost its memory",
        Witness = 63,
        Signatures = 5,
        Verifications = 1L << 40,
        Flushes = 7,
        PauseMicroseconds = 12_345,
        AllocatedBytes = 99,
        Run = ulong.MaxValue,
        Mark = 1UL << 40,
        StartedUnixMs = 1_700_000_000_000,
        JournalBytes = 1UL << 33,
        EvidenceCount = 1,
        StreamCount = 3,
        Peers = { new V1.PeerStatus(), new V1.PeerStatus { Witness = 1, Connected = true, LastHeardMs = 20 } },
        Streams =
        {
            new V1.StreamStatus { Stream = Of(32, 10), Topic = "orders/ä", Publisher = Of(32, 80), Incarnation = Halves(1, 2), Tip = 0 },
            new V1.StreamStatus { Stream = Of(32, 10), Topic = "orders/ä", Publisher = Of(32, 80), Incarnation = Halves(3, 4), Floor = 9 },
        },
        StreamsTruncated = true,
    };

    private static ByteString Halves(byte counter, byte random) => ByteString.CopyFrom([counter, 0, 0, 0, 0, 0, 0, 0, random, 0, 0, 0, 0, 0, 0, 0]);
}
