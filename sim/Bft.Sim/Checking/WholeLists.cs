using Bft.Protocol.Model;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>W9: damage is never absence. A witness calls no list of tips complete that lacks a stream which it stores.</summary>
internal sealed class WholeLists : Checker
{
    /// <summary>This is a part of that property, in runs where stores rot.</summary>
    public override string Name => "completeness";

    /// <summary>A correct witness sends the first heartbeat of a call for tips.</summary>
    /// <param name="witness">The sender.</param>
    /// <param name="stored">The topic's streams that it stored when the call began.</param>
    /// <param name="told">The tips that it has sent in the call.</param>
    public void OnListed(int witness, IEnumerable<StreamId> stored, IEnumerable<TipFrame> told)
    {
        HashSet<StreamId?> listed = [.. told.Select(tip => Facts.Sightings.Certificate(tip.Certificate.Span)?.Batch.Stream)];
        foreach (StreamId stream in stored.Where(stream => !listed.Contains(stream)))
        {
            Fail($"{NameOf(witness)} calls its list of tips complete without the stream {stream}, which it stores (W9).", witness);
        }
    }
}
