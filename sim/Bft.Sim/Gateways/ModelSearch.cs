using Bft.Client;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;

namespace Bft.Sim.Gateways;

/// <summary>R11: one search for a topic's end. Liars list nothing, or all, or a stream that nobody else has.</summary>
internal sealed class ModelSearch<T>(GatewaysRun run, ModelTopic<T> topic, int reader)
{
    private readonly Slot[]?[] _firstLists = new Slot[]?[run.Witnesses.Size.Count];
    private readonly Slot[]?[] _lists = new Slot[]?[run.Witnesses.Size.Count];

    public Cursor? End { get; private set; }

    /// <summary>Takes some more answers, and returns whether the end is known.</summary>
    public bool Step()
    {
        if (End is not null)
        {
            return true;
        }

        for (int witness = 0; witness < _lists.Length; witness++)
        {
            if (run.Witnesses.Answers(reader, witness) && run.Random.Next(3) > 0)
            {
                _lists[witness] = run.Witnesses.IsLiar(witness) ? _lists[witness] ?? Lie() : ListOf(stream => stream.Stored[witness]);
                _firstLists[witness] ??= _lists[witness];
            }
        }

        Cursor end = new(topic.Topic);
        foreach (IGrouping<StreamId, Slot> tips in _lists.OfType<Slot[]>().SelectMany(list => list).GroupBy(tip => tip.Stream))
        {
            foreach (Slot tip in tips.OrderByDescending(tip => tip.Sequence).Skip(run.Witnesses.Size.FaultyMax).Take(1))
            {
                end.Set(tip.Stream, new CursorPosition(tip.Sequence.Following));
            }
        }

        End = QuorumEnd.IsCovered(run.Witnesses.Size, _firstLists, end) ? end : null;
        return End is not null;
    }

    private Slot[]? Lie() => run.Random.Next(5) switch
    {
        0 => null,
        1 => ListOf(stream => stream.Messages.Count),
        2 => [new Slot(default, new Sequence(7))],
        _ => [],
    };

    private Slot[] ListOf(Func<ModelStream<T>, int> count) =>
        [.. topic.Streams.Where(stream => count(stream) > 0).Select(stream => new Slot(stream.Id, new Sequence((ulong)count(stream) - 1)))];
}
