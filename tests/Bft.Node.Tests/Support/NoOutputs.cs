using Bft.Crypto;
using Bft.Protocol.Membership;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Sim;
using Bft.Wire.Frames;
using Microsoft.Extensions.Logging;

namespace Bft.Node.Tests.Support;

/// <summary>Where what leaves a core is of no interest, but for what a test looks at.</summary>
internal class NoOutputs : IWitnessOutputs
{
    public virtual void ToPeer(WitnessIndex? peer, IExchangeRequest frame, int bytes)
    {
    }

    public virtual void TipToPeer(WitnessIndex? peer, StreamId stream, TipFrame tip)
    {
    }

    public virtual void ToPublisher(PublicKey publisher, Slot slot, IPublishReply frame, int bytes)
    {
    }

    public virtual void TipToPublisher(PublicKey publisher, Slot slot, TipFrame tip)
    {
    }

    public virtual void TopicRose(Topic topic)
    {
    }

    public virtual void Fetch(FetchOrder order)
    {
    }

    public virtual void Abandon(FetchOrder order)
    {
    }

    public virtual void Repair(RepairOrder order)
    {
    }

    public virtual void Abandon(RepairOrder order)
    {
    }

    public virtual void Answer(StoredSlotOffer offer)
    {
    }

    ILogger IWitnessOutputs.Log => new MessageLogger(Log);

    public virtual void Log(string line)
    {
    }
}
