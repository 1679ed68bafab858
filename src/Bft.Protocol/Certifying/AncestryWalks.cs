using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Certifying;

/// <summary>
/// E8: confirms a batch that too few witnesses still store. One that stores it shows the statements that follow it, up to a
/// batch that enough witnesses confirm. Each statement names the digest of the one before, so that confirms them all.
/// </summary>
/// <remarks>Each witness has a walk of its own and is asked once in a tick, so one that invents statements delays no other.</remarks>
/// <param name="confirms">Tells whether a batch is confirmed, and asks the witnesses if it is not.</param>
internal sealed class AncestryWalks(Predicate<BatchRef> confirms)
{
    private const int RetryTicks = 25;

    /// <summary>A walk that has not advanced for so long makes way for that of another batch.</summary>
    private const int StalledTicks = 200;

    /// <summary>A walk ends when nobody has waited for its batch for so long.</summary>
    private const int UnwantedTicks = 1500;

    private const int MarksMax = 4096;

    /// <summary>The confirmation of a mark arrives while the walk goes on, so this many of the last marks are examined.</summary>
    private const int MarksExamined = 16;

    private readonly SortedDictionary<WitnessIndex, Walk> _walks = []; // bound: one for each witness
    private readonly RecentBatches _near = new(16 * StatementsAnswer.CountMax);
    private readonly RecentBatches _marks = new(8 * MarksMax);
    private long _tick;

    public bool IsWalking(WitnessIndex witness) => _walks.ContainsKey(witness);

    /// <summary>Tells whether a walk has confirmed a batch. If none has, the walks that began there go on.</summary>
    public bool Await(BatchRef batch)
    {
        foreach (Walk walk in _walks.Values.Where(walk => walk.Near[0] == batch))
        {
            walk.WantedAt = _tick;
        }

        return IsConfirmed(batch);
    }

    public bool IsConfirmed(BatchRef batch) => _near.Contains(batch) || _marks.Contains(batch);

    /// <summary>Begins a walk at a witness that says that it stores the batch.</summary>
    public void Begin(WitnessIndex witness, BatchRef batch) => _walks[witness] = new Walk(batch, _tick);

    public void OnStatements(WitnessIndex from, IReadOnlyList<BatchStatement> statements)
    {
        if (!_walks.TryGetValue(from, out Walk? walk) || walk.AskAt <= _tick + 1 || !walk.TryExtend(statements))
        {
            return;
        }

        (walk.AdvancedAt, walk.AskAt) = (_tick, _tick + 1);
        _ = confirms(walk.Head);
    }

    /// <summary>Ends the walks that are done, and returns the questions of the others that are due.</summary>
    public List<(WitnessIndex Witness, BatchQuestion Question)> OnTick()
    {
        _tick++;
        List<(WitnessIndex, BatchQuestion)> questions = [];
        foreach ((WitnessIndex witness, Walk walk) in _walks.ToArray())
        {
            if (TryFinish(walk) || _tick - walk.AdvancedAt > StalledTicks || _tick - walk.WantedAt > UnwantedTicks)
            {
                _walks.Remove(witness);
            }
            else if (_tick >= walk.AskAt && walk.Head.Sequence.Value < Sequence.MaxValue)
            {
                walk.AskAt = _tick + RetryTicks;
                questions.Add((witness, StatementsAnswer.QuestionFor(new Slot(walk.Head.Stream, walk.Head.Sequence.Following))));
            }
        }

        return questions;
    }

    private bool TryFinish(Walk walk)
    {
        if (walk.Last.LastOrDefault(mark => confirms(mark)) is var confirmed && confirmed == default)
        {
            return confirms(walk.Near[0]);
        }

        walk.Near.ForEach(_near.Add);
        walk.Marks.FindAll(mark => mark.Sequence <= confirmed.Sequence).ForEach(_marks.Add);
        return true;
    }

    private sealed class Walk(BatchRef first, long tick)
    {
        /// <summary>The first batch and those of the first answer, which a reader needs next.</summary>
        public List<BatchRef> Near { get; } = [first]; // bound: one answer

        /// <summary>The last batch of each answer. A later walk ends at the next of these.</summary>
        public List<BatchRef> Marks { get; } = []; // bound: MarksMax

        /// <summary>The latest of those, also beyond the limit on marks.</summary>
        public Queue<BatchRef> Last { get; } = new(); // bound: MarksExamined

        public BatchRef Head { get; private set; } = first;

        public long AskAt { get; set; }

        public long AdvancedAt { get; set; } = tick;

        public long WantedAt { get; set; } = tick;

        /// <summary>Takes the statements as far as each follows from the one before.</summary>
        public bool TryExtend(IReadOnlyList<BatchStatement> statements)
        {
            BatchRef before = Head;
            foreach (BatchStatement statement in statements.TakeWhile(Follows))
            {
                Head = statement.Reference;
                if (Last.Count == 0)
                {
                    Near.Add(Head);
                }
            }

            if (Head == before)
            {
                return false;
            }

            if (Marks.Count < MarksMax)
            {
                Marks.Add(Head);
            }

            Last.Enqueue(Head);
            if (Last.Count > MarksExamined)
            {
                Last.Dequeue();
            }

            return true;
        }

        private bool Follows(BatchStatement statement) =>
#if PLANTED
            Crypto.Planted.Is("ancestry-unchecked") ||
#endif
            (statement.Ancestor.Kind == AncestorKind.Previous
                && new BatchRef(statement.Reference.Stream, statement.Sequence.Preceding, statement.Ancestor.Digest) == Head);
    }

    /// <summary>A set of batches, from which the oldest is dropped at the limit.</summary>
    private sealed class RecentBatches(int countMax)
    {
        private readonly HashSet<BatchRef> _batches = []; // bound: countMax
        private readonly Queue<BatchRef> _order = new(); // bound: countMax

        public bool Contains(BatchRef batch) => _batches.Contains(batch);

        public void Add(BatchRef batch)
        {
            if (_batches.Add(batch))
            {
                _order.Enqueue(batch);
            }

            if (_order.Count > countMax)
            {
                _batches.Remove(_order.Dequeue());
            }
        }
    }
}
