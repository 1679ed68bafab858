using Bft.Protocol;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>What a host sees of a driver that reads one topic from one committee. It has no tasks, sockets or clock.</summary>
/// <remarks>
/// A driver has up to two phases on the same <see cref="ReaderCalls"/>. If it must know where the topic is now, a
/// <see cref="TipListing"/> first collects the witnesses' tips. Once it has a start, a <see cref="Client.Receiver"/> reads.
/// <see cref="ReceiverDriver"/> delivers what that reads, and <see cref="EndSearchDriver"/> reads only to settle the end.
/// It is not thread-safe, and the time stands still between two ticks. The host drops the inputs of a call that the driver has closed.
/// </remarks>
internal abstract class ReaderDriver
{
    private readonly ReceiverValidator _validator;
    private readonly AckVerifier _verifier;

    protected ReaderDriver(ReaderSetup setup, ByteCredit credit, bool watchesAll)
    {
        Setup = setup;
        Credit = credit;
        Calls = new ReaderCalls(setup, watchesAll, OnEnded);
        _verifier = new AckVerifier(setup.Committee, setup.Scheme, NodeLimits.Default.RememberedRootsPerCallMax);
        _validator = NewValidator();
    }

    /// <summary>R6: the host reads no further frame of <see cref="SubscriptionChannel.Bodies"/> while this has no room.</summary>
    public ByteCredit Credit { get; }

    public abstract PurgeWatch Purges { get; }

    /// <summary>Whether the driver has done its work, so that the host can end the calls.</summary>
    public abstract bool IsOver { get; }

    /// <inheritdoc cref="TickSchedule.Plan"/>
    public abstract int TicksUntilDue { get; }

    protected ReaderSetup Setup { get; }

    protected ReaderCalls Calls { get; }

    protected TipListing? Listing { get; private set; }

    protected Receiver? Receiver { get; private set; }

    protected bool IsAfterRestore => Setup.Committee.Restores is [_, ..];

    /// <summary>For a task that verifies what it reads before it passes it to <see cref="OnReceived"/>.</summary>
    public ReceiverValidator NewValidator() => new(Setup.Committee, Setup.Scheme, Credit);

    /// <summary>E9: ends all calls, and returns a driver that continues with a later committee.</summary>
    public abstract ReaderDriver MoveTo(Committee next, ulong chance);

    /// <summary>Time passes. The first tick dials.</summary>
    public abstract void OnTick(long nowMs);

    /// <summary>The session is open, and the start frame is sent.</summary>
    public virtual void OnOpened(WitnessIndex witness, SubscriptionChannel channel)
    {
        Calls.LinkOf(witness, channel)?.OnOpened(Calls.NowMs);
        if (channel == SubscriptionChannel.Bodies)
        {
            Receiver?.Role.OnServing();
        }

        Setup.Outputs.Notify(new WitnessReached(witness));
    }

    /// <summary>The witness has ended the call, or there is no way to it. A refusal says that it does not know the client.</summary>
    public void OnClosed(WitnessIndex witness, SubscriptionChannel channel, string reason, bool isRefusal = false) =>
        Calls.OnClosed(witness, channel, reason, isRefusal);

    /// <summary>A witness has no place for another call of this key.</summary>
    public void OnFull(WitnessIndex witness, string why) => Calls.OnFull(witness, why);

    /// <summary>More bytes have arrived on the connection to a witness, for this reader or for another.</summary>
    public void OnBytes(WitnessIndex from, long bytes) => Calls.OnBytes(from, bytes);

    /// <summary>Verifies a frame, and handles it.</summary>
    public void OnFrame(WitnessIndex from, SubscriptionChannel channel, ISubscribeReply frame) => OnReceived(_validator.Read(from, channel, frame));

    /// <summary>Handles a frame that a validator from <see cref="NewValidator"/> has checked.</summary>
    public void OnReceived(in ReceivedFrame received)
    {
        if (Receiver is { } receiver)
        {
            receiver.OnReceived(received);
            return;
        }

        received.Drop(Credit);
        Purges.OnFrame(Calls, received);
        if (Calls.OnFrame(received, isLate: true))
        {
            Listing?.OnFrame(received);
        }

        if (Listing is { } listing)
        {
            OnListingChanged(listing);
            Receiver?.Perform();
        }
    }

    /// <summary>R5: a witness answers a hand-over. The answer may come on a call from before a change of committee.</summary>
    public void OnHandOverReply(WitnessIndex from, IPublishReply reply)
    {
        if (Setup.Committee.Set.Contains(from))
        {
            Receiver?.OnHandOverReply(from, reply);
        }
    }

    /// <summary>Decides whether the lists are enough to go on.</summary>
    protected abstract void OnListingChanged(TipListing listing);

    protected void BeginListing(bool forgetsEndedCalls = false) =>
        Listing = new TipListing(Setup, Calls, _verifier) { ForgetsEndedCalls = forgetsEndedCalls };

    protected void BeginReceiving(Cursor start, IReceiverOwner owner)
    {
        TipListing? listing = Listing;
        Listing = null;
        Receiver = new Receiver(Setup, Calls, _verifier, Credit, Purges, start, owner);
        if (listing is not null)
        {
            Receiver.Continue(listing.Tips);
        }
    }

    /// <summary>Ends all calls, and returns the setup for the next committee.</summary>
    protected ReaderSetup Leave(Committee next, ulong chance)
    {
        Calls.Abandon();
        Receiver?.Abandon();
        return Setup with { Committee = next, Chance = chance };
    }

    private void OnEnded(WitnessIndex witness, SubscriptionChannel channel)
    {
        Listing?.OnEnded(witness);
        Receiver?.OnEnded(witness, channel);
    }
}
