using Bft.Configuration;
using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>The lies of a Byzantine witness about the directory and about purges.</summary>
internal sealed class DirectoryLiar(SimulatedCluster cluster, WitnessParty witness)
{
    private const int LiePpm = 100_000;

    private int _undercutsLeft = 200;

    /// <summary>It applies no change and no purge, so it goes on acking and serving purged streams.</summary>
    public bool KeepsAll { get; } = cluster.Simulation.Choices.Next(ChoiceStream.Directory, witness.Id).Below(2) == 0;

    public void OnTick(IEnumerable<Connection> open)
    {
        Undercut(open);
        Choices choices = cluster.Simulation.Choices;
        if (!choices.Fault(ChoiceStream.Directory, witness.Id, LiePpm, out Lot lot) || open.ToArray() is not [_, ..] calls)
        {
            return;
        }

        choices.Record(lot.Id, $"{witness.Name} lies about a purge");
        IFrame lie = lot.Below(2) == 0 && cluster.Overheard.AnyCertificate(ref lot) is { } old
            ? new TipFrame(old.Bytes)
            : new PurgeFrame(lot.Of(cluster.Topics), FalseCounter(ref lot)) { Closed = FalseCounter(ref lot) };
        for (int left = 3; left > 0; left--)
        {
            cluster.Network.Send(lot.Of(calls), witness, lie);
        }
    }

    /// <summary>X6: says that it knows none of the streams, or all of them.</summary>
    public PurgeFrame Answer(PurgeFrame question) => question with
    {
        Counter = cluster.Purges.CounterOf(question.Topic),
        Streams = cluster.Simulation.Choices.Next(ChoiceStream.Directory, witness.Id).Below(4) > 0 ? question.Streams : [],
    };

    /// <summary>A3: says that it has read nothing new, or names slots that do not exist.</summary>
    public void Answer(HeartbeatFrame question, Party asker, IEnumerable<Connection> open)
    {
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Directory, witness.Id);
        byte[] slots = [.. Enumerable.Repeat(lot.Of<byte>([1, 255]), lot.Of([0, 0, 7, 80]))];
        foreach (Connection call in open.Where(one => one.Kind == ChannelKind.Exchange && one.Server == asker).ToArray())
        {
            cluster.Network.Send(call, witness, new HeartbeatFrame { Question = 0, Answer = question.Question!.Value, Directory = slots });
        }
    }

    /// <summary>D6, X1: confirms at once, and proposes any counter.</summary>
    public DirectoryFrame Answer(DirectoryQuestion question)
    {
        Lot lot = cluster.Simulation.Choices.Next(ChoiceStream.Directory, witness.Id);
        int asked = question.Topics.Count + question.Purges.Count(record => record.Entry is TopicPromise);
        ulong[] counters = [.. Enumerable.Range(0, asked).Select(_ => FalseCounter(ref lot))];
        DirectoryAnswer answer = new(true, counters, new Ownership(cluster.Directory!.Organisations));
        return new(default, (answer with { Consent = default(Signature) }).Encode());
    }

    /// <summary>
    /// X3: while the peers differ about a purge, names counters that are only just news to those that lack it.
    /// </summary>
    private void Undercut(IEnumerable<Connection> open)
    {
        foreach (Topic topic in cluster.Topics.Where(topic => KeepsAll && _undercutsLeft > 0
            && cluster.Purges.CounterOf(topic) > 0))
        {
            foreach (Connection call in open.Where(call => call.Kind == ChannelKind.Exchange && call.Client == witness).ToArray())
            {
                ulong made = cluster.Purges.InForce.GetValueOrDefault((call.Server.Id, topic));
                if (made < cluster.Purges.CounterOf(topic) && !call.Server.IsByzantine)
                {
                    _undercutsLeft--;
                    cluster.Network.Send(call, witness, new PurgeFrame(topic, made + 1));
                }
            }
        }
    }

    private ulong FalseCounter(ref Lot lot) => lot.Of([1UL, (ulong)witness.ClockMs, Sequence.MaxValue]);
}
