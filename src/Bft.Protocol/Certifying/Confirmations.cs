using Bft.Protocol.Membership;
using Bft.Protocol.Model;

namespace Bft.Protocol.Certifying;

/// <summary>E8: asks witnesses whether they store the batches of certificates from earlier epochs, and counts the answers.</summary>
/// <remarks>The keys of an earlier epoch may have been stolen since, so its certificates prove nothing by themselves.</remarks>
/// <param name="isEnough">Tells whether a set of witnesses includes a correct one.</param>
internal sealed class Confirmations(Predicate<WitnessSet> isEnough)
{
    private const int BatchesMax = 32 * 1024;
    private const int WantedMax = 1024;
    private const int KeepTicks = 500;
    private const int RetryFirstTicks = 5;
    private const int RetryMaxTicks = 50;

    /// <summary>A batch that too few have confirmed after so long is confirmed by its descendants instead.</summary>
    private const int WalkAfterTicks = 15;

    private readonly Dictionary<BatchRef, WitnessSet> _answers = []; // bound: BatchesMax
    private readonly Queue<(BatchRef Batch, long Since)> _order = new(); // bound: BatchesMax
    private readonly List<BatchRef> _unasked = []; // bound: what is awaited in one tick
    private readonly List<BatchRef> _asked = []; // bound: BatchesMax
    private readonly OrderedDictionary<BatchRef, long> _wanted = []; // since when; bound: WantedMax
    private BackOff _retry = new(RetryFirstTicks, RetryMaxTicks);
    private long _tick;
    private bool _isDue;
    private AncestryWalks? _walks; // null until a batch needs one
    private int _walkTurn;

    /// <summary>No batch has been asked about lately.</summary>
    internal bool IsIdle => _order.Count + _unasked.Count + _asked.Count + _wanted.Count == 0;

    /// <summary>Tells whether a batch is confirmed. If it is not, a question about it is sent.</summary>
    public bool Await(BatchRef batch)
    {
        if (_walks?.Await(batch) == true)
        {
            return true;
        }

        bool isConfirmed = Ask(batch);
        if (!isConfirmed && _wanted.Count < WantedMax)
        {
            _wanted.TryAdd(batch, _tick);
        }

        return isConfirmed;
    }

    public void OnAnswer(WitnessIndex from, BatchAnswer answer)
    {
        ArgumentNullException.ThrowIfNull(answer);
        foreach (BatchRef batch in answer.Batches.Where(_answers.ContainsKey))
        {
            _answers[batch] = _answers[batch].With(from);
        }

        if (_asked.RemoveAll(IsSettled) > 0)
        {
            _retry.Reset(_tick);
        }
    }

    public void OnTick()
    {
        _tick++;
        _isDue = true;
        while (_order.TryPeek(out (BatchRef Batch, long Since) oldest) && _tick - oldest.Since > KeepTicks)
        {
            _answers.Remove(_order.Dequeue().Batch);
        }

        if (_asked.Count > 0 && _retry.IsDue(_tick))
        {
            _retry.Postpone(_tick);
            _unasked.InsertRange(0, _asked.Where(batch => !IsSettled(batch)));
            _asked.Clear();
        }
    }

    /// <summary>Returns the questions to send now. While one is unanswered, further batches gather until the next tick.</summary>
    public IReadOnlyList<BatchQuestion> TakeQuestions()
    {
        bool isDue = _isDue;
        _isDue = false;
        if (_unasked.Count == 0 || (_asked.Count > 0 && !isDue))
        {
            return [];
        }

        if (!isDue)
        {
            _retry.Reset(_tick);
        }

        BatchQuestion[] questions = [.. _unasked.Chunk(BatchQuestion.CountMax).Select(batches => new BatchQuestion(batches))];
        _asked.AddRange(_unasked);
        _unasked.Clear();
        return questions;
    }

    /// <summary>A witness shows the statements that follow a batch.</summary>
    internal void OnStatements(WitnessIndex from, StatementsAnswer answer) => _walks?.OnStatements(from, answer.Statements);

    /// <summary>Returns the questions for single witnesses, about the batches that too few confirm. Call it once in a tick.</summary>
    internal List<(WitnessIndex Witness, BatchQuestion Question)> TakeWalkQuestions()
    {
#if PLANTED
        if (Crypto.Planted.Is("deleted-history-unconfirmed"))
        {
            return [];
        }
#endif
        for (int place = _wanted.Count - 1; place >= 0; place--)
        {
            if (IsSettled(_wanted.GetAt(place).Key))
            {
                _wanted.RemoveAt(place);
            }
        }

        // The batches take turns, so that one whose walk leads nowhere delays the others only once.
        for (int left = _wanted.Count, place = _walkTurn; left > 0; left--, place++)
        {
            (BatchRef batch, long since) = _wanted.GetAt(place % _wanted.Count);
            if (_tick - since > WalkAfterTicks && TryBeginWalks(batch))
            {
                _walkTurn = (place + 1) % _wanted.Count;
            }
        }

        return _walks?.OnTick() ?? [];
    }

    private bool TryBeginWalks(BatchRef batch)
    {
        bool isBegun = false;
        for (ulong left = _answers[batch].Bits; left != 0; left &= left - 1)
        {
            WitnessIndex holder = new(System.Numerics.BitOperations.TrailingZeroCount(left));
            _walks ??= new AncestryWalks(head => _walks!.IsConfirmed(head) || Ask(head));
            if (!_walks.IsWalking(holder))
            {
                _walks.Begin(holder, batch);
                isBegun = true;
            }
        }

        return isBegun;
    }

    private bool Ask(BatchRef batch)
    {
        if (_answers.TryGetValue(batch, out WitnessSet answers))
        {
            return isEnough(answers);
        }

        if (_order.Count == BatchesMax)
        {
            _answers.Remove(_order.Dequeue().Batch);
        }

        _answers.Add(batch, WitnessSet.Empty);
        _order.Enqueue((batch, _tick));
        _unasked.Add(batch);
        return false;
    }

    private bool IsSettled(BatchRef batch) =>
        !_answers.TryGetValue(batch, out WitnessSet answers) || isEnough(answers) || _walks?.IsConfirmed(batch) == true;
}
