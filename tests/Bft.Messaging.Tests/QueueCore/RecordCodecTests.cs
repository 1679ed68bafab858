using Bft.Client;
using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

public sealed class RecordCodecTests
{
    private const string Subject = "00112233445566778899aabbccddeeff";

    /// <summary>Released members read these bytes, so they can never change. Each line is one part of the layout.</summary>
    private const string Golden =
        "02" + "01" + "00000000" // version, last part, part 0
        + "1a" + "0700000000000000" + "ff00000000000000" // a roll call and a snapshot of all topics, run, held
        + "03" + "e807" + "04" + "02" // number, time, capacity, prefetch
        + "01" + "0900000000000000" // dropped runs
        + "01" + "050000000000000006000000" + "0c" // covered streams
        + "01" + Subject + "00" // one section, its generation
        + "01" + "010000000000000002000000" + "0200" + "0400" + "0201" + "0202" + "00" // finished ranges
        + "01" + "010000000000000002000000" + "0400" + "19" + "05" + "02" + "01" + "0700000000000000" + "d00f" // a mark
        + "0900" + "28" + "05" + "00" + "00" + "0000000000000000" // a mark with an origin
        + "0000000000000000000000000000000000000000000000000000000000000000" + "0100000000000000" + "02000000"
        + "00" + "00"; // the end of the marks, nothing of version 1

    [Fact]
    public void A_record_of_version_2_keeps_its_bytes()
    {
        StreamKey stream = new(1, 2);
        Origin origin = new(new MessagePosition(new StreamId(new Digest(new byte[Digest.Length])), new Sequence(1), 2));
        ProgressRecord record = new(
            new MemberState { Run = 7, IsLeading = true, Number = 3, TimeMs = 1000 },
            [
                new ProgressSection(
                    Subject,
                    Generation: 0,
                    [new(stream, default, new(2, 0)), new(stream, new(2, 1), new(2, 3))],
                    [(new(stream, new(2, 0)), new Mark(2, 1, 7, 2000, Suspicion.Crashed)), (new(stream, new(9, 0)), new Mark(0, 0, 0, 2000, Origin: origin))]),
            ],
            new SnapshotScope(new Dictionary<StreamKey, ulong> { [new(5, 6)] = 12 }, HasAllTopics: true));

        // A leader fills the mask, and writes zeros into the unused fields.
        string written = Golden
            .Replace("1a" + "0700000000000000" + "ff00000000000000", "18" + "0700000000000000" + "ffffffffffffffff", StringComparison.Ordinal)
            .Replace("04" + "02" + "01" + "0900000000000000", "00" + "00" + "00", StringComparison.Ordinal)
            .Replace("19" + "05", "19" + "00", StringComparison.Ordinal)
            .Replace("28" + "05", "28" + "00", StringComparison.Ordinal);
        Assert.Equal(written, Convert.ToHexStringLower(Assert.Single(RecordCodec.Encode(record, int.MaxValue))));
        AssertSame(record, Read([Convert.FromHexString(Golden)]));
    }

    [Fact]
    public void A_record_that_is_cut_or_too_long_is_malformed_and_changes_nothing()
    {
        byte[] whole = Convert.FromHexString(Golden);
        GroupLog log = new();

        Assert.All(
            Enumerable.Range(0, whole.Length).Select(length => whole[..length]).Append([.. whole, 0]),
            bytes => Assert.True(log.OnMessage(new GroupMessage(default, 0, Subject, bytes, bytes.Length)).IsMalformed));
        Assert.Empty(log.Subjects);
    }

    [Fact]
    public void A_record_is_read_as_it_was_written_in_any_number_of_parts()
    {
        HashSet<(bool IsCompressed, bool HasParts)> kinds = [];
        for (int seed = 0; seed < 80; seed++)
        {
            Random random = new(seed);
            TopicProgress progress = Merged(Enumerable.Range(0, random.Next(40)).Select(_ => Changes(random, generation: 0, batches: 500)));
            MemberState member = new() { Run = (ulong)random.NextInt64(), Number = random.NextInt64(), IsLeaving = seed % 3 == 0, WantsSnapshot = seed % 5 == 0 };
            ProgressRecord record = new(member, [progress.ToSection(Subject)]);
            int limit = random.Next(7, 2000);
            IReadOnlyList<byte[]> parts = RecordCodec.Encode(record, limit);

            Assert.All(parts, part => Assert.InRange(part.Length, 1, limit));
            AssertSame(record, Read(parts));
            kinds.Add((RecordCodec.TryParsePart(parts[0])!.Value.IsCompressed, parts.Count > 1));
        }

        Assert.Equal(4, kinds.Count);
    }

