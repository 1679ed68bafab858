using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Verification;

namespace Bft.Node;

/// <summary>Damaged parts to be fetched from a peer: slots in a row of one stream, or what one certificate covers.</summary>
/// <param name="Stream">Whose.</param>
/// <param name="From">The first slot.</param>
/// <param name="To">The last one.</param>
/// <param name="IsCertificate">Certificates are damaged; otherwise statements or bodies.</param>
/// <param name="WithBodies">Bodies are kept there.</param>
/// <param name="Peer">Who is asked.</param>
/// <param name="Id">Tells one from another.</param>
internal sealed record RepairOrder(StreamId Stream, Sequence From, Sequence To, bool IsCertificate, bool WithBodies, WitnessIndex Peer, int Id)
{
    /// <summary>The digest of the one batch that is wanted, which the peer may have without a certificate (W6).</summary>
    public Digest? Batch { get; init; }

    public bool Contains(Sequence sequence) => sequence >= From && sequence <= To;
}

/// <summary>Has what is damaged here fetched from one peer after the other (W8), and puts it into the journal again. On the core's thread.</summary>
/// <remarks>Nothing of it reaches the role: what is repaired was stored before, nothing is acked for it (W1), and no memory of acks is in it (W9).</remarks>
internal sealed class Repairs(WitnessJournal journal, BatchStore store, IWitnessOutputs outputs, Func<IReadOnlyList<WitnessIndex>> peers)
{
    private const int SlotsMax = 64;
    private const int TimeoutTicks = 1500;
    private const int WaitTicks = 50;
    private const int DoublingsMax = 6;

    private DamagedPart _last; // dealt with, one way or the other
    private DamagedPart _current;
    private RepairOrder? _running;
    private int _age;
    private int _timeouts; // since the last time that nothing was damaged
    private int _wait;
    private int _tries; // peers that had nothing of the current one
    private int _failures; // parts in a row that nobody had
    private int _turn;
    private int _id;
    private int _mended; // by the order that runs
    private Sequence _next; // the lowest slot that no certificate of the order that runs covers yet

    /// <summary>Sees each certificate that is put into the journal again, when it is appended: for those who check.</summary>
    public Action<VerifiedCertificate>? Mended { get; set; }

    /// <summary>A segment reads back wrong.</summary>
    public void OnScrubbed(Scrubbed found)
    {
        string file = $"{found.Segment:D16}.journal";
        outputs.Log.DamageFound(file, found.Fault, store.Damages.Count);
        if (journal.OnDamaged(found.Segment))
        {
            outputs.Log.DamagedFileReplaced(file);
        }

        _failures = 0;
        _wait = 0;
    }

    public bool IsIdle => _running is null && store.Damages.Count == 0;

    public void OnTick()
    {
        if (_running is { } running)
        {
            // When every peer has timed out, the line is slow, so the next round gets twice the time.
            if (++_age > TimeoutTicks << Math.Min(_timeouts / Math.Max(1, peers().Count), DoublingsMax))
            {
                _timeouts++;
                outputs.Abandon(running);
                OnEnded(running);
            }
        }
        else if (store.Damages.Count == 0)
        {
            _timeouts = 0;
        }
        else if (--_wait <= 0 && peers().Count > 0)
        {
            Begin();
        }
    }

    public void OnCertified(RepairOrder order, VerifiedCertificate certificate, IReadOnlyList<VerifiedStatement> statements)
    {
        if (order != _running || Find(order) is not { } log)
        {
            return;
        }

        if (order.IsCertificate)
        {
            // What reaches above the stored tip comes again when that has risen.
            // Each right above the one before: a peer that shows single slots, in any order, would take their certificate from those between.
            if (statements.Count > 0 && statements[0].Sequence == _next && log.HasStatements(_next, certificate.Batch.Sequence))
            {
                journal.AppendMended(certificate, _next);
                Mended?.Invoke(certificate);
                _next = certificate.Batch.Sequence.Following;
                _mended = _next > order.To ? 1 : 0;
            }
        }
        else if (!order.WithBodies)
        {
            foreach (VerifiedStatement statement in statements.Where(statement => IsWanted(order, log, statement)))
            {
                journal.AppendMended(statement, default);
                _mended++;
            }
        }
    }

    /// <returns>Whether its bytes are to be kept until the next commit is durable.</returns>
    public bool OnBody(RepairOrder order, VerifiedBatch batch)
    {
        if (order != _running || Find(order) is not { } log || !IsWanted(order, log, batch.Statement))
        {
            return false;
        }

        journal.AppendMended(batch.Statement, batch.Body);
        _mended++;
        return true;
    }

    public void OnEnded(RepairOrder order)
    {
        if (order != _running)
        {
            return;
        }

        if (_mended > 0)
        {
            string what = order.IsCertificate ? "a certificate" : $"{_mended} batches";
            outputs.Log.Repaired(what, order.Stream.ToString()[..8], order.Peer.Value, order.From.Value);
        }

        _running = null;
        _wait = 0;
        if (_mended == 0)
        {
            _turn++;
            if (++_tries < (order.WithBodies ? 2 : 1) * peers().Count)
            {
                return;
            }

            _wait = WaitTicks << Math.Min(_failures++, DoublingsMax);
        }
        else
        {
            _failures = 0;
            _turn += order.IsCertificate || (ulong)_mended > order.To.Value - order.From.Value ? 0 : 1; // one that gives little each time would be asked for ever
        }

        _tries = 0;
        _last = _current;
    }

    private void Begin()
    {
        while (store.Damages.After(_last, SlotsMax) is var (first, to))
        {
            if (Find(first) is not { } log)
            {
                store.Damages.Remove(first);
                continue;
            }

            // Below the floor and in a hole there are statements alone.
            bool withBodies = !first.IsCertificate && log.HasBody(first.Sequence);
            for (Sequence slot = first.Sequence; !first.IsCertificate && slot < to; slot = slot.Following)
            {
                if (log.HasBody(slot.Following) != withBodies)
                {
                    to = slot;
                }
            }

            _current = first with { Sequence = to };
            Sequence from = first.IsCertificate ? log.CoveredFrom(first.Sequence) : first.Sequence;
            WitnessIndex peer = peers()[_turn % peers().Count];
            (_age, _mended, _next) = (0, 0, from);
            _running = new RepairOrder(first.Stream, from, to, first.IsCertificate, withBodies, peer, _id++);
            if (withBodies && _tries >= peers().Count && log.KnownDigest(to) is { } digest)
            {
                // This witness may be the only one with the certificate. The slot above names the last damaged batch.
                _running = _running with { From = to, Batch = digest };
            }

            outputs.Repair(_running);
            return;
        }
    }

    /// <summary>The stream of a part that is stored, and not deleted meanwhile.</summary>
    private StreamLog? Find(DamagedPart part) => store.TryFind(part.Stream, out StreamLog? log) && log.HasStatement(part.Sequence) ? log : null;

    private StreamLog? Find(RepairOrder order) => Find(new DamagedPart(order.Stream, order.To));

    private bool IsWanted(RepairOrder order, StreamLog log, VerifiedStatement statement) => order.Contains(statement.Sequence)
        && log.HasStatement(statement.Sequence) && store.Damages.Contains(new DamagedPart(order.Stream, statement.Sequence));
}
