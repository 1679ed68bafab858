using Bft.Protocol.Bodies;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Roles;
using Bft.Protocol.Transfers;
using Bft.Wire;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>R4: decides which witness serves the batches, and when the next one takes over.</summary>
internal sealed class ServingChoice(ReaderSetup setup, ReaderCalls calls, ReceiverRole role, ByteCredit credit, UnconfirmedRanges unconfirmed)
{
    /// <summary>A witness that has named a floor is left after this time.</summary>
    private const long FloorTimeoutMs = 200;

    /// <summary>What was dropped for want of room is asked for again at once, but only this long after the last time.</summary>
    private const int DroppedAgainMs = 1000;

    private const string NotSending = "The witness is not sending batches that other witnesses have.";

    private readonly Func<StreamId, bool> _isWithheld = role.IsWithheld;
    private WitnessIndex _next = calls.First;
    private (WitnessIndex From, long AtMs)? _floorNamed;
    private long _droppedAtMs = long.MinValue / 2;
    private long _fullSinceMs;

    public ServingTurn Turn { get; } = new(calls.Serving, calls.Speeds, setup.Committee.Size.Count);

    /// <summary>The subjects that the reader wants, or null for all.</summary>
    public SubjectFilter? Filter { get; } = setup.Options.ToFilter();

    public bool IsIdle => !Turn.IsLagging && _floorNamed is null;

    private SubscriptionLink Link => calls.Serving;

    private long NowMs => calls.NowMs;

    /// <summary>Lets this witness serve from now on.</summary>
    public void Prefer(WitnessIndex witness)
    {
        _next = witness;
        if (Link.Witness is { } serving && serving != witness)
        {
            calls.Close(Link, reason: null);
        }
    }

    /// <summary>Leaves a witness that does not serve well. Returns false while the reader has no room for more batches.</summary>
    public bool OnTick()
    {
        bool hasRoom = HasRoom();
        Turn.OnTick(NowMs, _isWithheld);
        if (!hasRoom)
        {
            Turn.Clear();
            Link.OnHeard(NowMs);
            role.OnPaused();
        }
        else if (Link.IsSilent(NowMs, setup.Options.SilenceMax))
        {
            ReplaceSlow(calls.SilenceReason);
        }
        else if (Turn.IsLagging && !Link.IsProgressing(NowMs))
        {
            ReplaceSlow(NotSending);
        }
        else if (_floorNamed is { } floor && NowMs - floor.AtMs >= FloorTimeoutMs)
        {
            _floorNamed = null;
            if (Link.IsOpen && Link.Witness == floor.From)
            {
                // A floor is an answer and no failure. During a back-off, retention would move the next witness's floor on.
                calls.Close(Link, reason: null);
                Link.SkipBackOff(NowMs);
            }
        }

        return hasRoom;
    }

    /// <summary>Dials the next witness if none serves and the back-off is over.</summary>
    public void DialIfDue()
    {
        if (Link.IsDue(NowMs))
        {
            Serve(_next);
        }
    }

    /// <summary>The serving witness does not serve what is wanted. That does not count while the reader itself has no room.</summary>
    public void OnWanted(Wanted wanted)
    {
        if (!Link.IsOpen || (wanted.NotFrom is { } server && server != Link.Witness) || !HasRoom())
        {
            return;
        }

        bool hasNamedFloor = _floorNamed?.From == Link.Witness;
        switch (wanted.Reason)
        {
            case WantedReason.Dropped:
                AskAgain();
                break;
            case WantedReason.Cut when !hasNamedFloor:
                // Its floors of all streams are heard before it is left, because each of them counts.
                _floorNamed = (Link.Witness!.Value, NowMs);
                break;
            case WantedReason.Cut or WantedReason.Withheld when hasNamedFloor:
                // Its floor explains the gap. Until it is left, it may serve what it alone keeps of another stream.
                break;
            case WantedReason.Withheld when Link.IsProgressing(NowMs):
                Turn.OnLag(wanted.Stream);
                break;
            case WantedReason.Lost:
                break;
            default:
                ReplaceSlow(NotSending);
                break;
        }
    }

    /// <summary>R6: the reader lacked room, which is not the witness's fault.</summary>
    private void AskAgain()
    {
        WitnessIndex same = Link.Witness!.Value;
        Link.Close(NowMs);
        unconfirmed.Clear();

        // Otherwise the next witness serves. What fills the room may wait for a slot that only this one has deleted.
        if (NowMs - _droppedAtMs >= DroppedAgainMs)
        {
            _droppedAtMs = NowMs;
            Serve(same);
        }
    }

    private void Serve(WitnessIndex witness)
    {
        Cursor cursor = role.ToSubscription();
        IEnumerable<Slot> wanted = cursor.Positions.Select(position => new Slot(position.Key, position.Value.Next));
        if (cursor.Positions.Count > FrameLimits.CursorsMax)
        {
            // The streams that are left out come again from their start, so those are the shortest ones.
            wanted = wanted.OrderByDescending(slot => slot.Sequence).Take(FrameLimits.CursorsMax);
        }

        Slot[] slots = [.. wanted];
        StartPosition position = slots.Length > 0 ? StartPosition.Cursor : StartPosition.Earliest;
        Turn.OnBegin();
        Link.Open(witness, new StartFrame(setup.Topic, position, slots, WithBodies: true) { Subjects = Filter });
        _next = setup.Committee.NextAfter(witness);
    }

    /// <summary>On a slow line the turn passes to the next witness from time to time, which is nothing to report.</summary>
    private void ReplaceSlow(string reason)
    {
        Transfer? transfer = Link.Transfer;
        Turn.OnTooSlow(NowMs);
        if (transfer?.IsFastEnough(NowMs) != true)
        {
            calls.Close(Link, reason);
        }
        else
        {
            const string SlowLine = "A batch did not arrive in time. The line seems slow, so the next witness gets more time.";
            calls.Close(Link, transfer.HasDelivered ? null : SlowLine);
        }
    }

    /// <summary>While the application's queue is full, silence is the reader's own.</summary>
    private bool HasRoom()
    {
        if (credit.HasRoom(heldForMs: 0))
        {
            _fullSinceMs = NowMs;
        }

        return credit.HasRoom(NowMs - _fullSinceMs);
    }
}