    [Fact]
    public void Records_merge_to_the_same_progress_in_any_order_and_when_repeated()
    {
        for (int seed = 0; seed < 80; seed++)
        {
            Random random = new(seed);
            ProgressSection[] sections = [.. Enumerable.Range(0, 12).Select(_ => Changes(random, generation: random.Next(1 + (seed % 2)), batches: 8))];
            TopicProgress first = Merged(sections);
            ProgressSection[] shuffled = [.. sections, .. random.GetItems(sections, 4), Merged(sections[..6]).ToSection(Subject)];
            random.Shuffle(shuffled);
            TopicProgress second = Merged(shuffled);

            Assert.Equal(first.Generation, second.Generation);
            Assert.Equal(first.Finished.ToHashSet(), second.Finished.ToHashSet());
            Assert.Equal(first.Marks, second.Marks);
            Assert.Equal(first.Marks.Where(job => job.Value.Holder != 0).Select(job => job.Id), second.Claimed.Order(JobId.Order));
            Assert.DoesNotContain(first.Marks, job => first.IsFinished(job.Id));
        }
    }

    private static ProgressSection Changes(Random random, long generation, int batches)
    {
        TopicProgress changes = new();
        changes.Reset(generation);
        for (int i = 0; i < 5; i++)
        {
            changes.Finish(AnyJob().Range(endsBatch: random.Next(3) == 0));
            Mark mark = new(random.Next(3), random.Next(2), (ulong)random.Next(3), random.Next(2) * 9000, (Suspicion)random.Next(8));
            changes.SetMark(AnyJob(), mark with { Term = random.Next(3) });
        }

        return changes.ToSection(Subject);

        JobId AnyJob() => new(new StreamKey((ulong)random.Next(3), 0), new Offset((ulong)random.Next(batches), random.Next(3)));
    }

    private static TopicProgress Merged(IEnumerable<ProgressSection> sections)
    {
        TopicProgress progress = new();
        foreach (ProgressSection section in sections)
        {
            progress.Merge(Read(RecordCodec.Encode(new ProgressRecord(new MemberState(), [section]), int.MaxValue)).Sections[0]);
        }

        return progress;
    }

    private static ProgressRecord Read(IEnumerable<byte[]> parts)
    {
        GroupLog log = new();
        return Assert.Single(parts.Select((part, i) => log.OnMessage(new GroupMessage(default, (ulong)i, Subject, part, part.Length)).Record).OfType<ProgressRecord>());
    }

    private static void AssertSame(ProgressRecord expected, ProgressRecord actual)
    {
        Assert.Equal(expected.Member, actual.Member);
        Assert.Equal(expected.Snapshot?.Covers, actual.Snapshot?.Covers);
        Assert.Equal(expected.Snapshot?.HasAllTopics, actual.Snapshot?.HasAllTopics);
        Assert.Equal(expected.Sections[0].Finished, Assert.Single(actual.Sections).Finished);
        Assert.Equal(expected.Sections[0].Marks, actual.Sections[0].Marks);
    }

    [Fact]
    public void A_watermark_has_the_documented_bytes()
    {
        Watermark watermark = new(new string('a', 32), 1, 2, 3, new Dictionary<StreamKey, ulong> { [new(6, 7)] = 8 }) { Version = (4, 5) };

        byte[] bytes = watermark.Encode();

        string numbers = string.Concat(Enumerable.Range(1, 6).Select(number => $"0{number}00000000000000"));
        Assert.Equal($"04{watermark.Subject}{numbers}070000000800000000000000", Convert.ToHexStringLower(bytes));
        Assert.Equal(bytes, Watermark.TryParse(bytes)!.Encode());
        Assert.Equal((1, 0), (Watermark.StreamsIn(bytes.Length), Watermark.StreamsIn(bytes.Length - 1)));
        Assert.Null(Watermark.TryParse(bytes.AsMemory(..^1)));
        Assert.Null(Watermark.TryParse((watermark with { FirstDueMs = long.MaxValue }).Encode()));
    }
}
