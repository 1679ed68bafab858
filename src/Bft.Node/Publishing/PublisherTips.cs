using Bft.Crypto;
using Bft.Protocol.Model;
using Bft.Protocol.Witnessing;
using Bft.Wire.Frames;

namespace Bft.Node;

/// <summary>Stored tips for the publishers of their streams, who look at them once in a tick (P5): the last one of each stream, once in a tick.</summary>
/// <remarks>Bound: the streams in which something was stored since the last tick.</remarks>
internal sealed class PublisherTips
{
    private readonly Dictionary<StreamId, (PublicKey Publisher, Slot Slot, TipFrame Tip)> _risen = [];

    public bool IsEmpty => _risen.Count == 0;

    public void OnTip(StoredTip tip, TipFrame frame) => _risen[tip.Header.Id] = (tip.Header.Publisher, tip.Certificate.Batch.Slot, frame);

    public void TellTo(IWitnessOutputs outputs)
    {
        foreach ((PublicKey publisher, Slot slot, TipFrame tip) in _risen.Values)
        {
            outputs.TipToPublisher(publisher, slot, tip);
        }

        _risen.Clear();
    }
}
