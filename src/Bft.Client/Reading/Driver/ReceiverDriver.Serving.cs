using Bft.Protocol.Membership;
using Bft.Protocol.Receiving;
using Bft.Protocol.Transfers;

namespace Bft.Client;

// When the serving witness is replaced. Rule R4.
internal sealed partial class ReceiverDriver
{
    private void Serve(WitnessIndex witness)
    {
        _turn.OnBegin();
        _serving.Open(witness, StartOf(_role!.ToSubscription()));
        _next = _committee.NextAfter(witness);
    }

    /// <summary>R4: the witness that serves does not serve what is wanted. Not believed while it is us who do not read.</summary>
    private void OnWanted(Wanted wanted)
    {
        if (!_serving.IsOpen || (wanted.NotFrom is { } server && server != _serving.Witness) || !IsReading())
        {
            return;
        }

        if (wanted.Reason == WantedReason.Dropped)
        {
            // R6: it was our room, not the witness's fault.
            WitnessIndex same = _serving.Witness!.Value;
            _serving.Close(_nowMs);
            _unconfirmed.Clear(received => Drop(received));
            if (_nowMs - _droppedAt >= DroppedAgainMs)
            {
                _droppedAt = _nowMs;
                Serve(same);
            }

            // Otherwise the back-off: what fills the room waits for a slot that this witness may have cut, and the next one may have it.
        }
        else if (wanted.Reason == WantedReason.Cut)
        {
            // R4: its floors of all streams are heard before it is left: each counts, and the first is not always the same stream's.
            _cutBy = _cutBy is { } before && before.From == _serving.Witness ? before : (_serving.Witness!.Value, _nowMs);
        }
        else if (wanted.Reason == WantedReason.Withheld && _cutBy?.From == _serving.Witness)
        {
            // Its floor explains the gap, and it is left soon. Until then it may serve what it alone keeps of another stream.
        }
        else if (wanted.Reason == WantedReason.Withheld && _serving.IsProgressing(_nowMs))
        {
            _turn.OnLag(wanted.Stream);
        }
        else if (wanted.Reason != WantedReason.Lost)
        {
            ReplaceSlow(NotSending);
        }
    }

    /// <summary>On a slow line the turn passes to the next witness from time to time, which is nothing to report.</summary>
    private void ReplaceSlow(string reason)
    {
        Transfer? transfer = _serving.Transfer;
        _turn.OnTooSlow(_nowMs);
        Close(_serving, transfer?.IsFastEnough(_nowMs) != true ? reason
            : transfer.HasDelivered ? null
            : "A batch did not arrive in time. The line seems slow, so the next witness gets more time.");
    }

    /// <summary>False while the application's queue is full: silence is then our own.</summary>
    private bool IsReading()
    {
        if (Credit.HasRoom(heldForMs: 0))
        {
            _fullSince = _nowMs;
        }

        return Credit.HasRoom(_nowMs - _fullSince);
    }
}
