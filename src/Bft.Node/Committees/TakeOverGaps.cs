using Bft.Protocol.Witnessing;

namespace Bft.Node;

/// <summary>E6: logs what a witness could not copy in a take-over.</summary>
internal sealed class TakeOverGaps
{
    /// <summary>A faulty peer can cause very many reservations, so after this many only those at powers of two are logged.</summary>
    private const int AllLoggedMax = 16;

    private long _reserved;

    public void OnRecord(WitnessRecord record, IWitnessOutputs outputs)
    {
        if (record is SetAsideRecord { Tip: var tip })
        {
            outputs.Log.StreamSetAside(tip.Stream.ToString()[..8], tip.Sequence.Value);
        }
        else if (record is ReservedRecord { Original: var original } && (++_reserved <= AllLoggedMax || long.IsPow2(_reserved)))
        {
            string topic = original.Statement.Header.Topic.Name;
            outputs.Log.BodyNotTakenOver(original.Sequence.Value, original.Reference.Stream.ToString()[..8], topic, _reserved);
        }
    }
}
