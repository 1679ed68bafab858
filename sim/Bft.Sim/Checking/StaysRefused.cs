using Bft.Protocol.Model;
using Bft.Protocol.Verification;
using Bft.Wire.Frames;

namespace Bft.Sim;

/// <summary>P6: once an application was told that its messages are refused, no later run sends them.</summary>
internal sealed class StaysRefused : Checker
{
    private readonly Dictionary<BatchRef, UInt128> _messages = []; // the first of each batch
    private readonly HashSet<UInt128> _ofThisRun = [];
    private readonly HashSet<UInt128> _refused = [];

    public override string Name => "access-control";

    private int Publisher => Facts.Access.ReadOnly;

    public override void OnBroadcast(int publisher, VerifiedBatch batch)
    {
        if (publisher == Publisher && PayloadKeys.Of(Facts, batch) is [var message, ..])
        {
            if (!_messages.ContainsValue(message))
            {
                _ofThisRun.Add(message);
            }

            _messages[batch.Reference] = message;
        }
    }

    public override void OnRefusalSaved(int publisher) => _refused.UnionWith(_ofThisRun);

    public override void OnCrashed(int party)
    {
        if (party == Publisher)
        {
            _ofThisRun.Clear();
        }
    }

    public override void OnJournalLost(int publisher, bool isOld)
    {
        if (publisher == Publisher)
        {
            _refused.Clear();
        }
    }

    public override void OnSent(int from, int to, IFrame frame, int bytes)
    {
        if (from == Publisher && frame is BatchFrame && Facts.Sightings.Of(from, frame).Batch is { } sent
            && _messages.TryGetValue(sent.Batch, out UInt128 message) && _refused.Contains(message))
        {
            Fail($"{NameOf(from)} sends {sent.Batch}, whose messages an earlier run has reported as refused (P6).", from);
        }
    }
}
