using Bft.Crypto;
using Bft.Protocol.Model;

namespace Bft.Messaging.Tests;

/// <summary>The rule that chooses a key's value, without a cluster.</summary>
public sealed class LastWritesTests
{
    private const long Now = 1_000_000_000;

    private static readonly PublicKey Alice = new(Enumerable.Repeat((byte)1, 32).ToArray());
    private static readonly PublicKey Bob = new(Enumerable.Repeat((byte)2, 32).ToArray());

    [Fact]
    public void Every_order_of_delivery_gives_the_value_that_the_rule_names()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            Random random = new(seed);
            (List<Write> writes, List<StreamLink> links) = History(random);
            Write expected = writes.Where(write => !writes.Exists(other => Follows(other, write, links))).MaxBy(write => write.RankAt(Now));
            for (int order = 0; order < 10; order++)
            {
                Assert.True(expected == Deliver(writes, links, random), $"Seed {seed}, order {order}.");
            }
        }
    }

    [Fact]
    public void A_long_chain_of_links_leads_to_each_target_and_no_further()
    {
        StreamLinks links = new();
        for (ulong stream = 2; stream <= 200; stream++)
        {
            links.Add(new StreamLink(Alice, new(2 * stream, 0), new((2 * stream) - 2, 0), new Sequence(5)));
        }

        for (ulong later = 2; later <= 400; later += 2)
        {
            for (ulong earlier = 2; earlier < later; earlier++)
            {
                Assert.Equal(earlier % 2 == 0, links.Follows(At(later, 0, null), At(earlier, 5, null)));
                Assert.False(links.Follows(At(later, 0, null), At(earlier, 6, null)));
            }
        }
    }

    [Fact]
    public void A_time_counts_only_once_it_has_nearly_come()
    {
        LastWrites<string> table = new(new StreamLinks(), 1000);
        table.Add("k", new(At(Now - 9, 0, Now + 3_600_000), "ahead", 1), Now);
        table.Add("k", new(At(Now - 8, 0, Now), "right", 1), Now);
        Assert.Equal("right", table["k"]!.Value);

        table.OnTime(Now + 3_600_000);

        Assert.Equal("ahead", table["k"]!.Value);
    }

    [Fact]
    public void Values_that_lose_take_no_room_from_those_that_win()
    {
        LastWrites<string> table = new(new StreamLinks(), 100);

        Assert.All(Enumerable.Range(1, 40), stream => Assert.True(table.Add("k", new(At((ulong)stream, 0, stream), $"{stream}", 40), Now)));

        Assert.Equal(["40", "39", "38"], table.Rows["k"].Select(each => each.Value));
        Assert.False(table.Add("k", new(At(41, 0, 41), "too large", 101), Now));
        Assert.Null(table["k"]);
    }

    private static Write At(ulong stream, ulong sequence, long? timeMs) => new(Alice, new(stream, 0), new Sequence(sequence), 0, timeMs);

    /// <summary>Up to 12 streams of two keys, with clocks that are right, behind, ahead, jumping or missing.</summary>
    private static (List<Write>, List<StreamLink>) History(Random random)
    {
        (List<Write> writes, List<StreamLink> links) = ([], []);
        for (int stream = 0, streams = random.Next(2, 13); stream < streams; stream++)
        {
            (PublicKey publisher, Incarnation incarnation) = (random.Next(4) == 0 ? Bob : Alice, new((ulong)(Now - 20 + stream), 0));
            if (writes.FindAll(write => write.Publisher == publisher) is [_, ..] own && random.Next(5) > 0)
            {
                Write target = own[random.Next(own.Count)];
                links.Add(new StreamLink(publisher, incarnation, target.Incarnation, target.Sequence));
            }

            for (int sequence = 0, count = random.Next(1, 4); sequence < count; sequence++)
            {
                long? time = random.Next(6) switch { 0 => null, 1 => Now + 10_000_000, 2 => 5, _ => Now - random.Next(25) };
                writes.Add(new Write(publisher, incarnation, new Sequence((ulong)sequence), 0, time, IsRepeat: sequence == 0 && random.Next(5) == 0));
            }
        }

        return (writes, links);
    }

    private static StreamLink? LinkOf(PublicKey publisher, Incarnation stream, List<StreamLink> links) =>
        links.Find(link => link.Publisher == publisher && link.Incarnation == stream);

    private static bool Follows(Write later, Write earlier, List<StreamLink> links)
    {
        bool isLinked = false;
        for (StreamLink? link = LinkOf(later.Publisher, later.Incarnation, links); link is not null; link = LinkOf(link.Publisher, link.Target, links))
        {
            isLinked |= link.Target == earlier.Incarnation && link.TargetSequence >= earlier.Sequence;
        }

        return later.Publisher == earlier.Publisher
            && (later.Incarnation == earlier.Incarnation ? later.Sequence > earlier.Sequence : isLinked && !later.IsRepeat);
    }

    /// <summary>Delivers in a random order that keeps each stream's order, and begins a stream after its link's target.</summary>
    private static Write Deliver(List<Write> writes, List<StreamLink> links, Random random)
    {
        StreamLinks known = new();
        LastWrites<int> table = new(known, 1000);
        for (List<Write> open = [.. writes]; open.Count > 0;)
        {
            Write next = open[random.Next(open.Count)];
            StreamLink? link = LinkOf(next.Publisher, next.Incarnation, links);
            if (!open.Exists(other => Follows(next with { IsRepeat = false }, other, links)))
            {
                if (link is not null && next.Sequence.IsFirst)
                {
                    known.Add(link);
                }

                table.Add("k", new(next, 0, 1), Now);
                open.Remove(next);
            }
        }

        return table["k"]!.Write;
    }
}
