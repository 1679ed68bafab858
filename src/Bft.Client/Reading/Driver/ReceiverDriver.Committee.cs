using Bft.Protocol.Membership;
using Bft.Wire.Frames;

namespace Bft.Client;

// What a change of committee adds to a subscription. Rule E9.
internal sealed partial class ReceiverDriver
{
    private readonly UnconfirmedRanges _unconfirmed;

    /// <summary>Ends all calls, and returns a driver that continues with a later committee after what has been delivered.</summary>
    public ReceiverDriver MoveTo(Committee next, ulong chance)
    {
        foreach (SubscriptionLink link in _committee.Members.Select(_watched.LinkOf).Append(_serving).OfType<SubscriptionLink>().Where(link => link.Witness is not null))
        {
            link.Close(_nowMs);
        }

        _unconfirmed.Clear(received => Drop(received));
        Credit.SetHeld(0);
        return new ReceiverDriver(next, _scheme, _topic, _cursor, _options, chance, _outputs, previous: this);
    }

    /// <summary>Handles a frame that a validator from <see cref="NewValidator"/> has checked.</summary>
    public void OnReceived(in ReceivedFrame received)
    {
        if (LinkOf(received.From, received.Channel) is { } link && _unconfirmed.TryHold(received, _nowMs))
        {
            link.OnHeard(_nowMs, isLate: true);
        }
        else
        {
            Handle(received);
        }
    }

    private void OnAnswer(WitnessIndex from, CommitteeFrame frame)
    {
        switch (CommitteeMessage.TryParse(_committee.Cluster, frame.Message.Span, out CommitteeMessage? message) ? message : null)
        {
            case BatchAnswer answer:
                _unconfirmed.OnAnswer(from, answer);
                HandleConfirmed();
                break;
            case StatementsAnswer statements:
                _unconfirmed.OnStatements(from, statements);
                break;
            default:
                break;
        }
    }

    private void OnConfirmationTick()
    {
        _unconfirmed.OnTick();
        HandleConfirmed();
        if (_nowMs - _unconfirmed.WaitingSinceMs > _options.SilenceMax.TotalMilliseconds)
        {
            Close(_serving, "Too few witnesses confirm the batches of an earlier epoch that this witness sends.");
        }
    }

    private void HandleConfirmed()
    {
        while (_unconfirmed.TryTake(_nowMs, out ReceivedFrame received))
        {
            Handle(received);
        }
    }
}
