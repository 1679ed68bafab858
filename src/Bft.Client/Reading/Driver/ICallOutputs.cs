using Bft.Protocol.Membership;
using Bft.Protocol.Receiving;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Client;

/// <summary>What a <see cref="ReaderDriver"/> wants done. Its host does it, and never calls the driver back from here.</summary>
internal interface ICallOutputs
{
    /// <summary>Dials, opens a session and sends the start frame. The driver hears OnOpened, or else OnClosed.</summary>
    void Open(WitnessIndex witness, StartFrame start, SubscriptionChannel channel);

    /// <summary>Ends what was opened. The driver wants nothing more of it: no frame, and no OnClosed.</summary>
    void Close(WitnessIndex witness, SubscriptionChannel channel);

    /// <summary>R5: sends frames on a Publish call, which stays open for a while. Replies go to OnHandOverReply.</summary>
    void HandOver(WitnessIndex witness, IReadOnlyList<IPublishRequest> frames);

    /// <summary>R1, R4: nothing is delivered any more.</summary>
    void Forked(Fork fork, IReadOnlyList<VerifiedEvidence> evidence);

    /// <summary>R12: nothing is delivered any more, because the reader would miss messages.</summary>
    void Stopped(SubscriptionException reason);

    /// <summary>The witnesses do not serve this reader, and a correct one is among them.</summary>
    void Refused(string why, bool isOutOfCalls = false);

    /// <summary>Tells the operator something about a witness.</summary>
    void Notify(ClientNotice notice);
}
