using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Publishing;
using Bft.Protocol.Roles;
using Bft.Protocol.Verification;

namespace Bft.Client;

/// <summary>The stream to which a publisher writes now, and its batches that wait for a certificate.</summary>
/// <remarks>The batches stay here when a new stream begins, until they are signed anew. A batch of an earlier run has no ticket.</remarks>
internal sealed class CurrentStream(PublisherEffects effects)
{
    private readonly Queue<(VerifiedBatch Batch, object? Ticket)> _inFlight = new();
    private ulong _durableEnd; // in the journal
    private volatile Progress? _progress;

    /// <summary>Is null until the publisher has chosen its first stream.</summary>
    public PublisherRole? Role { get; private set; }

    /// <summary>Any thread may read it.</summary>
    public StreamHeader? Header => _progress?.Header;

    /// <summary>The certificate of the last covered batch.</summary>
    public VerifiedCertificate? Covered { get; private set; }

    public int InFlight => _inFlight.Count;

    public IEnumerable<VerifiedBatch> Uncovered => _inFlight.Select(entry => entry.Batch);

    public IEnumerable<VerifiedBatch> OfEarlierRun => _inFlight.Where(entry => entry.Ticket is null).Select(entry => entry.Batch);

    public VerifiedBatch? FirstOfThisRun => _inFlight.FirstOrDefault(entry => entry.Ticket is not null).Batch;

    /// <summary>Any thread may call it. The answer is a moment late at worst.</summary>
    public bool IsCovered(Slot slot) => _progress is { } now && slot.Stream == now.Header.Id && slot.Sequence < now.FirstUncovered;

    /// <summary>Goes on in a stream, after a certified batch and the journal's uncertified ones.</summary>
    public void Continue(PublisherRole role, VerifiedCertificate? covered, IReadOnlyList<VerifiedBatch> uncovered)
    {
        role.Restore(covered, uncovered);
        Begin(role);
        Covered = covered;
        _durableEnd = role.Next.Value;
        foreach (VerifiedBatch batch in uncovered)
        {
            _inFlight.Enqueue((batch, null));
        }
    }

    public void Begin(PublisherRole role)
    {
        role.Continue();
        Role = role;
        Covered = null;
        _durableEnd = 0;
        _progress = new Progress(role.Header, role.FirstUncovered);
    }

    public void OnConnected(IEnumerable<WitnessIndex> witnesses)
    {
        foreach (WitnessIndex witness in witnesses)
        {
            Role!.OnConnected(witness, effects);
        }
    }

    /// <summary>P1: signs the next batch.</summary>
    public void Submit(BodyBuilder messages, object? ticket)
    {
        SharedBody body = SharedBody.Rent(messages.BodyLength);
        BodyDescription description = messages.Build(body.Memory.Span);
        _inFlight.Enqueue((Role!.Submit(description, body.Memory[..description.Length], body, effects), ticket));
    }

    /// <summary>P6: signs a batch of another stream for this one, marked as a possible repeat.</summary>
    public void Repeat(VerifiedBatch batch, object? ticket)
    {
        BodyDescription repeated = batch.Statement.Statement.Body with { IsPossibleRepeat = true };
        _inFlight.Enqueue((Role!.Submit(repeated, batch.Body, batch.BodyOwner, effects), ticket));
    }

    /// <summary>Repeats the batches that were in flight in the stream before this one.</summary>
    public void RepeatInFlight(bool dropsEarlierRun)
    {
        foreach ((VerifiedBatch batch, object? ticket) in _inFlight.ToArray())
        {
            // Each is in flight until it is signed anew, so a key that fails meanwhile leaves nobody waiting.
            if (!dropsEarlierRun || ticket is not null)
            {
                Repeat(batch, ticket);
            }

            _inFlight.Dequeue();
        }
    }

    /// <summary>P2: the journal has flushed the batches up to this one, so they may leave.</summary>
    public void OnDurable(Sequence last)
    {
        _durableEnd = last.Value + 1;
        Role!.OnDurable(last, effects);
    }

    /// <summary>P5: tells the host of the next covered batches, in order.</summary>
    public void OnCovered(CoveredBatch[] covered, IPublisherOutputs outputs)
    {
        VerifiedStatement[] statements = [.. covered.Select(one => one.Batch.Statement)];
        _progress = new Progress(Role!.Header, Role.FirstUncovered);
        for (int i = 0; i < covered.Length; i++)
        {
            // Slots are covered in order, so a certificate's own slot is covered with those below it.
            int count = (int)(covered[i].Certificate.Batch.Sequence.Value - covered[i].Batch.Sequence.Value) + 1;
            outputs.Covered(covered[i], new ArraySegment<VerifiedStatement>(statements, i, count), _inFlight.Dequeue().Ticket);
        }

        Covered = covered[^1].Certificate;
    }

    /// <summary>Gives the bodies back. Returns the tickets of the batches in flight, and whether the journal has each durably.</summary>
    public IReadOnlyList<(object? Ticket, bool IsDurable)> End()
    {
        (object?, bool)[] left = [.. _inFlight.Select(entry => (entry.Ticket, entry.Batch.Sequence.Value < _durableEnd))];
        while (_inFlight.TryDequeue(out (VerifiedBatch Batch, object? Ticket) entry))
        {
            entry.Batch.BodyOwner!.Dispose();
        }

        return left;
    }

    /// <summary>What other threads may know.</summary>
    private sealed record Progress(StreamHeader Header, Sequence FirstUncovered);
}
