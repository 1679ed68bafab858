using Bft.Protocol.Certifying;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Tests.Support;
using Bft.Protocol.Verification;

namespace Bft.Protocol.Tests.Certifying;

/// <summary>Witness 0 keeps a whole stream, and witness 1 only its last batch. Witness 3 confirms whatever it is asked, or is silent.</summary>
public sealed class ConfirmationsTests : IDisposable
{
    private readonly TestCluster _cluster = new();
    private readonly Confirmations _confirmations = new(witnesses => witnesses.Count >= 2);
    private readonly TestStream _stream;
    private Func<Slot, IEnumerable<VerifiedBatch>>? _lies;
    private int _answersOfHolder;

    public ConfirmationsTests()
    {
        _stream = _cluster.Stream();
        _stream.AppendMany(900);
    }

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void E8_history_that_one_witness_retains_is_confirmed_by_the_statements_that_lead_to_a_confirmed_batch()
    {
        Assert.All(_stream.Batches, batch => Assert.True(IsConfirmedWithin(200, batch.Reference), $"slot {batch.Sequence}"));

        // The first walk has four answers, and each later one ends where one of those did.
        Assert.InRange(_answersOfHolder, 4, 12);
    }

    [Fact]
    public void E8_true_statements_do_not_confirm_another_batch_in_the_slot_before_them()
    {
        _lies = first => _stream.Batches.Skip((int)first.Sequence.Value).Take(StatementsAnswer.CountMax);

        Assert.False(IsConfirmedWithin(500, _stream.Batch(800, Ancestor.Previous(_stream[799].Digest), "forged").Reference));
    }

    [Fact]
    public void E8_a_witness_that_invents_statements_without_end_delays_no_other()
    {
        VerifiedBatch forged = _stream.Batch(1, Ancestor.Previous(_stream[0].Digest), "forged"), last = forged;
        _lies = first => [last = _stream.Batch(first.Sequence.Value, Ancestor.Previous(last.Digest), "invented")];

        Assert.False(IsConfirmedWithin(100, forged.Reference));
        Assert.InRange(last.Sequence.Value, 50UL, 100UL);
        Assert.True(IsConfirmedWithin(50, _stream[1].Reference, liarConfirms: false));
    }

    [Fact]
    public void E8_the_awaited_batches_of_an_answer_count_beside_those_that_nobody_asked_for()
    {
        _confirmations.Await(_stream[5].Reference);

        _confirmations.OnAnswer(new WitnessIndex(0), new BatchAnswer([_stream[4].Reference, _stream[5].Reference]));
        _confirmations.OnAnswer(new WitnessIndex(1), new BatchAnswer([_stream[4].Reference, _stream[5].Reference, _stream[6].Reference]));

        Assert.True(_confirmations.Await(_stream[5].Reference));
        Assert.False(_confirmations.Await(_stream[4].Reference));
    }

    private bool IsConfirmedWithin(int ticks, BatchRef batch, bool liarConfirms = true)
    {
        for (; ticks > 0 && !_confirmations.Await(batch); ticks--)
        {
            _confirmations.OnTick();
            foreach ((WitnessIndex witness, BatchQuestion question) in _confirmations.TakeWalkQuestions())
            {
                Slot first = StatementsAnswer.AskedBy(question)!.Value;
                int from = (int)first.Sequence.Value;
                _answersOfHolder += witness.Value == 0 ? 1 : 0;
                IEnumerable<VerifiedBatch> shown = witness.Value == 3 ? _lies!(first)
                    : _stream.Batches.Skip(from).Take(StatementsAnswer.CountMax - (from % StatementsAnswer.CountMax));
                _confirmations.OnStatements(witness, new StatementsAnswer([.. shown.Select(each => each.Statement.Statement)]));
            }

            foreach (BatchQuestion question in _confirmations.TakeQuestions())
            {
                Answer(3, question, _ => _lies is not null && liarConfirms);
                Answer(0, question, asked => _stream.Batches.ElementAtOrDefault((int)asked.Sequence.Value)?.Reference == asked);
                Answer(1, question, asked => asked == _stream.Batches[^1].Reference);
            }
        }

        return ticks > 0;
    }

    private void Answer(int witness, BatchQuestion question, Func<BatchRef, bool> stores) =>
        _confirmations.OnAnswer(new WitnessIndex(witness), new BatchAnswer([.. question.Batches.Where(stores)]));
}
