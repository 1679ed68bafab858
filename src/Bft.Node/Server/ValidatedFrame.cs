using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>
/// The result of validating one frame: an input for the core, an immediate reply, a fault that ends the call, or
/// nothing.
/// </summary>
internal readonly record struct ValidatedFrame
{
    private ValidatedFrame(CoreInput? input, IPublishReply? reply, int replyBytes, string? fault, string? offence = null)
    {
        Input = input;
        Reply = reply;
        ReplyBytes = replyBytes;
        Fault = fault;
        Offence = offence;
    }

    /// <summary>For the core, once its bytes fit the budget of the call.</summary>
    public CoreInput? Input { get; }

    /// <summary>For the publisher.</summary>
    public IPublishReply? Reply { get; }

    /// <summary>What the reply counts for in an outbox.</summary>
    public int ReplyBytes { get; }

    /// <summary>The other side sent what nobody correct sends: why its call ends, for people.</summary>
    public string? Fault { get; }

    /// <summary>What only a dishonest caller sends, though its call goes on: for people.</summary>
    public string? Offence { get; }

    public static ValidatedFrame Of(CoreInput input) => new(input, null, 0, null);

    public static ValidatedFrame Answer(IPublishReply reply, int bytes, CoreInput? input = null, string? offence = null) => new(input, reply, bytes, null, offence);

    /// <summary>The call ends, after the core has been given the good part of the frame if there is one.</summary>
    public static ValidatedFrame Faulty(string why, CoreInput? goodPart = null) => new(goodPart, null, 0, why);

    /// <summary>A peer sent what it cannot have verified.</summary>
    public static ValidatedFrame Lied(RejectReason reason) => Faulty(reason is RejectReason.OtherParty or RejectReason.OtherSlot
        ? "The peer sent something other than what was requested."
        : $"The peer's reply fails verification: {RejectSentence.Of(reason)}.");
}
