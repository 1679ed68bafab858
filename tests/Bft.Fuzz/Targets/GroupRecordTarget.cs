using Bft.Client;
using Bft.Fuzz.Samples;
using Bft.Messaging;
using Bft.Protocol.Model;

namespace Bft.Fuzz.Targets;

/// <summary>The progress of a work queue as release 0.2.0 wrote it, in a group's topic or in a file.</summary>
internal sealed class GroupRecordTarget() : Target<GroupRecord?>("group-record")
{
    private const int DoneCountAt = 1 + 8 + 1 + 8;

    /// <summary>A stream of 53 bytes becomes a row with an offset for each of the 64 partitions.</summary>
    public override long AllocatedMax(int length) => (32L * length) + (16 * 1024);

    public override IEnumerable<Seed> Seeds()
    {
        (StreamId first, StreamId second) = (World.Batches[0].Reference.Stream, World.Batches[3].Reference.Stream);
        OffsetTable done = new() { [first, 0] = new Offset(2, 0), [first, 63] = new Offset(3, 1), [second, 5] = new Offset(1, 0) };
        OffsetTable started = new() { [first, 0] = new Offset(Sequence.MaxValue, int.MaxValue) };
        Dictionary<MessagePosition, Attempt> attempts = new() { [new MessagePosition(first, new Sequence(2), 0)] = new Attempt(0, 2, IsAlone: true) };
        GroupRecord idle = new(Run: 7, IsLeaving: true, Held: 0, new(), new(), new Dictionary<MessagePosition, Attempt>());
        (OffsetTable many, OffsetTable highest) = (new(), new());
        foreach (int partition in Partitions.In(Partitions.All))
        {
            highest[first, partition] = new Offset(Sequence.MaxValue, int.MaxValue);
        }

        foreach (int number in Enumerable.Range(0, 200))
        {
            many[new StreamId(Crypto.Sha256.Hash([(byte)number])), number % Partitions.Count] = new Offset(1, number);
        }

        return
        [
            .. Edges.Of("working", new GroupRecord(Run: 7, IsLeaving: false, Held: 0xff, done, started, attempts).Encode(), DoneCountAt),
            .. Edges.Of("idle", idle.Encode(), DoneCountAt + 8),
            new("highest-offset", (idle with { Done = highest }).Encode()),
            new("many-streams", (idle with { Done = many }).Encode()),
        ];
    }

    protected override GroupRecord? Decode(byte[] input) => GroupRecord.TryParse(input);

    protected override Outcome Judge(byte[] input, GroupRecord? decoded)
    {
        if (decoded is null)
        {
            return Outcome.Rejected();
        }

        // A member passes on what it has inherited, so one bad record must not make its own unreadable.
        GroupLog? passedOn = ProgressRecordTarget.PassOn(input);
        OracleException.Require(passedOn is not null, "The record of a member that has inherited this one is unreadable.");

        TopicProgress progress = passedOn!.ProgressOf(ProgressRecordTarget.Subject);
        GroupRecord? rest = passedOn.UnmigratedIn(ProgressRecordTarget.Subject);

        // A stream's id is a hash, so only made-up ids begin alike. Version 2 cannot tell those apart.
        StreamId[] streams = [.. decoded.Done.Streams.Union(decoded.Started.Streams).Union(decoded.Attempts.Keys.Select(job => job.Stream))];
        OracleException.Require(
            streams.DistinctBy(StreamKey.Of).Count() < streams.Length
                || decoded.Done.Streams.All(stream => Partitions.In(Partitions.All).All(partition => EndsAt(stream, partition))),
            "Other jobs count as done once the record is passed on.");
        return Outcome.Accepted.Sized(decoded.Done.Streams.Count()).Sized(decoded.Started.Streams.Count()).Sized(decoded.Attempts.Count);

        bool EndsAt(StreamId stream, int partition)
        {
            Offset end = decoded.Done[stream, partition];
            Offset last = end.Index > 0 ? end with { Index = end.Index - 1 } : new Offset(Math.Max(end.Sequence, 1) - 1, 0);
            return !IsDone(stream, end, partition) && (end == default || IsDone(stream, last, partition));
        }

        bool IsDone(StreamId stream, Offset job, int partition) =>
            progress.IsFinished(new JobId(StreamKey.Of(stream), job)) || (rest is not null && job < rest.Done[stream, partition]);
    }
}
